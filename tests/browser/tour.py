"""A cluster with something on every page, and a walk over all pages that links lead to."""

import random
from collections.abc import Iterator
from urllib.parse import parse_qs, urlsplit

import segno

from tests.browser.driving import Person
from tests.system.conftest import DevCluster

FILES = {
    "2026/Harbour at dusk.jpg": 4_200_000, "2026/Market.jpg": 3_100_000, "2026/Itinerary.pdf": 240_000,
    "2026/Drone flight.mp4": 14_800_000, "2026/Expenses.csv": 3_400, "2026/Originals.zip": 9_600_000,
    "2026/Old town/Bridge.jpg": 2_700_000, "2026/Old town/Tower.jpg": 2_900_000, "2026/Portraits/Ann.jpg": 1_800_000,
    "2025/Winter.jpg": 2_000_000, "Notes.txt": 0,
}  # fmt: skip
DOWNLOADS = ("download", "zip")
LINKS = """return [...document.querySelectorAll("a[href]:not([target])")].map(each => each.getAttribute("href"))"""


def fill(cluster: DevCluster) -> None:
    """Buckets with versions, a trash, a snapshot and a lock; users and keys."""
    s3, numbers = cluster.client(), random.Random(1)
    for bucket in ("photos", "website"):
        s3.create_bucket(Bucket=bucket)
    s3.create_bucket(Bucket="backups", ObjectLockEnabledForBucket=True)
    cluster.command("admin", "trash-set", "--bucket", "photos", "--days", "30", "--yes")
    for key, size in FILES.items():
        s3.put_object(Bucket="photos", Key=key, Body=numbers.randbytes(size) or b"Bring the wide lens.\n")
    s3.put_object(Bucket="website", Key="code.svg", Body=segno.make("mys3d").svg_inline().encode())
    s3.put_object(Bucket="backups", Key="config", Body=b"1")
    cluster.command("snapshot", "create", "photos", "before-cleanup")
    s3.delete_object(Bucket="photos", Key="2025/Winter.jpg")
    rule = {
        "ID": "old versions",
        "Status": "Enabled",
        "Filter": {},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 90},
    }
    s3.put_bucket_lifecycle_configuration(Bucket="backups", LifecycleConfiguration={"Rules": [rule]})
    cluster.command("handover", "documents", "--user", "ann")
    cluster.command("group", "create", "family")


def walk(person: Person, *first: str) -> Iterator[str]:
    """Open one page of each kind, and yield its address. Pages with other parameters are of another kind."""
    waiting, seen = list(first), set()
    while waiting:
        address = waiting.pop(0)
        parts = urlsplit(address)
        kind = (parts.path.strip("."), frozenset(parse_qs(parts.query)))
        if kind in seen or parts.scheme or parts.path in DOWNLOADS or address.startswith("#"):
            continue
        seen.add(kind)
        person.open(address)
        waiting += person.driver.execute_script(LINKS)
        yield address
