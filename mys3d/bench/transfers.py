"""Large uploads and downloads through one node, on limited ports.        Floor: bench. Called by: cli.

Law: all stores move the same bytes in turns, and a turn begins only when the ports are quiet. An upload to a store that
can show its copies lasts until the last copy is durable, so a copy that is left to repair is not a gain.
"""

import itertools
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

import msgspec

from mys3d.bench.body import Bodies, BodyMode, Envelope
from mys3d.bench.caller import Caller
from mys3d.bench.connection import Answer, Connection, Request
from mys3d.bench.kinds import upload_id_of
from mys3d.bench.load import Bounds, Result, run
from mys3d.bench.measure import CpuMeter
from mys3d.bench.network import Port
from mys3d.bench.run import order_of
from mys3d.bench.target import Target, unanswered
from mys3d.bench.workload import PREFIX, errors_text
from mys3d.errors import Unavailable

LOADS: Final = ("upload", "download", "upload-stream", "download-stream", "multipart")
TURN_SECONDS_MAX: Final = 600.0  # signatures are valid for 15 minutes
_QUIET_SECONDS: Final = 0.3
_QUIET_SHARE: Final = 0.02  # of the rate of one port
_HEARTBEAT_BITS_PER_SECOND: Final = 1e6  # an idle node sends less than this


@dataclass(frozen=True, slots=True)
class Plan:
    """What each store is given."""

    bits_per_second: int
    loads: tuple[str, ...] = LOADS
    object_bytes: int = 8 << 20  # also of a part: the AWS CLI cuts files into parts of this size
    objects_count: int = 24  # also the number of parts
    concurrency: int = 6
    stream_bytes: int = 128 << 20
    rounds_count: int = 2


@dataclass(frozen=True, slots=True)
class Completion:
    """How the copies of an upload were completed."""

    seconds: float  # from the last answer until the last copy
    late_count: int  # copies that a write did not wait for
    repaired_count: int  # copies that repair fetched


class Copies(Protocol):
    """The view of a store's own administration on its copies."""

    def begin(self) -> None:
        """An upload is about to start."""
        ...

    def complete(self, keys: Sequence[str]) -> Completion:
        """Wait until all copies of the objects that were just uploaded are durable. Raises Unavailable."""
        ...


@dataclass(frozen=True, slots=True)
class Store:
    """A target and the ports of its machines. Requests go to its first endpoint, which is on its first machine."""

    target: Target
    ports: Mapping[str, Port]  # by the name of the node
    copies: Copies | None = None  # None: an upload counts until its last answer


class Turn(msgspec.Struct, frozen=True):
    """One load on one store, once."""

    load: str
    target: str
    body_bytes: int
    answered_seconds: float
    completion: Completion | None
    latencies: list[float]  # seconds of each request that carried a body
    sent_bytes: dict[str, int]  # what left the port of each node until all were quiet, with headers
    cpu_seconds: float  # of all servers

    @property
    def seconds(self) -> float:
        return self.answered_seconds + (self.completion.seconds if self.completion else 0.0)


def run_turns(stores: Sequence[Store], plan: Plan, tell: Callable[[str], None]) -> Iterator[Turn]:
    """Run all rounds. A download also runs the upload that it needs. Raises Unavailable when a request fails."""
    needed = {*plan.loads, *(load.replace("download", "upload") for load in plan.loads)}
    for number in range(plan.rounds_count):
        transfers = _Transfers(plan, number)
        for load, store in itertools.product([load for load in LOADS if load in needed], order_of(stores, number)):
            turn = _measure(store, load, transfers, plan)
            share = turn.body_bytes * 8 / turn.seconds / plan.bits_per_second
            tell(f"{len(store.ports)} nodes, round {number + 1}, {load}, {turn.target}: {share:.2f} of the port's rate")
            yield turn


def _measure(store: Store, load: str, transfers: "_Transfers", plan: Plan) -> Turn:
    copies = None if load.startswith("download") else store.copies
    if copies is not None:
        copies.begin()
    before, meter = _sent_bytes(store), CpuMeter(store.target.pids)
    started = time.perf_counter()
    keys, result = transfers.run(store.target, load)
    seconds = time.perf_counter() - started
    cpu_seconds = sum(meter.spent().values())
    completion = None if copies is None else copies.complete(keys)
    sent = {node: count - before[node] for node, count in _wait_for_quiet(store, plan).items()}
    latencies = [value for values in result.latencies.values() for value in values]
    return Turn(load, store.target.name, result.body_bytes, seconds, completion, latencies, sent, cpu_seconds)


def _sent_bytes(store: Store) -> dict[str, int]:
    return {node: port.machine.sent_bytes() for node, port in store.ports.items()}


def _wait_for_quiet(store: Store, plan: Plan) -> dict[str, int]:
    """Wait until the store has stopped copying in the background, and return the counters of its ports."""
    quiet_bytes = max(_QUIET_SHARE * plan.bits_per_second, _HEARTBEAT_BITS_PER_SECOND) / 8 * _QUIET_SECONDS
    deadline, sent = time.monotonic() + TURN_SECONDS_MAX, _sent_bytes(store)
    while time.monotonic() < deadline:
        time.sleep(_QUIET_SECONDS)
        before, sent = sent, _sent_bytes(store)
        if max(sent[node] - before[node] for node in sent) < quiet_bytes:
            return sent
    raise Unavailable(f"{store.target.name} still uses its ports {TURN_SECONDS_MAX:g} s after the last request")


class _Transfers:
    """The objects of one round. No two of them share a blob, so that a store cannot save a transfer."""

    def __init__(self, plan: Plan, number: int) -> None:
        self._plan, self._prefix = plan, f"{PREFIX}{number}/"
        self._objects = Bodies(plan.object_bytes)
        self._stream = Bodies(plan.stream_bytes)
        self._parts = Bodies(plan.object_bytes)

    def run(self, target: Target, load: str) -> tuple[list[str], Result]:
        """Return the keys, and the result of the requests that carried their bytes."""
        caller = Caller(target, target.endpoints[0])
        if load == "multipart":
            return [f"{self._prefix}parts"], self._multipart(target, caller, f"{self._prefix}parts")
        if load.endswith("-stream"):
            keys, bodies = [f"{self._prefix}stream"], self._stream
        else:
            keys, bodies = [f"{self._prefix}{number}" for number in range(self._plan.objects_count)], self._objects
        if load.startswith("upload"):
            envelope = Envelope(bodies, BodyMode.UNSIGNED)
            requests = [caller.put(key, envelope, bodies.numbered(number)) for number, key in enumerate(keys)]
        else:
            requests = [caller.get(key, bodies.size) for key in keys]
            if len(keys) > 1:  # comparing the single stream would be on its clock
                requests[0].check = bodies.bytes_of(0).__eq__
        return keys, self._send(target, requests)

    def _multipart(self, target: Target, caller: Caller, key: str) -> Result:
        """One object whose parts are sent side by side, as the AWS CLI does."""
        created: list[Answer] = []
        self._send(target, [caller.create_upload(key, created.append)])
        upload_id = upload_id_of(created[0])
        assert upload_id is not None, "the request checks its answer"
        envelope, etags = Envelope(self._parts, BodyMode.UNSIGNED), [""] * self._plan.objects_count

        def part(index: int) -> Request:
            def keep_etag(answer: Answer) -> None:
                etags[index] = answer.header(b"etag")

            return caller.part(key, upload_id, index + 1, envelope, self._parts.numbered(index), keep_etag)

        result = self._send(target, map(part, range(len(etags))))
        self._send(target, [caller.complete(key, upload_id, etags, time.perf_counter())])
        return result

    def _send(self, target: Target, requests: Iterable[Request]) -> Result:
        listed = list(requests)
        source, endpoint = iter(listed), target.endpoints[0]
        connections = [Connection((endpoint,), source) for _ in listed[: self._plan.concurrency]]
        try:
            result = run(connections, Bounds(TURN_SECONDS_MAX, errors_max=1))
        except OSError as error:
            raise unanswered(target, endpoint, error) from error
        done = len(result.latencies[listed[0].kind])
        if done != len(listed):
            raise Unavailable(f"{target.name} answered {done} of {len(listed)} requests: {errors_text(result)}")
        return result
