"""`mys3d export` reads backups from real S3 stores, and keys from a real key server: `make exports`."""

import subprocess
from pathlib import Path

import pytest

from tests.free_ports import free_port_run
from tests.harness.software import TODAY, clean_environment
from tests.outside import stores, vault
from tests.system.conftest import start_dev
from tests.system.test_export import check, export, exported, fill

pytestmark = pytest.mark.campaign


@pytest.mark.parametrize("name", stores.PACKAGES)
def test_a_backup_in_a_real_store_is_exported(name: str, tmp_path: Path) -> None:
    with stores.running(name) as store:
        store.s3().create_bucket(Bucket="backups")
        url = f"{store.url}/backups/house"
        settings = {"BACKUP_KEYS": f"{store.access_key}:{store.secret_key}", "BACKUP_REGION": store.region}
        cluster = start_dev(tmp_path / "data", free_port_run(1), nodes=1)
        try:
            objects = fill(cluster.client(), "demo", 100)
            words = TODAY.words("backup", url, "--data", str(cluster.data))
            subprocess.run(words, env=clean_environment() | settings, check=True, timeout=300)
        finally:
            cluster.stop()
        settings |= {"MYS3D_ACCESS_KEY": cluster.facts["access_key"], "MYS3D_SECRET_KEY": cluster.facts["secret_key"]}
        check(export(url, tmp_path / "to", **settings), tmp_path / "to", objects, "demo")


def test_objects_under_a_real_key_server_are_exported_or_listed(tmp_path: Path) -> None:
    (tmp_path / "vault").mkdir()
    with vault.running(tmp_path / "vault") as server:
        settings, to = server.settings(server.new_secret_id()), tmp_path / "to"
        cluster = start_dev(tmp_path / "data", free_port_run(1), nodes=1, **settings)
        try:
            objects = fill(cluster.client(), "demo")
        finally:
            cluster.stop()
        plain = {key: body for key, body in objects.items() if not key.startswith("encrypted")}
        unconfigured = export(cluster.data, to)
        assert (unconfigured.returncode, "configure kms.url" in unconfigured.stderr) == (8, True)
        refused = export(cluster.data, to, **server.settings("a-wrong-secret"))
        assert (refused.returncode, exported(to, "demo"), server.refused_logins_count()) == (8, plain, 1)
        assert "a-wrong-secret" not in refused.stdout + refused.stderr
        check(export(cluster.data, to, **settings), to, objects, "demo")
