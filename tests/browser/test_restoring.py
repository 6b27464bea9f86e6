"""Getting data back, and into the cluster: the trash, snapshots, backups and imports."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.browser.driving import Person
from tests.free_ports import free_port_run
from tests.system.conftest import DevCluster, start_dev

pytestmark = pytest.mark.slow
RUN_SECONDS = 90.0  # a backup, and the test of its destination, each start a process


@pytest.fixture(scope="module")
def other(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevCluster]:
    """Another store."""
    started = start_dev(tmp_path_factory.mktemp("other") / "data", free_port_run(), nodes=1)
    yield started
    started.stop()


def contents(person: Person, bucket: str) -> dict[str, bytes]:
    s3 = person.cluster.client()
    keys = [each["Key"] for each in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def waits_for(person: Person, words: str) -> None:
    person.until(lambda: words in person.text, f"the page says {words!r}", RUN_SECONDS)


def test_deleted_objects_are_restored_from_the_trash(person: Person) -> None:
    s3 = person.cluster.client()
    s3.create_bucket(Bucket="drafts")
    person.open("snapshots?name=drafts")
    person.press("Trash")
    person.press("Turn on the trash")
    person.press("Save")
    person.sees("The trash is empty")
    for key in "abcd":
        s3.put_object(Bucket="drafts", Key=f"{key}.txt", Body=key.encode())
        s3.delete_object(Bucket="drafts", Key=f"{key}.txt")
    person.driver.refresh()
    person.check_accessibility()

    person.press("Restore")
    person.sees("a.txt was restored.")
    person.tick("c.txt")
    person.press("Restore selected")
    person.sees("1 object was restored.")
    assert contents(person, "drafts") == {"a.txt": b"a", "c.txt": b"c"}

    for key in "ac":
        s3.delete_object(Bucket="drafts", Key=f"{key}.txt")
    s3.delete_bucket(Bucket="drafts")
    person.driver.refresh()
    person.press("Restore the bucket")
    person.press("Restore")
    person.sees("4 objects were restored.")
    assert len(contents(person, "drafts")) == 4
    assert person.complaints() == []


def test_a_bucket_is_restored_from_a_snapshot_and_that_is_undone(person: Person) -> None:
    s3 = person.cluster.client()
    s3.create_bucket(Bucket="ledger")
    s3.put_object(Bucket="ledger", Key="sums", Body=b"right")
    person.open("trash?name=ledger")
    person.press("Snapshots")
    person.press("Take a snapshot")
    person.press("Create")
    person.sees("was taken.")
    s3.put_object(Bucket="ledger", Key="sums", Body=b"wrong")
    s3.put_object(Bucket="ledger", Key="junk", Body=b"")

    person.press("Restore")
    person.tick("Delete objects that are not in the snapshot")
    person.check_accessibility()
    person.press("Show the plan")
    person.sees("junk")
    person.check_accessibility()
    person.press("Start the restore")
    person.sees("Finished")
    person.check_accessibility()
    assert contents(person, "ledger") == {"sums": b"right"}

    for words in ("Undo the restore", "Show the plan", "Start the restore"):
        person.press(words)
    person.sees("Finished")
    assert contents(person, "ledger") == {"sums": b"wrong", "junk": b""}
    assert person.complaints() == []


def test_a_scheduled_backup_to_a_directory_runs(person: Person, tmp_path: Path) -> None:
    person.press("Backups")
    person.press("Schedule a backup")
    person.fill("Name", "usb")
    person.fill("Path", str(person.cluster.data / "n1" / "backup"))
    person.tick("Allow the root file system")
    person.press("Test and save")
    waits_for(person, "a directory of the node")
    person.check_accessibility()
    person.fill("Path", str(tmp_path / "backup"))
    person.press("Test and save")
    waits_for(person, "Up to date")
    person.check_accessibility()
    assert list((tmp_path / "backup" / "backups").glob("*.json"))
    person.press("How to restore")
    person.sees(f"mys3d restore {tmp_path / 'backup'} --data")
    person.press("Close")

    for words in ("Actions for usb", "Remove"):
        person.press(words)
    person.sees("Remove the schedule usb?")
    person.press("Remove the schedule")
    person.sees("The schedule usb was removed.")


def test_the_keys_of_a_bucket_for_backups_are_tested(person: Person, other: DevCluster) -> None:
    other.client().create_bucket(Bucket="vault")
    person.open("backup-schedule")
    person.fill("Name", "offsite")
    person.tick("S3 bucket")
    person.fill("Bucket URL", f"{other.node('n1')['s3']}/vault")
    person.fill("Access key", other.facts["access_key"])
    person.fill("Secret key", "mistyped")
    person.press("Test and save")
    waits_for(person, "The store does not accept this secret key.")
    person.fill("Secret key", other.facts["secret_key"])
    person.press("Test and save")
    waits_for(person, "Up to date")
    assert other.facts["secret_key"] not in person.driver.page_source
    assert person.cluster.command("backup", "schedule", "remove", "offsite", "--yes").returncode == 0


def test_another_store_is_imported(person: Person, other: DevCluster) -> None:
    other.client().create_bucket(Bucket="heritage")
    other.client().put_object(Bucket="heritage", Key="deed", Body=b"signed")
    person.press("Import")
    person.press("New import")
    person.fill("Endpoint", other.node("n1")["s3"])
    person.fill("Access key", other.facts["access_key"])
    person.fill("Secret key", other.facts["secret_key"])
    person.fill("Buckets", "heritage")
    person.tick("Leave out users and policies")
    person.check_accessibility()
    person.press("Continue")
    person.sees("Comes along")
    person.check_accessibility()
    person.press("Start the import")
    person.sees("The comparison found no differences.")
    person.check_accessibility()
    assert contents(person, "heritage") == {"deed": b"signed"}

    person.press("Finish the migration")
    person.sees("Finish the migration?")
    person.press("Finish the migration")
    person.sees("No import is in progress")
    assert person.complaints() == []
