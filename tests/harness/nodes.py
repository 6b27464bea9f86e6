"""Launch a node as a real process, with the software of this checkout or of a release.

Invariant: a node does not outlive the thread that launched it, however that ends. Without `setpriv`, a node of `start`
still ends with this process.
"""

import http.client
import json
import shutil
import signal
import subprocess
from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from typing import Any, Final, Self

from tests.harness.software import TODAY, Software
from tests.harness.waiting import eventually

START_SECONDS: Final = 180.0  # on a machine that is busy with other things
STOP_SECONDS: Final = 60.0
TIED_TO_PIPE: Final = "--until-stdin-closes"


@dataclass
class Node:
    """A directory, and the process that runs in it now. It may run other software the next time."""

    name: str
    data: Path
    port: int
    software: Software = TODAY
    _: KW_ONLY
    disks: Sequence[Path | str] = ()  # the arguments of `mys3d server`, of which `data` is the first directory
    host: str = "127.0.0.1"
    zone: str = ""  # empty: a zone of its own
    wrapper: Sequence[str] = ()  # words before the program, such as those that enter a namespace
    settings: Mapping[str, str] = field(default_factory=dict)  # variables of its machine, for the node and commands
    log_file: Path | None = None  # None: beside `data`
    process: subprocess.Popen[bytes] | None = None
    _log_start: int = 0

    @property
    def s3(self) -> str:
        return f"http://{self.host}:{self.port}"

    @property
    def log(self) -> Path:
        """The file with the output of all its runs."""
        return self.log_file or self.data.with_name(f"{self.data.name}.log")

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    @property
    def pid(self) -> int:
        assert self.process is not None, f"{self.name} was not started"
        return self.process.pid

    def start(self, *options: str, token: str | None = None, software: Software | None = None, **settings: str) -> None:
        """Launch `server` if it has disks, else `start`, or `join` with a token. It does not wait.

        `software` replaces its software for this and later runs.
        """
        self.software = software or self.software
        flags = {"name": self.name, "zone": self.zone or self.name, "port": str(self.port)}
        flags |= {"bind": self.host, "advertise": self.host}
        if self.disks and "--rejoin" not in options:
            words = ["server", *self.disks]
            flags |= {} if token is None else {"token": token}
            settings = {f"MYS3D_{flag.upper()}": value for flag, value in flags.items()} | settings
        else:
            words = [*(["start"] if token is None else ["join", token]), "--data", self.data]
            words += [word for flag, value in flags.items() for word in (f"--{flag}", value)]
        self.launch(*words, *options, TIED_TO_PIPE, **settings)

    def start_dev(self, nodes_count: int, seconds: float = START_SECONDS, **settings: str) -> dict[str, Any]:
        """Launch `mys3d dev`, wait until all its nodes serve, and return what its ready file says."""
        ready = self.data.with_name(f"{self.data.name}.ready.json")
        ready.unlink(missing_ok=True)
        words = "dev", "--nodes", nodes_count, "--data", self.data, "--port", self.port, "--ready-file", ready
        self.launch(*words, TIED_TO_PIPE, **settings)
        try:
            self._wait_for(ready.exists, seconds, "every node of mys3d dev serves")
        except AssertionError:
            self.interrupt()
            raise
        facts: dict[str, Any] = json.loads(ready.read_text())
        return facts

    def launch(self, *words: object, given: str = "", cwd: Path | None = None, **settings: str) -> None:
        """Launch exactly this command, with `given` on its standard input. It does not wait."""
        assert not self.is_running, f"{self.name} runs already"
        self._close_input()
        is_tied = TIED_TO_PIPE in words
        # A stopped process does not notice that its pipe has closed, so the signal is requested in either case.
        guard = ["setpriv", "--pdeathsig", "KILL"] if shutil.which("setpriv") else []
        self.log.parent.mkdir(parents=True, exist_ok=True)
        with self.log.open("ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen(
                [*self.wrapper, *guard, *self.software.words(*words)],
                env=self.software.environment(**{**self.settings, **settings}),
                cwd=cwd, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0,
            )  # fmt: skip
        assert self.process.stdin is not None
        if given:
            self.process.stdin.write(given.encode())
        if not is_tied:
            self._close_input()

    def run(self, *words: object, given: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command for this node, with its software and the variables of its machine."""
        return self.software.run(*words, data=self.data, given=given, **self.settings)

    def say(self, *words: object) -> str:
        """The output of a command for this node that has to succeed."""
        return self.software.say(*words, data=self.data, settings=self.settings)

    def is_ready(self) -> bool:
        connection = http.client.HTTPConnection(self.host, self.port, timeout=5)
        try:
            connection.request("GET", "/_mys3d/health/ready")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def wait_until_ready(self, seconds: float = START_SECONDS) -> None:
        self._wait_for(self.is_ready, seconds, f"{self.name} is ready")

    def wait_until_logged(self, words: str, seconds: float = START_SECONDS) -> str:
        """Wait until this run has printed `words`, and return all that it has printed."""

        def is_logged() -> bool:
            was_running = self.is_running  # before the look, because the words may be its last
            is_found = words in self.output()
            assert is_found or was_running, f"{self.name} has ended:\n{self.output()}"
            return is_found

        eventually(is_logged, seconds, f"{self.name} logs {words!r}", explain=self.log_tail)
        return self.output()

    def output(self) -> str:
        """What the current or last run has printed."""
        return self.log.read_bytes()[self._log_start :].decode(errors="replace")

    def log_tail(self, lines_count: int = 15) -> str:
        if self.process is None:
            return "not started"
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines_count:])

    def send(self, number: signal.Signals) -> None:
        """Send a signal if it runs, and do not wait."""
        if self.process is not None:
            self.process.send_signal(number)

    def ended(self, seconds: float = STOP_SECONDS) -> int:
        """Wait for the end of the process, and return its exit code."""
        assert self.process is not None, f"{self.name} was not started"
        code = self.process.wait(seconds)
        self._close_input()
        return code

    def stop(self) -> None:
        """Stop it in good order, as a service manager does."""
        self.send(signal.SIGTERM)
        assert self.ended() == 0, f"{self.name} ended badly:\n{self.log_tail()}"

    def interrupt(self, seconds: float = 30) -> None:
        """End it as Ctrl-C does. Raises TimeoutExpired if it had to be killed."""
        self.send(signal.SIGINT)
        try:
            self.ended(seconds)
        finally:
            self.kill()

    def kill(self) -> None:
        if self.process is not None:
            self.send(signal.SIGKILL)
            self.ended()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def _wait_for(self, statement: Callable[[], bool], seconds: float, what: str) -> None:
        def is_true() -> bool:
            assert self.is_running, f"{self.name} has ended:\n{self.log_tail()}"
            return statement()

        eventually(is_true, seconds, what, explain=self.log_tail)

    def _close_input(self) -> None:
        if self.process is not None and self.process.stdin is not None:
            self.process.stdin.close()
