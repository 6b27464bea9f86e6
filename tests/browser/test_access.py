"""A user with one bucket, who is refused elsewhere and reads why."""

import pytest

from tests.browser.driving import Person


@pytest.mark.slow
def test_a_user_may_use_one_bucket_and_reads_why_not_another(person: Person) -> None:
    person.open("create-bucket")
    person.type("name", "letters")
    person.find("main form .primary").click()
    person.sees("letters was created.")
    person.open("access")
    person.press("Create a user")
    person.type("name", "vera")
    person.press("Create")
    person.sees("vera was created.")
    person.type("buckets", "letters")
    person.press("Allow it")
    person.sees("read-only in letters")

    person.press("Create an access key")
    person.press("Create")
    person.sees("it is shown only this once")
    key, secret = (person.find(f"#made-{name}").text for name in ("key", "secret"))
    person.open("access")
    person.driver.back()
    person.sees("Access keys")
    assert key in person.text
    assert secret not in person.driver.page_source, "the back button does not show a secret again"

    person.sign_in(key, secret)
    person.open("objects?bucket=letters")
    assert "did not work" not in person.text
    person.open("objects?bucket=demo")
    person.press("Why?")
    person.sees("Missing permission")
    person.sees("s3:ListBucket")
    number = person.driver.current_url.rpartition("=")[2]

    person.sign_in()
    person.open(f"why?request={number}")
    person.sees("vera may not do this")
    person.check_accessibility()
    person.press("Do this now")
    person.sees("vera may do this")
