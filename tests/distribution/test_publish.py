"""The workflows and .ci/publish. `make publishing` uploads with the real clients to servers of its own on loopback."""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from mys3d import __version__
from tests.clients.cache import conda, debian, python_with
from tests.distribution import build
from tests.distribution.servers import serving
from tests.distribution.version import ROOT
from tests.free_ports import free_port_run
from tests.web.certificates import write_pair

WORKFLOWS = ROOT / ".github" / "workflows"
PASSWORD = "registry-password"
PASSWORD_BCRYPT = "$2b$04$ACcDETgaAXZ4ecTxcJBAm.2pmBCcaOrEblUW8NiMJTpvDlo2B2Z2S"
ACCOUNT = {"REGISTRY_USERNAME": "owner", "REGISTRY_PASSWORD": PASSWORD}


def publish(part: str, folder: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """No credentials of this machine reach it."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "REGISTRY_AUTH_FILE": str(folder / "auth.json")}
    words = [ROOT / ".ci" / "publish", part, __version__, folder]
    return subprocess.run(words, env=environment | variables, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("part", "variables", "missing"),
    [
        ("python", {"PYPI_TOKEN": ""}, "PYPI_TOKEN"),
        ("images", {}, "IMAGE_REPOSITORY REGISTRY_USERNAME REGISTRY_PASSWORD"),
        ("images", ACCOUNT, "IMAGE_REPOSITORY"),
        ("chart", ACCOUNT | {"CHART_REPOSITORY": "127.0.0.1/charts"}, "IMAGE_REPOSITORY"),
    ],
)
def test_a_destination_without_credentials_is_skipped(
    tmp_path: Path, part: str, variables: dict[str, str], missing: str
) -> None:
    done = publish(part, tmp_path, GITHUB_ACTIONS="true", GITHUB_STEP_SUMMARY=str(tmp_path / "summary"), **variables)
    line = f"{part}: skipped, nothing was published. Not set: {missing}\n"
    assert (done.returncode, done.stdout, (tmp_path / "summary").read_text()) == (0, f"::notice::{line}", line)


def test_the_plugin_is_uploaded_first(tmp_path: Path) -> None:
    """twine uploads wheels in the given order, and stops at the first refusal. A script stands in for it."""
    (tmp_path / "twine").write_text('#!/bin/sh\necho "$@"; exit 1')
    (tmp_path / "twine").chmod(0o755)
    done = publish("python", tmp_path, PYPI_TOKEN="token", PATH=f"{tmp_path}:{os.environ['PATH']}")
    assert (done.returncode, re.findall(r"/(\w+)-[\d.]+-py3-none-any", done.stdout)) == (1, ["pytest_mys3d", "mys3d"])


def test_the_chart_never_overwrites_the_image(tmp_path: Path) -> None:
    done = publish("chart", tmp_path, CHART_REPOSITORY="127.0.0.1/us", IMAGE_REPOSITORY="127.0.0.1/us/mys3d", **ACCOUNT)
    assert (done.returncode, "would overwrite the image" in done.stderr) == (1, True)


def test_the_workflow_and_its_page_have_every_setting_that_publishing_needs() -> None:
    lines = re.findall(r"^ +skip_without (.*)", (ROOT / ".ci" / "publish").read_text(), re.MULTILINE)
    needed = set(" ".join(lines).split())
    job = yaml.safe_load((WORKFLOWS / "release.yml").read_text())["jobs"]["publish"]
    assert set(job["steps"][-1]["env"]) == needed | {"PART"}
    assert set(job["strategy"]["matrix"]["part"]) == set(build.PARTS)
    assert needed <= set(re.findall(r"`(\w+)`", (ROOT / "docs" / "develop" / "publishing.md").read_text()))


def test_the_workflows_may_only_read_the_repository() -> None:
    for path in WORKFLOWS.iterdir():
        assert re.findall(r"permissions:\s+(.*)\n(.*)", path.read_text()) == [("contents: read", "")]


@pytest.mark.campaign
def test_actionlint_and_shellcheck_have_no_complaint() -> None:
    programs = conda("actionlint=1.7.12", "shellcheck=0.11.0")
    subprocess.run([programs / "actionlint", "-shellcheck", programs / "shellcheck", *WORKFLOWS.iterdir()], check=True)
    subprocess.run([programs / "shellcheck", *(ROOT / ".ci").iterdir()], check=True)


@pytest.mark.campaign
def test_the_python_packages_reach_an_index(tmp_path: Path) -> None:
    build.build_python(tmp_path)
    port, index = free_port_run(1), tmp_path / "index"
    index.mkdir()
    server = python_with("pypiserver==2.4.3").with_name("pypi-server")
    path, url = f"{build.python_tools().parent}:{os.environ['PATH']}", f"http://127.0.0.1:{port}"
    with serving(port, server, "run", "-i", "127.0.0.1", "-p", str(port), "-a", ".", "-P", ".", index):
        done = publish("python", tmp_path, PYPI_TOKEN="token", TWINE_REPOSITORY_URL=url, PATH=path)
    assert done.returncode == 0, done.stdout + done.stderr
    assert set(os.listdir(index)) == set(build.PYTHON_PACKAGES)


@pytest.fixture
def registry(tmp_path: Path) -> Iterator[dict[str, str]]:
    """A real registry with TLS and a password, and the variables that publish to it."""
    port, chain, key = free_port_run(1), tmp_path / "chain.pem", tmp_path / "key.pem"
    authority = write_pair(chain, key)
    (tmp_path / "passwords").write_text(f"owner:{PASSWORD_BCRYPT}\n")
    config = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(tmp_path / "registry")}},
        "http": {"addr": f"127.0.0.1:{port}", "tls": {"certificate": str(chain), "key": str(key)}},
        "auth": {"htpasswd": {"realm": "test", "path": str(tmp_path / "passwords")}},
    }
    (tmp_path / "registry.yml").write_text(yaml.safe_dump(config))
    with serving(port, debian("docker-registry"), "serve", tmp_path / "registry.yml"):
        yield ACCOUNT | {
            "IMAGE_REPOSITORY": f"127.0.0.1:{port}/us/mys3d",
            "CHART_REPOSITORY": f"127.0.0.1:{port}/us/charts",
            "SSL_CERT_FILE": str(authority),
            "PATH": f"{Path(build.helm_program()).parent}:{os.environ['PATH']}",
        }


def tags_in(folder: Path, repository: str) -> set[str]:
    return set(os.listdir(folder / "registry/docker/registry/v2/repositories" / repository / "_manifests/tags"))


def write_image(path: Path, architecture: str) -> None:
    """As `docker save` does."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as files:
        files.add(ROOT / "LICENSE", "LICENSE")
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getvalue()).hexdigest()}"]}
    config = {"architecture": architecture, "os": "linux", "rootfs": rootfs}
    contents = {
        "layer.tar": layer.getvalue(),
        "config.json": json.dumps(config | {"config": {"Healthcheck": {"Test": ["CMD", "true"]}}}).encode(),
        "manifest.json": json.dumps([{"Config": "config.json", "Layers": ["layer.tar"]}]).encode(),
    }
    with tarfile.open(path, "w") as archive:
        for name, content in contents.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


@pytest.mark.campaign
def test_the_images_reach_a_registry(tmp_path: Path, registry: dict[str, str]) -> None:
    """Images of one file stand in for ours."""
    if shutil.which("buildah") is None:
        pytest.skip("needs buildah")
    for tag in build.TAGS:
        write_image(tmp_path / build.image_archive(tag, "amd64"), "amd64")
    for tag in build.TAGS:
        assert publish("images", tmp_path, **registry).returncode != 0
        assert not (tmp_path / "registry" / "docker").exists()
        write_image(tmp_path / build.image_archive(tag, "arm64"), "arm64")
    assert publish("images", tmp_path, **registry | {"REGISTRY_PASSWORD": "wrong"}).returncode != 0
    done = publish("images", tmp_path, **registry)
    assert done.returncode == 0, done.stderr
    for architecture in ("amd64", "arm64"):
        words = [debian("skopeo"), f"--override-arch={architecture}", "inspect", "--config", "--raw"]
        words += [f"--creds=owner:{PASSWORD}", f"docker://{registry['IMAGE_REPOSITORY']}:{__version__}"]
        image = json.loads(subprocess.check_output(words, env=registry))
        assert (image["architecture"], image["config"]["Healthcheck"]["Test"]) == (architecture, ["CMD", "true"])
    assert tags_in(tmp_path, "us/mys3d") == set(build.TAGS)


@pytest.mark.campaign
def test_the_chart_reaches_a_registry(tmp_path: Path, registry: dict[str, str]) -> None:
    build.build_chart(tmp_path)
    done = publish("chart", tmp_path, **registry)
    assert done.returncode == 0, done.stderr
    assert tags_in(tmp_path, "us/charts/mys3d") == {__version__}
