"""Through the folders of a bucket, and what one does with an object."""

import re
import urllib.request

import pytest
from selenium.common.exceptions import NoAlertPresentException
from selenium.webdriver.common.by import By

from tests.browser.driving import Person

TAKEN = "<script>document.title = 'taken'; top.document.title = 'taken'; alert(1)</script>"
HOSTILE = {
    "page.html": TAKEN,
    "picture.svg": f'<svg xmlns="http://www.w3.org/2000/svg" width="90" height="90" onload="alert(1)">{TAKEN}</svg>',
    "data.json": f'{{"a": "{TAKEN}"}}',
    "table.csv": f"a,b\n{TAKEN},2\n",
    '"><img src=x onerror=alert(1)>.txt': TAKEN,
}


def test_folders_lead_to_objects_and_nothing_in_them_runs(person: Person) -> None:
    client = person.cluster.client()
    client.create_bucket(Bucket="hostile")
    for name, text in HOSTILE.items():
        client.put_object(Bucket="hostile", Key=f"2026/{name}", Body=text.encode())
    person.open("objects?bucket=hostile")
    person.press("2026/")
    person.sees("onerror=alert(1)>.txt")
    links = [each.get_attribute("href") for each in person.driver.find_elements(By.CSS_SELECTOR, "a.object")]
    for link, name in zip(links, sorted(HOSTILE), strict=True):
        person.driver.get(link)
        shown = person.find(".preview")
        assert (person.driver.title, shown.tag_name == "img") == (f"{name} · mys3d", name.endswith("svg"))
        with pytest.raises(NoAlertPresentException):
            person.driver.switch_to.alert
    assert person.complaints() == []


@pytest.mark.slow
def test_an_object_is_shared_seen_through_deleted_and_brought_back(person: Person) -> None:
    client = person.cluster.client()
    client.create_bucket(Bucket="holidays")
    client.put_bucket_versioning(Bucket="holidays", VersioningConfiguration={"Status": "Enabled"})
    client.put_object(Bucket="holidays", Key="plan.txt", Body=b"swim")
    person.open("object?bucket=holidays&key=plan.txt")
    person.press("Share")
    person.press("Create the link")
    link = person.find("#link").text
    assert re.match(r"http://127\.0\.0\.1:\d+/holidays/plan\.txt\?", link)
    with urllib.request.urlopen(link) as answer:
        assert answer.read() == b"swim"
    person.find("#share [data-closes]").click()
    person.press("Read all copies now")
    person.sees("All copies were read and verified just now: 3 of every piece.")
    person.check_accessibility()
    person.open("objects?bucket=holidays")
    person.find("[name='row']").click()
    person.press("Delete")
    person.sees("Objects that will be deleted: 1")
    person.find("#delete-what .danger").click()
    person.sees("There is nothing here.")
    person.open("object?bucket=holidays&key=plan.txt")
    person.press("Undo the deletion")
    person.sees("The object is back.")
    assert client.get_object(Bucket="holidays", Key="plan.txt")["Body"].read() == b"swim"
