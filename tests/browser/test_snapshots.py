"""A snapshot from its creation to its deletion."""

import urllib.request

import pytest

from tests.browser.driving import Person


@pytest.mark.slow
def test_a_deleted_object_is_previewed_and_downloaded_from_a_snapshot(person: Person) -> None:
    s3 = person.cluster.client()
    s3.create_bucket(Bucket="letters")
    s3.put_object(Bucket="letters", Key="2026/note.txt", Body=b"as it was", ContentType="text/plain")
    person.open("snapshots?name=letters")
    person.press("Take a snapshot")
    person.fill("Name", "monday")
    person.press("Create")
    person.sees("sthree-letters--monday")
    person.check_accessibility()
    s3.delete_object(Bucket="letters", Key="2026/note.txt")

    person.press("Changes")
    person.sees("2026/note.txt")
    person.check_accessibility()
    person.open("snapshots?name=letters")
    person.press("monday")
    person.sees("This is a read-only snapshot of letters")
    person.check_accessibility()
    person.press("2026/")
    person.press("note.txt")
    person.sees("as it was")
    person.press("Share")
    person.press("Create presigned URL")
    link = person.find("#link").text
    assert link.startswith(("http://127.0.0.1:", "http://127.0.0.2:")), "these tests reach no other machine"
    with urllib.request.urlopen(link, timeout=10) as response:
        assert response.read() == b"as it was"

    person.open("snapshots?name=letters")
    person.press("Delete")
    person.sees("This permanently deletes 1 object")
    person.press("Delete permanently")
    person.sees("This bucket has no snapshots")
    assert person.complaints() == []
