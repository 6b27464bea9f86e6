"""Runs a command of mys3d on free ports, in a temporary directory.

Invariant: the process ends with the one that started it, however that ends. Neither variables nor files of the
project under test configure it.
"""

import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

from .errors import StoreError
from .free_ports import reserved_ports
from .program import Program, find_program

_NODE_FILES: Final = ("*/node.json", "*/*/node.json")  # of a temporary node, and of `mys3d dev`
_START_ATTEMPTS_MAX: Final = 5
_START_SECONDS: Final = 120.0  # a few are usual; machines that run tests are busy
_STOP_SECONDS: Final = 20.0
_POLL_SECONDS: Final = 0.01


class Server:
    """`arguments` gets the first port, and `is_ready` this server. The command runs in `directory`.

    `release` is the minimum supported version of mys3d. Raises StoreError if the executable is not found.
    """

    def __init__(
        self,
        arguments: Callable[[int], Sequence[str]],
        is_ready: Callable[["Server"], bool],
        variables: Mapping[str, str],
        nodes_count: int = 1,
        program: Program | None = None,
        release: tuple[int, int] = (0, 13),
    ) -> None:
        self._program, self._release = program or find_program(), release
        self.port = 0
        self.directory = Path()
        self._arguments, self._is_ready, self._variables = arguments, is_ready, variables
        self._nodes_count = nodes_count
        self._reservation, self._run = ExitStack(), ExitStack()
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def node_directories(self) -> list[Path]:
        """Those of the nodes that have begun to serve."""
        return sorted(path.parent for pattern in _NODE_FILES for path in self.directory.glob(pattern))

    def start(self) -> None:
        """Start with no data, on the same ports as before if they are free. Raises StoreError with the log."""
        for _ in range(_START_ATTEMPTS_MAX):
            self.stop()
            self.port = self.port or self._reservation.enter_context(reserved_ports(self._nodes_count))
            self.directory = Path(self._run.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-test-")))
            self._process = self._run.enter_context(self._running())
            if wait_for(lambda: not self.is_running or self._is_ready(self)) and self.is_running:
                return
            log = (self.directory / "log").read_text(errors="replace")
            if " taken by " not in log:
                break
            self.close()
        self.close()
        self._program.require(self._release)
        raise StoreError(f"the store did not start:\n{log}")

    def stop(self) -> None:
        """End the process and delete its data. The ports stay reserved."""
        self._run.close()

    def close(self) -> None:
        self.stop()
        self._reservation.close()
        self.port = 0

    @contextmanager
    def _running(self) -> Iterator[subprocess.Popen[bytes]]:
        """The process ends when its standard input closes, so also when this one is killed."""
        environment = {**self._program.environment(), **self._variables, "TMPDIR": str(self.directory)}
        command = [*self._program.command, *self._arguments(self.port), "--until-stdin-closes"]
        with (
            (self.directory / "log").open("wb") as log,
            subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=log, stderr=log, cwd=self.directory, env=environment
            ) as process,
        ):
            try:
                yield process
            finally:
                process.terminate()  # closing its input is not enough: a child that a test forked may hold it open
                try:
                    process.wait(_STOP_SECONDS)
                except subprocess.TimeoutExpired:
                    process.kill()


def wait_for(is_done: Callable[[], bool], pause_seconds: float = _POLL_SECONDS) -> bool:
    """Poll for as long as a start may take. False: it did not happen."""
    deadline = time.monotonic() + _START_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause_seconds)
    return True
