"""The stores that `mys3d bench` measures: those that run, and those started for this run.

Invariant: a secret need not be typed where others can read it: ready files, data directories and the environment do as
well. Everything that is started here ends with us, however we end, because we hold its standard input; what it wrote is
removed, unless we are killed. A server that does not start is named with the end of its log.
"""

import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from mys3d import __version__
from mys3d.bench import guard
from mys3d.bench.sign import Keys
from mys3d.bench.target import SYSTEM, Target, Trust, places_of, read_ready_file
from mys3d.cli.access.users import root_key
from mys3d.cli.dev.plan import HOST
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import running_nodes
from mys3d.cli.run.busy_ports import listeners_on
from mys3d.cli.run.lifeline import ending_in_order
from mys3d.testing.free_ports import NoFreePorts, reserved_ports

LOOPBACK = ("127.0.0.1", "localhost", "[::1]")
START_SECONDS: Final = 120.0
STOP_SECONDS: Final = 30.0
_NAME: Final = re.compile(r"\w[\w.-]{0,39}")  # it also names network namespaces
_POLL_SECONDS: Final = 0.1
_LOG_BYTES: Final = 2000
_PROGRAM: Final = (sys.executable, "-m", "mys3d")
_GUARD: Final = (sys.executable, "-I", guard.__file__)  # by path: it runs in any directory and environment
OWN_CHECKOUT: Final = Path(guard.__file__).parents[2]  # the directory that contains this package
_ANY_KEYS: Final = Keys("bench", "bench-secret")  # a store of one's own, for the time of a run


class Sources:
    """What was given for each target by name, keys and process ids, and for all of them."""

    def __init__(
        self,
        keys: Sequence[str],
        pids: Sequence[str],
        region: str,
        environ: Mapping[str, str],
        trust: Trust = SYSTEM,
    ) -> None:
        self.trust = trust
        self._keys = dict(pair_of(text, "--keys", "NAME=ACCESS:SECRET") for text in keys)
        self._pids = dict(pair_of(text, "--pids", "NAME=PID,PID") for text in pids)
        self._region = region
        self._environ = environ

    def keys_of(self, name: str) -> Keys | None:
        """--keys, else BENCH_KEYS_NAME, else AWS's own variables."""
        variable = f"BENCH_KEYS_{name.upper().replace('-', '_')}"
        text = self._keys.get(name) or self._environ.get(variable)
        if text:
            access, colon, secret = text.partition(":")
            if not colon or not access or not secret:
                raise Failure(
                    f"keys of {name}: expected ACCESS:SECRET", "", Exit.USAGE
                )  # not shown: half of it is a secret
            return Keys(access, secret, self._region)
        access, secret = (self._environ.get(f"AWS_{word}", "") for word in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY"))
        return Keys(access, secret, self._region) if access and secret else None

    def pids_of(self, name: str) -> dict[str, int]:
        text = self._pids.get(name)
        if text is None:
            return {}
        words = text.split(",")
        if not all(word.isdigit() for word in words):
            raise Failure(f"--pids: expected {name}=PID,PID, found {name}={text}", "", Exit.USAGE)
        return {f"pid {word}": int(word) for word in words}

    def named(self) -> set[str]:
        return {*self._keys, *self._pids}


def target_of(text: str, sources: Sources, bucket: str) -> Target:
    """`NAME=http[s]://HOST:PORT,...`, `NAME=READY-FILE` or `NAME=DATA-DIRECTORY` -> a target."""
    name, place = pair_of(text, "--target", "NAME=URL, NAME=READY-FILE or NAME=DATA-DIRECTORY")
    try:
        if "://" in place:
            return _at_urls(name, place, sources, bucket)
        path = Path(place)
        if path.is_dir():
            return of_directory(name, path, bucket)
        if path.is_file():
            return read_ready_file(name, path, bucket, sources.trust)
    except ValueError as error:
        raise Failure(f"target {name}: {error}", "", Exit.USAGE) from error
    message = (
        f"target {name}: expected http://HOST:PORT, https://HOST:PORT, a ready file or a data directory, found {place}"
    )
    raise Failure(message, "", Exit.USAGE)


def of_directory(name: str, data: Path, bucket: str) -> Target:
    """The running nodes of `mys3d dev`, or of one node of this machine."""
    nodes = running_nodes(data)
    credentials = root_key(data)
    keys = Keys(credentials.access_key, credentials.secret_key, credentials.region)
    return Target(name, tuple(node.s3 for node in nodes), keys, bucket, {node.name: node.pid for node in nodes})


def pair_of(text: str, option: str, form: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not name or not equals or not value:
        raise Failure(f"{option}: expected {form}, found {text.partition(':')[0]}", "", Exit.USAGE)
    return name, value


def checkout_of(text: str) -> tuple[str, Path]:
    """`NAME=DIR` -> the name of a target, and the checkout of mys3d that it runs."""
    name, directory = pair_of(text, "--checkout", "NAME=DIR")
    if _NAME.fullmatch(name) is None:
        raise Failure(f"--checkout: expected a name of letters, digits, . and -, found {name}", "", Exit.USAGE)
    if not Path(directory, "mys3d", "__main__.py").is_file():
        raise Failure(f"--checkout {name}: {directory} is not a checkout of mys3d", "", Exit.USAGE)
    return name, Path(directory).resolve()


def refuse_same_names(names: Sequence[str]) -> None:
    for name in names:
        if names.count(name) > 1:
            raise Failure(f"two targets are called {name}", "names tell them apart in the report", Exit.USAGE)


def refuse_duplicates(targets: Sequence[Target], sources: Sources) -> None:
    """Refuse two targets of one name, and what was given for none."""
    names = [target.name for target in targets]
    refuse_same_names(names)
    for name in sorted(sources.named() - set(names)):
        raise Failure(f"there is no target {name}", f"targets: {', '.join(names)}", Exit.USAGE)
    if sources.trust != SYSTEM and all(target.tls is None for target in targets):
        raise Failure("--ca and --insecure are for targets at https://, and there is none", "", Exit.USAGE)


def trust_of(ca: Path | None, insecure: bool) -> Trust:
    """The trusted certificates, from --ca and --insecure."""
    if ca is not None and insecure:
        raise Failure("--ca and --insecure exclude each other", "", Exit.USAGE)
    trust = Trust(ca, not insecure)
    try:
        trust.context()
    except ValueError as error:
        raise Failure(f"--ca: {error}", "", Exit.USAGE) from error
    return trust


def _at_urls(name: str, place: str, sources: Sources, bucket: str) -> Target:
    endpoints, tls = places_of(place.split(","), sources.trust)
    keys = sources.keys_of(name)
    if keys is None:
        variables = f"BENCH_KEYS_{name.upper().replace('-', '_')}=ACCESS:SECRET, or AWS_ACCESS_KEY_ID and its secret"
        raise Failure(f"target {name} has no keys", f"set {variables}, or --keys {name}=ACCESS:SECRET", Exit.USAGE)
    return Target(name, endpoints, keys, bucket, sources.pids_of(name) or found_pids(endpoints), tls)


def found_pids(endpoints: Sequence[str]) -> dict[str, int]:
    """The processes of this machine that serve these endpoints."""
    here = [endpoint.rpartition(":") for endpoint in endpoints]
    pids = [pid for host, _, port in here if host in LOOPBACK for pid in listeners_on(int(port))]
    return {f"pid {pid}": pid for pid in pids}


@dataclass(frozen=True, slots=True)
class FreshCluster:
    """A running `mys3d dev` of our own."""

    data: Path
    ready_file: Path


@contextmanager
def fresh_cluster(nodes: int, program: Sequence[str] = _PROGRAM) -> Iterator[FreshCluster]:
    """Run `mys3d dev` in a directory of its own. Raises Failure when it does not start."""
    with tempfile.TemporaryDirectory(prefix="mys3d-bench-") as folder, free_ports(nodes) as port:
        data, ready = Path(folder) / "data", Path(folder) / "ready.json"
        words = [*program, "dev", "--data", str(data), "--nodes", str(nodes)]
        words += ["--port", str(port), "--ready-file", str(ready), "--until-stdin-closes"]
        with _process(words, Path(folder) / "log", _plain_environment()) as process:
            wait_until(process, Path(folder) / "log", "mys3d dev", ready.exists)
            yield FreshCluster(data, ready)


@contextmanager
def local_target(nodes: int, bucket: str, program: Sequence[str] = _PROGRAM) -> Iterator[Target]:
    """A fresh cluster as the target `mys3d`."""
    with fresh_cluster(nodes, program) as cluster:
        yield replace(read_ready_file("mys3d", cluster.ready_file, bucket), version=f"mys3d {__version__}")


@contextmanager
def checkout_target(name: str, checkout: Path, nodes: int, bucket: str) -> Iterator[Target]:
    """A fresh cluster that runs the code of another checkout with this interpreter."""
    with local_target(nodes, bucket, ("env", f"PYTHONPATH={checkout}", sys.executable, "-P", "-m", "mys3d")) as target:
        yield replace(target, name=name, version=f"mys3d in {checkout}")


@contextmanager
def served(text: str, sources: Sources, bucket: str) -> Iterator[Target]:
    """Run `NAME=COMMAND`; in the command {port} and {dir} stand for a free port and an empty directory."""
    name, command = pair_of(text, "--serve", "NAME='COMMAND with {port}'")
    if "{port}" not in command:
        raise Failure(f"--serve {name}: expected a command with {{port}} in it, found {command}", "", Exit.USAGE)
    with tempfile.TemporaryDirectory(prefix=f"bench-{name}-") as folder, free_ports(1) as port:
        inner = Path(folder) / "data"
        inner.mkdir()
        words = [word.replace("{port}", str(port)).replace("{dir}", str(inner)) for word in shlex.split(command)]
        if shutil.which(words[0]) is None:
            raise Failure(f"{words[0]} does not start: there is no such program", "", Exit.NOT_FOUND)
        with guarded(words, Path(folder) / "log", dict(os.environ), STOP_SECONDS) as process:
            wait_until(process, Path(folder) / "log", name, lambda: answers(port))
            endpoint = f"{HOST}:{port}"
            pids = sources.pids_of(name) or found_pids([endpoint])
            yield Target(name, (endpoint,), sources.keys_of(name) or _ANY_KEYS, bucket, pids)


@contextmanager
def free_ports(nodes: int) -> Iterator[int]:
    """Reserve the ports P + 10 (k - 1) + {0, 1, 2} for every node k, and yield P. Raises Failure."""
    try:
        with reserved_ports(nodes) as first:
            yield first
    except NoFreePorts as error:
        raise Failure(str(error)) from error


def guarded(
    words: list[str], log: Path, environment: dict[str, str], stop_seconds: float, folder: Path | None = None
) -> AbstractContextManager[subprocess.Popen[bytes]]:
    """Run any program in `folder`, as the child of a guard that ends it when we end."""
    return _process([*_GUARD, str(stop_seconds), *words], log, environment, folder)


@contextmanager
def _process(
    words: list[str], log: Path, environment: dict[str, str], folder: Path | None = None
) -> Iterator[subprocess.Popen[bytes]]:
    """A process that ends when its standard input closes. It has its own group, so that Ctrl-C reaches us first."""
    with log.open("wb") as output, ending_in_order():
        process = subprocess.Popen(
            words,
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
            env=environment,
            cwd=folder,
            start_new_session=True,
        )
        try:
            yield process
        finally:
            _end(process)


def _end(process: subprocess.Popen[bytes]) -> None:
    assert process.stdin is not None, "it was opened as a pipe"
    process.stdin.close()
    try:
        process.wait(STOP_SECONDS)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def wait_until(
    process: subprocess.Popen[bytes],
    log: Path,
    name: str,
    is_up: Callable[[], bool],
    poll_seconds: float = _POLL_SECONDS,
) -> None:
    deadline = time.monotonic() + START_SECONDS
    while not is_up():
        if process.poll() is not None or time.monotonic() > deadline:
            how = "ended at once" if process.poll() is not None else f"did not answer within {START_SECONDS:g} s"
            end = log.read_bytes()[-_LOG_BYTES:].decode(errors="replace").strip()
            raise Failure(f"{name} {how}", "", Exit.UNREACHABLE, end)
        time.sleep(poll_seconds)


def answers(port: int, host: str = HOST) -> bool:
    try:
        socket.create_connection((host, port), timeout=1.0).close()
    except OSError:
        return False
    return True


def _plain_environment() -> dict[str, str]:
    """Nothing of this shell configures the cluster."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("MYS3D_", "S3_", "DB_BOLT_"))}
