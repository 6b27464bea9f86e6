"""Leaving MinIO by changing the `image` lines of a Compose file, and going back, under Docker and with a real MinIO."""

import io
import os
import re
import shlex
import shutil
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from random import Random

import pytest

from mys3d.bench.network import run_tool
from tests.clients.cache import NotInstallable, conda
from tests.clients.mc import VERSION as MC_VERSION
from tests.distribution.version import ROOT
from tests.harness.disks import LoopDisk
from tests.harness.waiting import eventually
from tests.image.daemon import Docker
from tests.image.mirror import BASE, docker_with_mirror
from tests.image.project import APP_KEY, NODE_FOLDER, READY_SECONDS, ROOT_KEY, SETUPS, Project, minios_files, s3_client
from tests.image.reader import Reader
from tests.outside.stores import PACKAGES

pytestmark = pytest.mark.campaign

OBJECTS = {
    "empty": b"",
    "notes/a b+ü.txt": b"small enough to be kept in MinIO's metadata",
    "/pictures/one": Random(1).randbytes(300_000),  # MinIO drops the slash
    "videos/large": Random(2).randbytes(9 << 20),  # boto3 uploads it in parts
}
LOGO = b"anyone may read this"
MANY_COUNT = 4000
SLOW_CPUS = 0.1  # so that these take long enough to be interrupted
PROGRESS = re.compile(r"takeover: (?:copying: \d+ %, ([\d,]+) of|pass|comparing)|the takeover of \S+ is complete")
COMPLETE = re.compile(r"the takeover of \S+ is complete")


@dataclass(frozen=True)
class Setup:
    name: str
    server_image: str = "mys3d"
    owner: int = 0  # of ./data
    makes_user: bool = True  # else an operator does, by hand
    makes_buckets: bool = True


SIX = [
    Setup("init-container"),
    Setup("data-lake"),
    Setup("script-inside", server_image="mys3d:mc"),
    Setup("own-user", owner=1000, makes_user=False),
    Setup("mkdir", makes_user=False, makes_buckets=False),
    Setup("production", owner=1000, makes_user=False, makes_buckets=False),
]
NAMED = {setup.name: setup for setup in SIX}


@pytest.fixture(scope="module")
def docker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Docker]:
    place = tmp_path_factory.mktemp("docker")
    try:
        programs = [conda(PACKAGES["minio"]) / "minio", conda(f"minio-client={MC_VERSION}") / "mc"]
    except NotInstallable as reason:
        pytest.skip(str(reason))
    with docker_with_mirror(place) as daemon:
        context = shutil.copytree(SETUPS, place / "context")
        for program in programs:
            shutil.copy(program, context)
        for target, name in {"application": "application", "mc": "minio/mc", "minio": "minio/minio"}.items():
            daemon.must("build", f"--build-arg=BASE={BASE}", "--target", target, "-t", name, context)
        daemon.must("build", "-f", ROOT / "docker/Dockerfile", "-t", "mys3d", ROOT)
        daemon.must("build", "--target=mc", "-f", ROOT / "docker/Dockerfile", "-t", "mys3d:mc", ROOT)
        yield daemon


@pytest.fixture
def project(docker: Docker, setup: Setup) -> Iterator[Project]:
    made = Project(docker, setup.name)
    os.chown(made.folder / "data", setup.owner, setup.owner)
    yield made
    made.remove()


def with_setups(*names: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("setup", [NAMED[name] for name in names], ids=names)


def get(path: str) -> tuple[int, bytes]:
    """An unsigned request to the published port. The status is 0 while nothing listens."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:9000{path}", timeout=60) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()
    except OSError:
        return 0, b""


def wait_until_ready(project: Project) -> None:
    eventually(lambda: get("/minio/health/cluster")[0] == 200, READY_SECONDS, "it is ready", explain=project.log)


def start_minio(project: Project) -> None:
    """Without a health check, `up --wait` returns before MinIO serves."""
    project.use_minio()
    project.up()
    wait_until_ready(project)
    assert project.store()["Config"]["Image"] == "minio/minio"


def fill_minio(project: Project, setup: Setup) -> None:
    start_minio(project)
    if not setup.makes_buckets:
        project.mc("mb", "--ignore-existing", "store/uploads", "store/public")
        project.mc("anonymous", "set", "download", "store/public")
    if not setup.makes_user:
        project.mc("admin", "user", "add", "store", *APP_KEY)
        project.mc("admin", "policy", "attach", "store", "readwrite", "--user", APP_KEY[0])
    with closing(s3_client(APP_KEY)) as s3:
        for key, body in OBJECTS.items():
            s3.upload_fileobj(io.BytesIO(body), "uploads", key, {"Metadata": {"by": "app"}})
        s3.put_object(Bucket="public", Key="logo.txt", Body=LOGO, ContentType="text/plain")


def check_the_application(project: Project) -> dict[str, str]:
    """Send the requests of an application that only reads. Return the ETags that it sees."""
    signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", ":".join(APP_KEY)]
    signed += ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    assert "<Key>empty</Key>" in project.must("exec", "app", "curl", "-fsS", *signed, "http://minio:9000/uploads")
    assert get("/public/logo.txt") == (200, LOGO)
    assert get("/uploads/empty")[0] == 403
    with closing(s3_client(APP_KEY)) as s3, closing(s3_client(ROOT_KEY)) as root:
        assert [bucket["Name"] for bucket in root.list_buckets()["Buckets"]] == ["public", "uploads"]
        for key, body in OBJECTS.items():
            found = s3.get_object(Bucket="uploads", Key=key)
            assert (found["Body"].read() == body, found["Metadata"]) == (True, {"by": "app"}), key
        link = s3.generate_presigned_url("get_object", {"Bucket": "uploads", "Key": "/pictures/one"})
        assert get(link.removeprefix("http://127.0.0.1:9000")) == (200, OBJECTS["/pictures/one"])
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket="uploads")
        return {row["Key"]: row["ETag"] for page in pages for row in page["Contents"]}


def write(key: str) -> None:
    with closing(s3_client(APP_KEY)) as s3:
        s3.put_object(Bucket="public", Key=key, Body=b"new")


@with_setups(*NAMED)
def test_changing_the_image_lines_and_changing_them_back(project: Project, setup: Setup) -> None:
    fill_minio(project, setup)
    etags, volume = check_the_application(project), project.volume()
    project.must("stop", "minio")  # as `up` would, but MinIO's files can be noted in between
    before = minios_files(volume)

    project.use_mys3d(setup.server_image)
    project.up()
    assert project.store()["Config"]["Image"] == setup.server_image
    assert check_the_application(project) == etags
    write("later")
    project.must("down")
    project.up()
    assert get("/public/later") == (200, b"new")
    assert minios_files(volume) == before

    start_minio(project)
    assert check_the_application(project) == etags
    assert get("/public/later")[0] == 404


def stop_minio(project: Project) -> tuple[Path, Mapping[str, object]]:
    """Return its volume, and the files that it has left there."""
    volume = project.volume()
    project.must("down")
    return volume, minios_files(volume)


def add_many_objects(project: Project) -> None:
    (project.folder / "many").mkdir()
    for number in range(MANY_COUNT):
        (project.folder / "many" / str(number)).write_bytes(Random(number).randbytes(2000))
    project.mc("--quiet", "mirror", "many", "store/uploads/many")


def copied_counts(project: Project) -> list[int]:
    """One count for each line of progress in the log. After the first pass, all objects have been copied."""
    return [int(count.replace(",", "") or MANY_COUNT + len(OBJECTS) + 1) for count in PROGRESS.findall(project.log())]


def wait_for_progress(project: Project, objects_count: int) -> None:
    def has_copied() -> bool:
        return max(copied_counts(project), default=0) >= objects_count

    eventually(has_copied, READY_SECONDS, "the log shows progress", 1, explain=project.log)


def kill_and_resume(project: Project) -> None:
    project.must("kill", "minio")
    counts = copied_counts(project)
    project.must("start", "minio")
    later = eventually(
        lambda: copied_counts(project)[len(counts) :], READY_SECONDS, "it goes on", 1, explain=project.log
    )
    print(f"killed after {counts[-1]} objects; the next line of the log has {later[0]}")
    assert later[0] >= counts[-1]


def wait_until_healthy(project: Project) -> None:
    def is_healthy() -> bool:
        return project.store()["State"]["Health"]["Status"] == "healthy"

    eventually(is_healthy, READY_SECONDS, "it is healthy", 2, explain=project.log)


@pytest.mark.parametrize(
    ("setup", "owner", "node_user"),
    [(NAMED["data-lake"], 0, 0), (NAMED["production"], 1000, 1000)],
    ids=["of-root", "of-another-user"],
)
def test_a_volume_that_only_its_owner_can_read_stays_so(
    project: Project, setup: Setup, owner: int, node_user: int
) -> None:
    fill_minio(project, setup)
    etags, volume = check_the_application(project), stop_minio(project)[0]
    run_tool("chown", "-R", f"{owner}:{owner}", str(volume))
    run_tool("chmod", "-R", "go=", str(volume))
    before, top = minios_files(volume), volume.stat()
    project.use_mys3d()
    project.up()
    assert check_the_application(project) == etags
    assert Path(f"/proc/{project.store()['State']['Pid']}").stat().st_uid == node_user
    assert minios_files(volume) == before
    assert (volume.stat().st_uid, volume.stat().st_mode) == (top.st_uid, top.st_mode)


@with_setups("init-container")
def test_an_import_outlasts_the_health_check_and_is_killed(project: Project, setup: Setup) -> None:
    fill_minio(project, setup)
    add_many_objects(project)
    etags, (volume, before) = check_the_application(project), stop_minio(project)
    project.use_mys3d()
    project.override(cpus=SLOW_CPUS, healthcheck={"retries": 2})
    gave_up = project.compose("up", "-d", "--wait")
    assert (bool(gave_up.returncode), "unhealthy" in gave_up.stderr) == (True, True), gave_up.stderr
    assert project.must("ps", "--services", "--status=running").split() == ["minio"]

    wait_for_progress(project, MANY_COUNT // 5)  # more than a new import would show in its first line
    assert "repeat `docker compose up`" in project.log()
    assert re.search(r"about .+ left", project.log())
    assert [get(path)[0] for path in ("/minio/health/live", "/minio/health/ready", "/public/logo.txt")] == [
        200,
        503,
        503,
    ]
    kill_and_resume(project)
    if not COMPLETE.search(project.log()):
        kill_and_resume(project)

    started_at = project.store()["State"]["StartedAt"]
    project.docker.must("update", "--cpus=1", project.store()["Id"])
    wait_until_healthy(project)
    assert COMPLETE.search(project.log())
    project.up()
    assert project.store()["State"]["StartedAt"] == started_at
    assert check_the_application(project) == etags
    assert minios_files(volume) == before


@pytest.fixture
def small_disk(project: Project, tmp_path: Path) -> Iterator[Path]:
    """A disk of its own for ./data."""
    disk = LoopDisk(tmp_path / "disk.img", project.folder / "data", 2 << 30)
    yield disk.folder
    project.docker.remove_containers()
    disk.unmount()
    disk.image.unlink()


def fill_up(disk: Path, left_bytes: int) -> Path:
    """Take the free space with a file that MinIO ignores."""
    filler = disk / "lost+found" / "filler"
    run_tool("fallocate", "--length", str(shutil.disk_usage(disk).free - left_bytes), str(filler))
    return filler


@with_setups("data-lake")
def test_a_full_volume(project: Project, setup: Setup, small_disk: Path) -> None:
    """First it is too full to begin, and then it fills up during the import."""
    fill_minio(project, setup)
    add_many_objects(project)
    etags, (volume, before) = check_the_application(project), stop_minio(project)
    filler = fill_up(small_disk, 5 << 20)
    project.use_mys3d()
    assert project.compose("up", "-d", "--wait").returncode != 0
    assert project.wait_for_exit() == 7
    assert "free or add space" in project.log()
    assert not (volume / NODE_FOLDER).exists()

    filler.unlink()
    project.override(cpus=SLOW_CPUS)
    project.must("up", "-d", "minio")
    wait_for_progress(project, 1)
    fill_up(small_disk, 0)
    # The node ends if its journal is the first to lack space, and otherwise waits.
    cause = re.compile(r"free some space|the takeover cannot continue.*(space|full)")
    eventually(lambda: cause.search(project.log()), READY_SECONDS, "the log has the cause", 1, explain=project.log)
    assert get("/minio/health/ready")[0] != 200
    project.must("stop", "minio")

    filler.unlink()
    project.docker.must("update", "--cpus=1", project.store()["Id"])
    project.must("start", "minio")
    wait_until_healthy(project)
    project.up()
    assert check_the_application(project) == etags
    assert minios_files(volume) == before


@with_setups("init-container")
def test_leaving_again_after_going_back(project: Project, setup: Setup) -> None:
    """MinIO's init container runs again too. That changes nothing, but a write does."""
    fill_minio(project, setup)
    for _ in range(2):
        project.use_mys3d()
        project.up()
        write("in-mys3d")
        start_minio(project)
    write("in-minio")
    project.use_mys3d()
    assert project.compose("up", "-d", "--wait").returncode != 0
    assert project.wait_for_exit() == 7
    (command,) = re.findall(r"`docker compose (run [^`]*)`", project.log())
    project.must(*command.replace("SERVICE", "minio").split(), "--yes")
    project.up()
    assert [get(f"/public/{key}") for key in ("in-mys3d", "in-minio")] == [(200, b"new")] * 2
    check_the_application(project)


@with_setups("init-container")
def test_the_commands_of_the_manual(project: Project, setup: Setup) -> None:
    """The commands that ask are given --yes, because there is no terminal."""
    pages = ("start/from-minio", "reference/minio", "reference/takeover")
    reader, reference, rules = (Reader(f"docs/{page}.md", project.folder, project.docker.environment) for page in pages)
    reader.type("docker build", {"docker build": f"cd {shlex.quote(str(ROOT))} && docker build"})
    fill_minio(project, setup)
    project.use_mys3d()
    reader.type("up -d --wait")
    assert COMPLETE.search(reader.type("logs minio"))
    assert ROOT_KEY[1] in reference.type("mys3d env")
    reader.type("takeover accept")
    project.must("stop", "minio")
    assert "no changes" in reader.type("takeover update")
    assert "no changes" in rules.type("takeover update", {"SERVICE": "minio"})
    rules.type("up --wait")

    project.override(volumes=["new:/data", "data:/old:ro"])
    reader.type("up -d minio")
    wait_until_healthy(project)
    reader.type("import /old", {"/old": "/old --yes"})
    check_the_application(project)
    reader.type("import finish", {"finish": "finish --yes"})

    project.must("down")
    project.override(volumes=["newer:/data"])
    old = ["--name=old", f"--network={project.folder.name}_default", f"--volume={project.folder.name}_data:/data"]
    old += [f"--env=MINIO_ROOT_USER={ROOT_KEY[0]}", f"--env=MINIO_ROOT_PASSWORD={ROOT_KEY[1]}"]
    project.up()
    project.docker.must("run", "--detach", *old, "minio/minio", "server", "/data")
    project.docker.must("exec", "old", "mc", "ready", "local")
    key = f"-e AWS_ACCESS_KEY_ID={ROOT_KEY[0]} -e AWS_SECRET_ACCESS_KEY={ROOT_KEY[1]}"
    reader.type("import http://OLD", {"exec": f"exec {key}", "OLD:9000": "old:9000 --yes"})
    check_the_application(project)
    project.docker.must("rm", "--force", "old")

    project.override()
    project.up()
    eventually(lambda: project.compose("exec", "minio", "mys3d", "status").returncode == 0, 90, "it is healthy", 3)
    assert "deleted the files of 5 objects" in reader.type("delete-files", {"delete-files": "delete-files --yes"})
    check_the_application(project)
    assert not reader.left | reference.left | rules.left
