"""tests/outside/test_minio_access.py repeats these cases with what a real MinIO has stored."""

import json
from pathlib import Path

import pytest

from mys3d.importer.takeover.grants import refusals
from tests.config.conftest import config_of
from tests.importer.volume.sample import opened, unpack_sample


async def refused(folder: Path, stored: bytes | None, **environ: str) -> list[str]:
    """For a volume in the older format, whose files are plain."""
    (folder / ".minio.sys/config").mkdir(parents=True, exist_ok=True)
    (folder / ".minio.sys/format.json").write_text('{"format": "fs"}')
    if stored is not None:
        (folder / ".minio.sys/config/config.json").write_bytes(stored)
    return [str(each) for each in await refusals(config_of(environ=environ), opened(folder))]


def storing(subsystem: str, **values: str) -> bytes:
    entries = [{"key": key, "value": value} for key, value in values.items()]
    return json.dumps({"cache": {"_": None}, subsystem: {"_": entries}}).encode()


async def test_a_minio_without_restrictions_is_not_refused(tmp_path: Path) -> None:
    assert await refusals(config_of(), opened(unpack_sample(tmp_path))) == []
    assert await refused(tmp_path / "bare", None) == []
    assert await refused(tmp_path / "bare", storing("api", root_access="on", cors_allow_origin="*")) == []


async def test_a_variable_that_cannot_be_followed_is_refused(tmp_path: Path) -> None:
    (refusal,) = await refused(tmp_path, None, MINIO_POLICY_PLUGIN_URL="http://127.0.0.1:1/decide")
    assert refusal.startswith("MINIO_POLICY_PLUGIN_URL")


@pytest.mark.parametrize(
    ("subsystem", "key"),
    [("policy_plugin", "url"), ("policy_opa", "url"), ("identity_ldap", "server_addr"), ("etcd", "endpoints")],
)
async def test_a_stored_server_is_refused(tmp_path: Path, subsystem: str, key: str) -> None:
    (refusal,) = await refused(tmp_path, storing(subsystem, **{key: "http://user:secret@127.0.0.1:1"}))
    assert f"mc admin config reset ALIAS {subsystem}" in refusal
    assert "secret" not in refusal


@pytest.mark.parametrize(
    ("key", "name", "value"),
    [
        ("root_access", "MINIO_API_ROOT_ACCESS", "off"),
        ("cors_allow_origin", "MINIO_API_CORS_ALLOW_ORIGIN", "https://a.example,https://b.example"),
    ],
)
async def test_a_stored_restriction_needs_its_variable(tmp_path: Path, key: str, name: str, value: str) -> None:
    stored = storing("api", **{key: value})
    (refusal,) = await refused(tmp_path, stored)
    assert f"add {name}={value} to the environment" in refusal
    assert await refused(tmp_path, stored, **{name: value}) == []


async def test_a_stored_root_access_is_open_only_with_the_word_on(tmp_path: Path) -> None:
    (refusal,) = await refused(tmp_path, storing("api", root_access="true"))
    assert "add MINIO_API_ROOT_ACCESS=off" in refusal


@pytest.mark.parametrize(
    ("stored", "way_on"),
    [
        (b'{"version": "33"}', "mys3d import http://"),
        (b"\xff" * 60, "mys3d import http://"),
        (b'\1\x0f\0\0\0{"keyid":"key"}', "MINIO_KMS_SECRET_KEY"),
    ],
)
async def test_a_configuration_that_cannot_be_read_is_refused(tmp_path: Path, stored: bytes, way_on: str) -> None:
    (refusal,) = await refused(tmp_path, stored)
    assert way_on in refusal
