"""The images that `make dist-images` has built. `make image-test` tries more, with Buildah only."""

import json
import re
import tarfile
from typing import Any

import pytest

from mys3d import __version__
from tests.distribution.build import ARCHITECTURE, DIST, TAGS, image_archive, image_name
from tests.distribution.engines import find_engine
from tests.free_ports import free_port_run

pytestmark = pytest.mark.campaign

# Buildah may share the network of this machine, so the node takes free ports of loopback. A new node serves
# before its first check of the replicas has ended, and until then `mys3d status` fails.
START = """
export MYS3D_BIND=127.0.0.1 MYS3D_ADVERTISE=127.0.0.1 MYS3D_PORT={port}
mys3d-entrypoint start >&2 &
node=$!
trap 'kill $node; wait $node' EXIT
curl -fsS -o /dev/null --retry 120 --retry-delay 1 --retry-all-errors http://127.0.0.1:{port}/minio/health/ready
curl -fsSL http://127.0.0.1:{console_port}/ | grep -q static/console.css
mys3d health ready >&2
mys3d-ready >&2
for attempt in $(seq 30); do mys3d status >&2 && break; sleep 1; done
mys3d status --json
"""
USE_MC = """
export MYS3D_BIND=127.0.0.1 MYS3D_ADVERTISE=127.0.0.1 MYS3D_PORT={port}
export MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=root-secret
docker-entrypoint.sh server /data --address 127.0.0.1:{port} --console-address 127.0.0.1:{console_port} >&2 &
node=$!
trap 'kill $node; wait $node' EXIT
curl -fsS -o /dev/null --retry 120 --retry-delay 1 --retry-all-errors http://127.0.0.1:{port}/minio/health/ready
docker-entrypoint.sh alias set store http://127.0.0.1:{port} admin root-secret >&2
mc ready store >&2
/usr/bin/mc mb store/photos >&2
echo hello | mc pipe store/photos/a >&2
mc cat store/photos/a
"""


def read_json(archive: tarfile.TarFile, name: str) -> Any:
    file = archive.extractfile(name)
    assert file is not None
    return json.load(file)


@pytest.mark.parametrize("tag", TAGS)
def test_the_archive_has_the_name_the_version_and_the_health_check(tag: str) -> None:
    with tarfile.open(DIST / image_archive(tag)) as archive:
        (manifest,) = read_json(archive, "manifest.json")
        image = read_json(archive, manifest["Config"])
    config = image["config"]
    assert image["architecture"] == ARCHITECTURE
    assert manifest["RepoTags"][0].endswith(f"{image_name()}:{tag}")
    assert config["Labels"]["org.opencontainers.image.version"] == __version__
    assert config["Healthcheck"]["Test"] == (["NONE"] if tag.endswith("-mc") else ["CMD", "mys3d-ready"])
    assert ("MYS3D_TEMPORARY=1" in config["Env"]) == tag.endswith("-test")


@pytest.mark.parametrize("tag", TAGS)
def test_a_node_starts_and_reports_the_version(tag: str) -> None:
    port = free_port_run(1)
    done = find_engine().run_shell(f"{image_name()}:{tag}", START.format(port=port, console_port=port + 1))
    assert done.returncode == 0, done.stderr
    assert [node["version"] for node in json.loads(done.stdout)["nodes"]] == [__version__]


def test_the_real_mc_works_with_the_node_of_its_image() -> None:
    port = free_port_run(1)
    done = find_engine().run_shell(f"{image_name()}:{__version__}-mc", USE_MC.format(port=port, console_port=port + 1))
    assert (done.returncode, done.stdout) == (0, "hello\n"), done.stderr


@pytest.mark.parametrize("tag", TAGS)
def test_only_the_image_with_mc_has_it_with_its_licence_and_the_address_of_its_source(tag: str) -> None:
    script = "cd /usr/share/doc/minio-client && cat SOURCE copyright; mc --version"
    printed = find_engine().run_shell(f"{image_name()}:{tag}", script).stdout
    parts = [r"Source: https://\S+/minio-client/\d", "GNU AFFERO GENERAL PUBLIC LICENSE", "mc version"]
    assert [bool(re.search(part, printed)) for part in parts] == [tag.endswith("-mc")] * len(parts)
