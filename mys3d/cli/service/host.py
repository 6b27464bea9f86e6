"""The machine on which a service is installed: its systemd, its accounts, and where its files go. Tests replace it."""

import errno
import os
import pwd
import shlex
import stat
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.service import unit
from mys3d.config.sources import STATE_NAME

_NOBODY: Final = 65534  # stands in for an account that does not exist yet: neither owns anything
_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True, slots=True)
class Account:
    name: str
    user_id: int = _NOBODY
    group_id: int = _NOBODY
    exists: bool = False


class Host:
    def __init__(self, root: Path = Path("/")) -> None:
        self.unit_file: Final = root / "etc/systemd/system" / unit.NAME
        self.configuration: Final = root / "etc/mys3d"
        self.state: Final = root / "var/lib" / STATE_NAME
        self.minio_file: Final = root / "etc/default/minio"
        self.homes: Final = [root / path for path in ("home", "root", "run/user")]  # which ProtectHome= hides
        self.temporary: Final = [root / path for path in ("tmp", "var/tmp", "dev/shm")]  # the service has its own
        self._root: Final = root

    def has_systemd(self) -> bool:
        """Source: sd_booted(3)."""
        return (self._root / "run/systemd/system").is_dir()

    def check(self) -> None:
        """End the command unless this account can install a service."""
        if os.geteuid() != 0:
            raise Failure("only root can install a service", "run this command with sudo", Exit.DENIED)

    def account(self, name: str) -> Account:
        try:
            found = pwd.getpwnam(name)
        except KeyError:
            return Account(name)
        return Account(name, found.pw_uid, found.pw_gid, exists=True)

    def create_account(self, name: str) -> None:
        """Its home is the state directory, because the node needs no other."""
        options = ["--system", "--no-create-home", "--home-dir", str(self.state), "--shell", "/usr/sbin/nologin"]
        has_group = self._attempt(["getent", "group", name]).returncode == 0
        self.run("useradd", *options, *(["--gid", name] if has_group else ["--user-group"]), name)

    def run(self, *words: str) -> str:
        """Return what a program prints. Ends the command if it fails."""
        done = self._attempt(words)
        if done.returncode != 0:
            message = f"`{shlex.join(words)}` failed with exit code {done.returncode}"
            raise Failure(message, "correct that, and run this command again", details=_text(done.stderr))
        return _text(done.stdout)

    def property_of(self, service: str, name: str) -> str:
        """A unit that does not exist has the default of each property."""
        return self.run("systemctl", "show", "--value", f"--property={name}", "--", service)

    def why_not(self, account: Account, *words: str) -> str:
        """Run a program as an account, and return why it failed. Empty: it succeeded."""
        try:
            done = self._attempt(words, account)
        except OSError as error:
            return error.strerror or str(error)
        return "" if done.returncode == 0 else (_text(done.stderr).splitlines() or ["it failed"])[-1]

    def may(self, account: Account, access: str, path: Path) -> bool:
        """`access`: -r or -x. The kernel is asked, because groups and ACLs count too."""
        return not self.why_not(account, "test", access, str(path))

    def read_as(self, user_id: int, path: Path) -> bytes:
        """A process of that account reads it: after a mere check, the path could be made to lead to another file.

        Raises OSError.
        """
        try:
            account = self.account(pwd.getpwuid(user_id).pw_name)
        except KeyError:
            account = Account(str(user_id), user_id)
        words = ["head", "-c", str(limits.configuration_bytes_max + 1), "--", str(path)]
        done = self._attempt(words, None if user_id == os.geteuid() else account)
        if done.returncode != 0:
            code = errno.EISDIR if stat.S_ISDIR(path.stat().st_mode) else errno.EACCES
        elif len(done.stdout) > limits.configuration_bytes_max:
            code = errno.EFBIG
        else:
            return done.stdout
        raise OSError(code, os.strerror(code), str(path))

    def _attempt(self, words: Sequence[str], account: Account | None = None) -> subprocess.CompletedProcess[bytes]:
        groups = os.getgrouplist(account.name, account.group_id) if account and account.exists else []
        try:
            return subprocess.run(
                words,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=limits.service_wait_seconds,
                check=False,
                cwd="/",
                env={"PATH": _PATH},
                user=account.user_id if account else None,
                group=account.group_id if account else None,
                extra_groups=groups if account else None,
            )
        except subprocess.TimeoutExpired as error:
            message = f"`{shlex.join(words)}` did not end within {limits.service_wait_seconds:g} seconds"
            raise Failure(message, code=Exit.TIMEOUT) from error


def _text(output: bytes) -> str:
    return output.decode(errors="replace").strip()
