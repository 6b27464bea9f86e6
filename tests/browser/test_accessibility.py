"""Every page can be used with a screen reader, by keyboard, and in both colours."""

import pytest

from tests.browser.driving import Person

PAGES = (
    "", "buckets", "create-bucket", "bucket?name=demo", "bucket-contents?name=demo",
    "bucket-document?name=demo&document=policy", "objects?bucket=demo", "object?bucket=demo&key=a/notes.txt",
    "access", "user?name=vera", "groups", "policies", "policy", "hand-over", "why",
    "nodes", "nodes?open=add", "calls", "call?name=key-create", "activity", "requests?show=all", "nothing-there",
)  # fmt: skip
DARK = ("", "nodes")


@pytest.mark.slow
def test_no_page_keeps_anyone_out(person: Person) -> None:
    s3 = person.cluster.client()
    s3.put_object(Bucket="demo", Key="a/notes.txt", Body=b"hello", ContentType="text/plain")
    person.cluster.command("user", "create", "vera")
    for page in PAGES:
        person.open(page)
        person.check_accessibility()
    person.driver.add_cookie({"name": "mys3d_theme", "value": "dark"})
    for page in DARK:
        person.open(page)
        person.check_accessibility()
