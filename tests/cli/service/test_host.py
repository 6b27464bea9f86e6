"""The real machine is only asked here, and never changed."""

import os
from pathlib import Path

import pytest

from mys3d.cli.failure import Failure
from mys3d.cli.service.host import Account, Host


def test_it_needs_systemd_and_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert not Host(tmp_path).has_systemd()
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    assert Host(tmp_path).has_systemd()
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(Failure, match="only root"):
        Host(tmp_path).check()


def test_a_program_that_fails_ends_the_command_with_what_it_said(tmp_path: Path) -> None:
    with pytest.raises(Failure, match="exit code 3\nbroken"):
        Host(tmp_path).run("sh", "-c", "echo broken >&2; exit 3")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another account")
def test_the_kernel_says_what_an_account_may_do(tmp_path: Path) -> None:
    host, account = Host(tmp_path), Account("not-yet")
    tmp_path.chmod(0o700)
    (tmp_path / "program").symlink_to("/bin/true")
    assert (host.may(account, "-x", Path("/usr")), host.may(account, "-x", tmp_path)) == (True, False)
    assert host.why_not(account, str(tmp_path / "program")) == "Permission denied"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another account")
def test_a_file_is_read_with_the_rights_of_an_account(open_place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    host, file = Host(open_place), open_place / "file"
    file.write_bytes(b"\xff\r\n")
    file.chmod(0o644)
    assert host.read_as(4712, file) == b"\xff\r\n"
    file.chmod(0o600)
    monkeypatch.setattr("mys3d.limits.configuration_bytes_max", 2)
    refusals = ((4712, file, "denied"), (4712, open_place / "none", "No such"), (0, open_place, "a directory"))
    for user_id, path, words in (*refusals, (0, file, "too large")):
        with pytest.raises(OSError, match=words):
            host.read_as(user_id, path)
