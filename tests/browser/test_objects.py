"""Through the folders of a bucket, and what one does with an object."""

import re
import urllib.request
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zipfile import ZipFile

import pytest
from selenium.common.exceptions import NoAlertPresentException
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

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
    person.press("Create presigned URL")
    link = person.find("#link").text
    assert re.match(r"http://127\.0\.0\.[12]:\d+/holidays/plan\.txt\?", link)
    with urllib.request.urlopen(link) as answer:
        assert answer.read() == b"swim"
    person.press("Done")
    person.press("Verify copies")
    person.sees("Verified just now: 3 good copies.")
    person.check_accessibility()
    person.press("Actions")
    person.press("Delete")
    person.sees("This object was deleted.")
    person.press("Restore object")
    person.sees("The delete marker was removed.")
    assert client.get_object(Bucket="holidays", Key="plan.txt")["Body"].read() == b"swim"


def shows(person: Person, *names: str) -> None:
    """The list has these rows, in this order."""
    script = "return [...document.querySelectorAll('.files tbody bdi')].map(each => each.innerText)"
    person.until(lambda: person.driver.execute_script(script) == list(names), f"the list shows {names}")


@pytest.mark.slow
def test_objects_are_found_and_folders_are_measured(person: Person) -> None:
    client = person.cluster.client()
    client.create_bucket(Bucket="searched")
    for key, size in (("a/small.sea", 1), ("b/large.sea", 900), ("b/other.txt", 50)):
        client.put_object(Bucket="searched", Key=key, Body=bytes(size), Tagging=f"size={size}")
    person.open("buckets")
    person.press("Find objects")
    person.fill("Search all buckets", "*.SEA")
    shows(person, "searched/a/small.sea", "searched/b/large.sea")
    person.press("Size")
    shows(person, "searched/b/large.sea", "searched/a/small.sea")
    person.find(".criteria summary").click()
    person.fill("Tag", "size=1")
    person.find(".criteria button").click()
    shows(person, "searched/a/small.sea")
    person.check_accessibility()
    person.open("folder-sizes?bucket=searched")
    shows(person, "b/", "a/")
    person.check_accessibility()
    person.press("Largest objects")
    shows(person, "b/large.sea", "b/other.txt", "a/small.sea")
    person.check_accessibility()
    assert person.complaints() == []


@pytest.mark.slow
def test_objects_are_sorted_filtered_downloaded_copied_and_moved(person: Person, tmp_path: Path) -> None:
    client = person.cluster.client()
    for bucket in ("desk", "shelf"):
        client.create_bucket(Bucket=bucket)
    for key, size in (("a.txt", 2), ("b.png", 30), ("c.zip", 1), ("work/1.csv", 5), ("work/2.csv", 5)):
        client.put_object(Bucket="desk", Key=key, Body=bytes(size))
    client.put_object(Bucket="shelf", Key="old/a.txt", Body=b"stays")
    person.open("objects?bucket=desk")
    shows(person, "work/", "a.txt", "b.png", "c.zip")
    person.press("Size")
    shows(person, "work/", "b.png", "a.txt", "c.zip")
    person.fill("Filter by name", "PN")
    shows(person, "b.png")
    person.field("Filter by name").send_keys(Keys.BACKSPACE * 2)

    person.tick("Select work/")
    person.tick("Select a.txt")
    person.sees("2 selected")
    person.check_accessibility()
    person.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    person.press("Download as zip")
    person.until((tmp_path / "desk.zip").exists, "the zip file has arrived")
    assert ZipFile(tmp_path / "desk.zip").namelist() == ["desk/a.txt", "desk/work/1.csv", "desk/work/2.csv"]
    person.press("Copy")
    person.choose("Destination bucket", "shelf")
    person.press("old/")
    person.sees("No subfolders")
    person.check_accessibility()
    person.press("Copy")
    person.sees("Copied 2 objects. 1 was skipped:")
    person.sees("a.txt: An object with this name already exists.")
    assert client.get_object(Bucket="shelf", Key="old/a.txt")["Body"].read() == b"stays"
    assert client.list_objects_v2(Bucket="shelf", Prefix="old/work/")["KeyCount"] == 2

    person.press("Actions for c.zip")
    person.press("Move")
    person.press("work/")
    person.press("Move")
    shows(person, "work/", "b.png", "a.txt")
    person.press("Actions for work/")
    person.press("Rename")
    person.fill("New name", "done")
    person.press("Rename")
    shows(person, "done/", "b.png", "a.txt")
    assert person.complaints() == []


@pytest.mark.slow
def test_a_deletion_is_confirmed_when_permanent_and_undone_with_the_trash(person: Person) -> None:
    client = person.cluster.client()
    client.create_bucket(Bucket="drawer")
    for key, size in (("a.txt", 2), ("b.png", 30), ("done/1.csv", 5), ("done/2.csv", 5), ("old/c.zip", 1)):
        client.put_object(Bucket="drawer", Key=key, Body=bytes(size))
    person.open("objects?bucket=drawer")
    person.press("Actions for a.txt")
    person.press("Delete")
    person.sees("This deletes 1 object (2 bytes). This is permanent and cannot be undone.")
    person.check_accessibility()
    person.press("Delete permanently")
    shows(person, "done/", "old/", "b.png")
    person.cluster.command("trash", "on", "drawer")
    person.tick("Select all")
    person.press("Delete")
    person.sees("This deletes 4 objects (41 bytes).")
    person.press("Delete")
    person.sees("This bucket is empty")
    person.check_accessibility()
    person.press("Undo")
    person.sees("Restored 4 objects.")
    shows(person, "done/", "old/", "b.png")
    assert person.complaints() == []

    person.press("b.png")
    person.press("Actions")
    person.press("Delete")
    shows(person, "done/", "old/")
    person.press("Undo")
    shows(person, "done/", "old/", "b.png")


@pytest.mark.slow
def test_a_retention_and_a_legal_hold_are_set_and_explain_a_refused_deletion(person: Person) -> None:
    client, day = person.cluster.client(), datetime.now(UTC).date() + timedelta(days=30)
    client.create_bucket(Bucket="contracts", ObjectLockEnabledForBucket=True)
    client.put_object(Bucket="contracts", Key="lease.txt", Body=b"signed")
    person.open("object?bucket=contracts&key=lease.txt")
    person.press("Place legal hold")
    person.sees("On, until it is removed")
    person.press("Edit retention")
    person.tick("Governance")
    person.fill("Retain until", day.strftime("%m%d%Y"))
    person.check_accessibility()
    person.press("Save")
    person.sees("Locked until")
    person.press("Actions for version 1")
    person.press("Delete this version")
    person.sees("It cannot be deleted until the legal hold is removed.")
    person.press("Close")
    person.press("Remove legal hold")
    person.sees("Remove the legal hold?")
    person.press("Remove legal hold")
    person.sees("No legal hold")
    person.press("Edit retention")
    person.tick("Compliance")
    person.press("Save")
    person.sees(f"can delete this version of lease.txt until {day}")
    assert client.head_object(Bucket="contracts", Key="lease.txt")["ObjectLockMode"] == "GOVERNANCE"
    person.press("Lock this version")
    person.sees("The retention was saved.")
    person.check_accessibility()
    found = client.head_object(Bucket="contracts", Key="lease.txt")
    assert (found["ObjectLockMode"], found["ObjectLockRetainUntilDate"].date()) == ("COMPLIANCE", day)
    assert (found["ObjectLockLegalHoldStatus"], person.complaints()) == ("OFF", [])


@pytest.mark.slow
def test_a_folder_is_made_public_and_private_from_the_list(person: Person) -> None:
    client = person.cluster.client()
    client.create_bucket(Bucket="site")
    client.put_object(Bucket="site", Key="web/a.txt", Body=b"a")
    person.open("objects?bucket=site")
    person.press("Actions for web/")
    person.press("Make public")
    person.press("Allow public access")
    person.sees("web/ is public now.")
    person.check_accessibility()
    person.open("objects?bucket=site&prefix=web/")
    person.sees("This folder is public.")
    person.press("Folder actions")
    person.press("Make private")
    person.sees("web/ is private now.")
