"""Files go up while a node is dead, and after the page was loaded again."""

import hashlib
import random
import re
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.dev.control import ask_supervisor
from tests.browser.driving import Person
from tests.system.conftest import DevCluster

FILES = 200
PAUSE_AFTER_A_PART = """const timer = setInterval(() => {
  if (!performance.getEntriesByType("resource").some((each) => each.name.includes("partNumber"))) return;
  clearInterval(timer);
  document.querySelector("[data-all='pause']").click();
}, 20)"""  # a person with quick hands: a test that asks the browser each time may be too slow


@pytest.fixture
def bucket(person: Person) -> str:
    name = f"uploads-{random.SystemRandom().getrandbits(32):08x}"
    person.cluster.client().create_bucket(Bucket=name)
    return name


@pytest.fixture(scope="module")
def start(cluster: DevCluster) -> Iterator[Callable[[str], None]]:
    """Start a node while the tests continue: it takes longer than they do."""
    begun: list[Future[str]] = []
    with ThreadPoolExecutor(1) as pool:
        yield lambda name: begun.append(pool.submit(ask_supervisor, cluster.data, "start", name))
    for each in begun:
        each.result()


@pytest.fixture
def slow_network(person: Person) -> Iterator[None]:
    """12 MB a second."""
    person.driver.set_network_conditions(
        offline=False, latency=1, download_throughput=10**8, upload_throughput=12 * 10**6
    )
    yield
    person.driver.delete_network_conditions()


def choose(person: Person, kind: str, path: Path) -> None:
    person.driver.find_element("id", f"uploads-{kind}").send_keys(str(path))


def state(person: Person) -> str:
    """What the page says of all uploads. To read all of a long page takes the browser a second of its time."""
    return person.driver.find_element("id", "uploads-state").text


def arrived(person: Person) -> int:
    """How many files the page says have arrived."""
    found = re.match(r"\d+", state(person))
    return int(found[0]) if found else 0


@pytest.mark.slow
def test_a_folder_arrives_while_a_node_is_dead(
    person: Person, bucket: str, tmp_path: Path, start: Callable[[str], None]
) -> None:
    numbers = random.Random(7)
    files = {f"trip/{place % 9}/photo {place} é.jpg": numbers.randbytes(20_000 + place) for place in range(FILES)}
    for name, data in files.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
    person.open(f"objects?bucket={bucket}&prefix=2026/")
    choose(person, "folder", tmp_path / "trip")
    person.until(lambda: arrived(person) > 0, "the first files have arrived")
    person.find("[data-all='pause']").click()
    before = arrived(person)
    ask_supervisor(person.cluster.data, "kill", "n2")
    person.find("[data-all='resume']").click()
    person.until(lambda: arrived(person) > before + 20, "files arrive without a node")
    start("n2")
    complete = f"All files are uploaded: {FILES}"
    for count in range(20, FILES, 20):  # the deadline is for progress, whatever the speed of the machine
        person.until(lambda count=count: arrived(person) >= count or complete in state(person), f"{count} files arrive")
    person.until(lambda: complete in state(person), "all files have arrived")
    person.until(lambda: "trip/" in person.find("#objects").text, "the list shows the folder")
    assert person.find("#uploads-list").size["height"] < 120, "finished uploads leave the screen to the objects"
    listed = person.cluster.client().list_objects_v2(Bucket=bucket)["Contents"]
    assert {each["Key"]: each["ETag"].strip('"') for each in listed} == {
        f"2026/{name}": hashlib.md5(data).hexdigest() for name, data in files.items()
    }


@pytest.mark.slow
def test_an_upload_goes_on_after_a_reload(person: Person, bucket: str, tmp_path: Path, slow_network: None) -> None:
    film = tmp_path / "film.mp4"
    film.write_bytes(random.Random(7).randbytes(40_000_000))
    person.open(f"objects?bucket={bucket}")
    person.driver.execute_script(PAUSE_AFTER_A_PART)
    choose(person, "files", film)
    person.find("[data-all='resume']")
    before = parts(person, bucket)
    assert 0 < before < 5
    person.open(f"objects?bucket={bucket}")
    person.sees("Choose the same file again")
    person.check_accessibility()
    choose(person, "files", film)
    person.until(lambda: "All files are uploaded: 1" in state(person), "the film has arrived")
    person.until(lambda: "40.0 MB" in person.find("#bucket-usage").text, "the size of the bucket follows")
    sent = person.driver.execute_script(
        "return performance.getEntriesByType('resource').filter((each) => each.name.includes('partNumber')).length"
    )
    assert 0 < sent <= 5 - before  # a part that was on its way may have arrived after the reload
    found: Any = person.cluster.client().get_object(Bucket=bucket, Key="film.mp4")
    assert found["ContentType"] == "video/mp4"
    assert found["Body"].read() == film.read_bytes()


def parts(person: Person, bucket: str) -> int:
    """How many parts of its only upload the bucket has."""
    client = person.cluster.client()
    (upload,) = client.list_multipart_uploads(Bucket=bucket)["Uploads"]
    return len(client.list_parts(Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"]).get("Parts", ()))


@pytest.mark.slow
def test_a_refused_upload_is_explained_by_its_code(person: Person, bucket: str, tmp_path: Path) -> None:
    for name in ("large.bin", "other.bin"):
        (tmp_path / name).write_bytes(bytes(3000))
    assert person.cluster.command("quota", bucket, "--size", "2KB").returncode == 0
    person.open(f"objects?bucket={bucket}")
    choose(person, "files", tmp_path / "large.bin")
    person.sees("This does not fit into the quota of the bucket, 2")
    person.cluster.client().delete_bucket(Bucket=bucket)
    choose(person, "files", tmp_path / "other.bin")
    person.sees("This bucket does not exist.")
    person.complaints()  # the browser notes the status of each refusal
