"""The service gets the settings and secrets of the last start, and no other account can read them."""

import os
import tomllib
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.service import commands
from mys3d.node.minio_access import PREVIOUS_NAME
from tests.cli.service.test_owners import as_root

ROOT_KEY = {"MYS3D_ACCESS_KEY": "admin", "MYS3D_SECRET_KEY": "a-secret-of-root"}


def written(host) -> dict[str, Any]:
    tables = tomllib.loads((host.configuration / "cluster.toml").read_text())
    return {f"{table}.{name}": value for table, values in tables.items() for name, value in values.items()}


def test_secrets_are_read_again_from_their_files_and_are_never_shown_or_exposed(host, started, install) -> None:
    (host.root / "work").mkdir()
    (host.root / "work/.env").write_text("MYS3D_ACCESS_KEY=admin\nMYS3D_SECRET_KEY=a-secret-of-root\n")
    (host.root / "work/cluster.toml").write_text('[admin]\nmetrics_token = "a-secret-token"\n[cluster]\nsurvive = 1\n')
    started(MYS3D_DOMAIN="s3.home")
    done = install("--yes")
    assert (done.exit_code, "a-secret" in done.output, "metrics_token = (secret)" in done.stderr) == (0, False, True)
    expected = {"s3.secret_key": "a-secret-of-root", "admin.metrics_token": "a-secret-token", "s3.domain": "s3.home"}
    assert expected.items() <= written(host).items()
    assert not {"cluster.survive", "node.state", "node.data"} & written(host).keys()
    files = [path for path in host.files() if path.is_file() and b"a-secret" in path.read_bytes()]
    made = [(path.name, path.stat().st_mode & 0o777) for path in files if path.parent.name != "work"]
    assert made == [("cluster.toml", 0o600)]


def test_a_secret_that_is_gone_is_asked_for_unless_it_is_the_root_key(host, started, install, monkeypatch) -> None:
    started(**ROOT_KEY, MYS3D_BUCKET="first", MYS3D_KMS_URL="https://vault.home", MYS3D_KMS_TOKEN="a-secret-token")
    done = install("--yes")
    assert (done.exit_code, "was started with MYS3D_KMS_TOKEN" in done.stderr, host.accounts) == (3, True, set())
    monkeypatch.setenv("MYS3D_KMS_TOKEN", "a-secret-token")
    monkeypatch.setenv("S3_ACCESSKEY", "another"), monkeypatch.setenv("S3_SECRETKEY", "a-secret-of-another")
    assert "root's key stays as it is" in install("--yes").stderr
    assert written(host)["kms.token"] == "a-secret-token"
    assert not {"s3.access_key", "s3.secret_key", "s3.bucket"} & written(host).keys()


def test_minios_key_for_encryption_is_asked_for_only_after_a_start_with_minio_access(host, started, install) -> None:
    config = started(MINIO_KMS_SECRET_KEY=f"key:{'A' * 43}=")
    done = install("--dry-run")
    assert (done.exit_code, "does not get MINIO_KMS_SECRET_KEY" in done.stderr) == (0, True)
    (config.data / PREVIOUS_NAME).touch()
    done = install("--yes")
    assert (done.exit_code, "was started with MINIO_KMS_SECRET_KEY" in done.stderr, host.accounts) == (3, True, set())


def test_minios_file_only_adds_what_the_node_lacks(host, started, install) -> None:
    config = started(MYS3D_DOMAIN="mine.home")
    host.minio_file.write_text(
        'MINIO_VOLUMES="http://n{1...4}/data"\nMINIO_OPTS="--address :7000"\nMINIO_DOMAIN=theirs.home\n'
        "MINIO_SERVER_URL=https://s3.home\nMINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD=a-secret-of-minio\n"
    )
    assert "s3.endpoint" not in install("--dry-run", "--ignore-minio").stderr
    said = install("--yes").stderr
    assert f'"https://s3.home"  (from {host.minio_file})' in said and f"key in {host.minio_file} is not used" in said
    expected = {"s3.domain": "mine.home", "s3.port": config.s3_bind.port, "s3.minio_compatible": True}
    assert expected.items() <= written(host).items() and "s3.secret_key" not in written(host)


def test_edits_survive_a_repetition_and_a_start_by_hand(host, started, install) -> None:
    started(MYS3D_LOG_LEVEL="debug")
    install("--yes")
    toml = host.configuration / "cluster.toml"
    toml.write_text(edited := toml.read_text().replace('"debug"', '"error"  # mine'))
    assert (install("--yes").exit_code, toml.read_text()) == (0, edited)
    (host.configuration / ".env").write_text("MYS3D_METRICS_TOKEN=a-secret-token\nMYS3D_ZONE=cellar\n")
    started(MYS3D_ZONE="attic", MYS3D_STATE=str(host.state))
    assert install("--yes").exit_code == 0
    expected = {"log.level": "error", "admin.metrics_token": "a-secret-token", "node.zone": "attic"}
    assert expected.items() <= written(host).items()
    assert {path.name: path.stat().st_mode & 0o777 for path in host.configuration.iterdir()} == dict.fromkeys(
        ("cluster.toml", "cluster.toml.before-1", ".env.before-1"), 0o600
    )
    assert toml.with_name("cluster.toml.before-1").read_text() == edited


@pytest.mark.parametrize("is_closed", [True, False])
def test_only_files_that_the_account_cannot_read_are_copied_or_left_out(host, started, install, is_closed) -> None:
    (work := host.root / "work").mkdir()
    (work / "both.pem").write_text("a chain and its key")
    (work / "apply.toml").write_text("")
    started(MYS3D_CERTIFICATE="both.pem", MYS3D_CERTIFICATE_KEY="both.pem", MYS3D_APPLY="apply.toml")
    host.closed.update([work] if is_closed else [])
    assert install("--yes").exit_code == 0
    for path in (Path(written(host)[name]) for name in ("s3.certificate", "s3.certificate_key")):
        assert (path.parent, path.read_text()) == (host.configuration if is_closed else work, "a chain and its key")
        assert not is_closed or path.stat().st_mode & 0o777 == 0o600
    assert ("s3.apply" in written(host)) != is_closed


def test_a_copy_has_what_the_plan_has_read(host, started, install, monkeypatch) -> None:
    (certificate := host.root / "both.pem").write_text("a chain and its key")
    (other := host.root / "other").write_text("another file")
    started(MYS3D_CERTIFICATE=str(certificate), MYS3D_CERTIFICATE_KEY=str(certificate))
    host.closed.add(certificate)
    monkeypatch.setattr(commands, "confirm_plan", lambda _: other.replace(certificate))
    assert install("--yes").exit_code == 0
    assert Path(written(host)["s3.certificate_key"]).read_text() == "a chain and its key"


@as_root
def test_root_reads_no_file_for_an_owner_of_minios_file_who_cannot_read_it(host, started, install) -> None:
    started()
    (closed := host.root / "of-root").write_text("a-secret-of-root")
    host.closed.add(closed)
    host.minio_file.write_text(f"MINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD_FILE={closed}\n")
    assert install("--dry-run").exit_code == 0
    os.chown(host.minio_file, 4712, -1)
    assert f"owns {host.minio_file} cannot read {closed}" in install("--dry-run").stderr


@as_root
def test_root_reads_no_secret_that_the_service_names_and_cannot_read(host, started, install) -> None:
    started()
    (closed := host.root / "of-root").write_text("a-secret-of-root")
    host.closed.add(closed)
    host.configuration.mkdir(parents=True, exist_ok=True)
    dotenv = host.configuration / ".env"
    dotenv.write_text(f"MINIO_CONFIG_ENV_FILE=.env\nMINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD_FILE={closed}\n")
    assert install("--dry-run").exit_code == 0
    os.chown(dotenv, 4712, -1)
    assert f"owns {dotenv} cannot read {closed}" in install("--dry-run").stderr


def test_a_root_key_that_only_minios_variables_accept_is_left_to_the_cluster(host, started, install) -> None:
    host.minio_file.write_text("MINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD=changeme\n")
    (host.root / "work").mkdir()
    (host.root / "work/.env").write_text(f"MINIO_CONFIG_ENV_FILE={host.minio_file}\n")
    started()
    assert (install("--yes").exit_code, "s3.access_key" in written(host)) == (0, False)


@as_root
@pytest.mark.parametrize("named_by", ["note", "service"])
def test_root_copies_no_certificate_for_an_account_that_cannot_read_it(host, started, install, state, named_by) -> None:
    (closed := host.root / "of-root.pem").write_text("only root reads this")
    host.closed.add(closed)
    if named_by == "note":
        started(MYS3D_CERTIFICATE=str(closed), MYS3D_CERTIFICATE_KEY=str(closed))
        os.chown(next(state.glob("*.start")), 4712, -1)
    else:
        started()
        install("--yes")
        toml = host.configuration / "cluster.toml"
        toml.write_text(toml.read_text().replace("[s3]", f'[s3]\ncertificate="{closed}"\ncertificate_key="{closed}"'))
    before = host.files()
    done = install("--yes")
    assert (done.exit_code, f"cannot read {closed}" in done.stderr, host.files()) == (7, True, before)


@as_root
@pytest.mark.parametrize("name", ["token", ".env", "cluster.toml"])
def test_root_reads_no_secret_for_an_account_that_cannot_read_it(
    host, started, install, state, monkeypatch, name
) -> None:
    (work := host.root / "work").mkdir()
    (work / "token").write_text("a-secret-of-root")
    (work / "cluster.toml").write_text('[admin]\nmetrics_token = "a-secret-token"\n')
    (work / ".env").write_text("MYS3D_ZONE=attic\n")
    with monkeypatch.context() as patch:
        patch.setenv("MINIO_ROOT_PASSWORD_FILE", str(work / "token"))
        started(MINIO_ROOT_USER="admin", MINIO_ROOT_PASSWORD_FILE=str(work / "token"))
    monkeypatch.setenv("MINIO_ROOT_USER", "admin")
    os.chown(next(state.glob("*.start")), 4712, -1)
    assert install("--dry-run").exit_code == 0
    host.closed.add(work / name)
    done = install("--yes")
    assert (done.exit_code, f"cannot read {work / name}" in done.stderr, host.accounts) == (7, True, set())
