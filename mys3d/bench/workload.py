"""What a kind of load is made of, and what it needs on its target.        Floor: bench. Called by: kinds, run, measure.

Law: what a workload needs is put in place before the clock starts; between two phases it may do more of that. Either
everything is as it has to be, or Unavailable says what the target answered instead.
"""

import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, Protocol
from xml.sax.saxutils import unescape

from mys3d.bench.body import Bodies, BodyMode, Envelope
from mys3d.bench.caller import PAGE_KEYS_COUNT, Caller
from mys3d.bench.connection import Answer, Connection, Request
from mys3d.bench.load import Bounds, Result, run
from mys3d.bench.target import Target, unanswered
from mys3d.errors import Unavailable

OBJECTS_BYTES_MAX: Final = 256 << 20  # prepared for one size; a large size has fewer objects
_OBJECTS_MIN: Final = 8
PREFIX: Final = "bench/"  # of all keys that the bench writes
SALT: Final = b"prepared"
_ASK_SECONDS: Final = 300.0
_CONCURRENCY: Final = 16
_START_SECONDS: Final = 15.0
_START_PAUSE_SECONDS: Final = 0.5
_KEY: Final = re.compile(rb"<Key>([^<]*)</Key>")


@dataclass(frozen=True, slots=True)
class Load:
    """The load, the same for every target."""

    size: int = 4096
    body: BodyMode = BodyMode.UNSIGNED
    objects: int = 1000
    part_bytes: int = 5 << 20
    slice_seconds: float = 3.0  # what is put in place for one slice is about as much as it takes

    @property
    def objects_count(self) -> int:
        """How many objects of this size are prepared."""
        return min(self.objects, max(_OBJECTS_MIN, OBJECTS_BYTES_MAX // max(self.size, 1)))


@dataclass(frozen=True, slots=True)
class Phase:
    """One stretch of load that is measured by itself."""

    name: str  # of the row in the report
    connections: list[Connection]
    counted: str | None = None  # the kind whose number and latency the row shows; None: all kinds together
    is_timed: bool = True  # False: it goes on until its sources are empty


class Workload(Protocol):
    """One kind of load on one target."""

    def prepare(self) -> None:
        """Put in place what lasts for the whole run. Raises Unavailable."""
        ...

    def phases(self, concurrency: int) -> Iterator[Phase]:
        """One slice. Each phase is run to its end before the next one begins. Raises Unavailable."""
        ...


def spread(target: Target, concurrency: int, source: Callable[[str], Iterator[Request]]) -> list[Connection]:
    """Connections over the endpoints of a target in turn; those to one endpoint share its source."""
    sources = {endpoint: source(endpoint) for endpoint in target.endpoints[:concurrency]}
    names = list(sources)
    chosen = [names[number % len(names)] for number in range(concurrency)]
    return [Connection((name,), sources[name], target.tls) for name in chosen]


def make_bucket(target: Target) -> None:
    """Create the bucket unless it is there; a server that has just been started is given time. Raises Unavailable."""
    deadline = time.monotonic() + _START_SECONDS
    while True:
        result = _ask(target, [_caller(target).bucket()])
        if not set(result.errors) - {"status 409"}:  # 409: it exists
            return
        if not any(error.startswith("status 5") for error in result.errors) or time.monotonic() > deadline:
            raise Unavailable(f"target {target.name} made no bucket {target.bucket}: {errors_text(result)}")
        time.sleep(_START_PAUSE_SECONDS)


def software_of(target: Target) -> str:
    """What a target calls itself in its answers; empty when it does not."""
    answers: list[Answer] = []
    request = _caller(target).page(PREFIX)
    request.ended = answers.append
    _ask(target, [request])
    return answers[0].header(b"server") if answers else ""


def upload(target: Target, objects: list[tuple[str, int, int]]) -> None:
    """Upload objects, each a key, a size and the number of its body. Raises Unavailable."""
    caller = _caller(target)
    bodies = {size: Bodies(size, SALT) for _, size, _ in objects}
    envelopes = {size: Envelope(bodies[size], BodyMode.UNSIGNED) for size in bodies}
    puts = (caller.put(key, envelopes[size], bodies[size].numbered(number)) for key, size, number in objects)
    result = _ask(target, puts, _CONCURRENCY)
    done = len(result.latencies["put"])
    if done != len(objects):
        raise Unavailable(f"target {target.name} took {done} of {len(objects)} objects: {errors_text(result)}")


def upload_keys(target: Target, keys: Sequence[str], size: int) -> None:
    """Upload objects of one size, each with the body of its place among `keys`. Raises Unavailable."""
    upload(target, [(key, size, number) for number, key in enumerate(keys)])


def sweep(target: Target, prefix: str = PREFIX) -> int:
    """Delete all keys under a prefix; return how many. Raises Unavailable."""
    count, after = 0, ""
    while True:
        keys = list_page(target, prefix, after)
        caller = _caller(target)
        result = _ask(target, [caller.delete(key) for key in keys], _CONCURRENCY)
        if set(result.errors) - {"status 404"}:
            raise Unavailable(f"target {target.name} did not delete what the bench wrote: {errors_text(result)}")
        count += len(keys)
        if len(keys) < PAGE_KEYS_COUNT:
            return count
        after = keys[-1]


def clean(targets: Iterable[Target], tells: Callable[[str], None]) -> None:
    """Sweep all targets. One that cannot be swept is reported: the figures hold all the same."""
    for target in targets:
        try:
            sweep(target)
        except Unavailable as error:
            tells(f"objects of the bench are left behind: {error}")


def list_page(target: Target, prefix: str, after: str = "") -> list[str]:
    """The keys under a prefix, behind `after`; a full page at most. Raises Unavailable."""
    pages: list[bytes] = []
    request = _caller(target).page(prefix, after)
    request.ended = lambda answer: pages.append(answer.body)
    request.keeps_body = True
    result = _ask(target, [request])
    if result.errors:
        raise Unavailable(f"target {target.name} does not list {prefix}: {errors_text(result)}")
    return keys_of(pages[0])


def keys_of(page: bytes) -> list[str]:
    """The keys of a list document."""
    return [unescape(key.decode()) for key in _KEY.findall(page)]


def _caller(target: Target) -> Caller:
    return Caller(target, target.endpoints[0])


def _ask(target: Target, requests: Iterable[Request], concurrency: int = 1) -> Result:
    """Send requests to the first endpoint."""
    source: Iterator[Request] = iter(requests)
    connections = [Connection(target.endpoints[:1], source, target.tls) for _ in range(concurrency)]
    try:
        return run(connections, Bounds(_ASK_SECONDS))
    except OSError as error:
        raise unanswered(target, target.endpoints[0], error) from error


def errors_text(result: Result) -> str:
    return ", ".join(f"{count} times {what}" for what, count in result.errors.items()) or "not in time"
