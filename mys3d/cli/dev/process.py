"""The nodes of `mys3d dev` as processes: started, watched, restarted, killed.

Invariant: a node that ends unexpectedly is started again, each time a little later; one that was killed on purpose
stays down. A directory has one supervisor, by a lock that the kernel releases when its holder dies. A process of an
earlier run is ended only when its own command line proves that it is a node of this directory.
"""

import enum
import fcntl
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import trio

from mys3d.cli.dev.plan import DevNode, DevPlan
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import IDENTITY_NAME, is_alive
from mys3d.limits import MIB
from mys3d.runtime.backoff import next_delay

RESTART_FIRST_SECONDS: Final = 0.25
RESTART_MAX_SECONDS: Final = 10.0
STEADY_SECONDS: Final = 20.0  # a node that lived this long starts its back-off from the beginning
FIRST_ATTEMPTS_MAX: Final = 3  # of a node that has not served yet
STOP_SECONDS: Final = 15.0
LOG_BYTES_MAX: Final = 8 * MIB
LOG_LINES_SHOWN: Final = 15
PATIENCE_SECONDS: Final = 5.0  # nodes stop by themselves when their supervisor is gone
POLL_SECONDS: Final = 0.05


class Wish(enum.Enum):
    """The desired state of a node."""

    UP = "up"
    DOWN = "down"


@dataclass(slots=True)
class DevProcess:
    """The process of one node, and whether it should run."""

    plan: DevPlan
    node: DevNode
    say: Callable[[str], None]
    wish: Wish = Wish.UP
    has_served: bool = False
    process: trio.Process | None = None
    wanted: trio.Event = field(default_factory=trio.Event)

    @property
    def pid(self) -> int | None:
        return self.process.pid if self.process is not None and self.process.returncode is None else None

    async def live(self, token: str | None) -> None:
        """Keep the node running. The first process uses `token` (None: `start`), every later one is a `start`.

        Raises Failure when its first attempts all ended before it served: more of them would not help.
        """
        delay, attempts = RESTART_FIRST_SECONDS, 0
        while True:
            started = trio.current_time()
            code = await self._run(None if is_member(self.node) else token)
            if code == Exit.DENIED and is_member(self.node):
                self.say(f"{self.node.name} was removed from the cluster and stays down")
                self._rest()
            if self.wish is Wish.DOWN:
                await self.wanted.wait()
                delay = RESTART_FIRST_SECONDS
                continue
            attempts += 1
            if not self.has_served and (token is not None or attempts == FIRST_ATTEMPTS_MAX):
                raise Failure(f"{self.node.name} could not start ({ending(code)})", details=self.log_tail())
            delay = RESTART_FIRST_SECONDS if trio.current_time() - started > STEADY_SECONDS else delay
            self.say(f"{self.node.name} ended unexpectedly ({ending(code)}), again in {delay:g} s: {self.node.log}")
            await trio.sleep(delay)
            delay = next_delay(delay, RESTART_FIRST_SECONDS, RESTART_MAX_SECONDS)

    async def _run(self, token: str | None) -> int:
        """One process from its start to its end. Returns its exit code, negative for a signal."""
        self.node.data.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.rotate_log()
        with self.node.log.open("ab") as log:
            self.process = await trio.lowlevel.open_process(
                self.plan.command(self.node, joins=token is not None, is_known=self.has_served),
                stdin=subprocess.PIPE,  # it closes when we exit, and the node stops
                stdout=log,
                stderr=log,
                cwd=self.plan.data,
                env=self.plan.environment(dict(os.environ)),
                process_group=0,  # Ctrl-C is for the supervisor alone: it stops the nodes gracefully
            )
        if token is not None:
            await self._hand_over(token)
        code: int = await self.process.wait()
        return code

    async def _hand_over(self, token: str) -> None:
        """Write the token to the node's standard input: others could read it among the arguments."""
        assert self.process is not None and self.process.stdin is not None
        with suppress(trio.BrokenResourceError):  # it has already ended: its exit code and log show why
            await self.process.stdin.send_all(f"{token}\n".encode())

    def kill(self) -> None:
        """End the process at once, as a power cut would, and leave it down."""
        self._rest()
        self._signal(signal.SIGKILL)

    def _rest(self) -> None:
        """Do not restart it before `revive`."""
        self.wish = Wish.DOWN
        if self.wanted.is_set():  # otherwise `live` may be waiting for this one
            self.wanted = trio.Event()

    def revive(self) -> None:
        self.wish = Wish.UP
        self.wanted.set()

    async def stop(self) -> None:
        """Stop the process gracefully; kill it after a while."""
        if self.process is None:
            return
        self._signal(signal.SIGTERM)
        with trio.move_on_after(STOP_SECONDS) as scope:
            await self.process.wait()
        if scope.cancelled_caught:
            self.say(f"{self.node.name} did not stop within {STOP_SECONDS:g} s and was killed")
            self._signal(signal.SIGKILL)
            await self.process.wait()

    def _signal(self, number: signal.Signals) -> None:
        if self.process is not None and self.process.returncode is None:
            self.process.send_signal(number)

    def rotate_log(self) -> None:
        """Keep one older log. The node appends, so emptying the file under it is safe."""
        log = self.node.log
        if log.exists() and log.stat().st_size > LOG_BYTES_MAX:
            log.with_name("log.1").write_bytes(log.read_bytes())
            os.truncate(log, 0)

    def log_tail(self) -> str:
        """The last lines of the log, for an operator to read."""
        if not self.node.log.exists():
            return ""
        lines = self.node.log.read_text(errors="replace").splitlines()[-LOG_LINES_SHOWN:]
        return "\n".join(f"  {self.node.name} | {line}" for line in lines)


def is_member(node: DevNode) -> bool:
    """True when the directory belongs to a member of a cluster: it is started, never joined again."""
    return (node.data / IDENTITY_NAME).exists()


def ending(code: int) -> str:
    return f"exit {code}" if code >= 0 else signal.Signals(-code).name


@contextmanager
def only_supervisor(data: Path) -> Iterator[None]:
    """Lock the directory. Ends the command when another `mys3d dev` holds the lock."""
    with (data / "dev.lock").open("a+") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            message = f"`mys3d dev` runs on {data} already"
            raise Failure(message, "stop it, or name another directory: --data DIR", Exit.REFUSED) from error
        yield


def end_leftovers(nodes: Iterable[DevNode], say: Callable[[str], None], patience: float = PATIENCE_SECONDS) -> None:
    """Wait for nodes of an earlier supervisor to end, then kill those that do not."""
    for node in nodes:
        for pid in processes_of(node.data):
            say(f"{node.name} (process {pid}) is left from an earlier run; waiting for it to end")
            if not _ends(pid, node.data, patience):
                os.kill(pid, signal.SIGKILL)
                _ends(pid, node.data, patience)


def processes_of(data: Path) -> list[int]:
    """The processes that run a node in `data`. `node.json` is not enough: a stopping node has already removed it."""
    numbers = [int(entry.name) for entry in Path("/proc").glob("[0-9]*")]
    return [pid for pid in numbers if is_node_of(pid, data)]


def _ends(pid: int, data: Path, seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while is_node_of(pid, data):
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_SECONDS)
    return True


def is_node_of(pid: int, data: Path) -> bool:
    """True when process `pid` runs `mys3d ... --data <data>`. False for a dead process or another program."""
    if not is_alive(pid):
        return False
    try:
        words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    except OSError:
        return False
    return b"mys3d" in words and os.fsencode(data) in words
