"""The steps that are measured at each size.

Invariant: a step may be killed anywhere, and continues from the position that was saved last. It ends when the node
reports the result, such as the exact number of shards, and not when the node seems idle.
"""

import random
import re
import secrets
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from rocksdict import AccessType, Rdict

from bench.full_machine.machine import FullMachine, KeptDisk
from bench.full_machine.state import Cost, State
from bench.scale_node import disk_bytes
from mys3d.admin import calls
from mys3d.bench.measure import family_of, resident_bytes_max
from mys3d.bench.workload import make_bucket
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.model.directories import DirectoryUsage
from mys3d.model.scrub import ScrubAction, ScrubReport, ScrubState

Work = Iterator[None]  # at each yield, the state is saved and the time limit is checked
Condition = Callable[[calls.ClusterStatus], bool]

STATUS_CALLS_COUNT: Final = 20
NEW_OBJECTS_COUNT: Final = 100  # of an incremental backup
INDEXES: Final = "the indexes"
REGISTRY: Final = "one mirror of the registry"
FILTERS: Final = "the filters of the indexes, in memory"
_CHUNK_COUNT: Final = 1000  # requests between two saves
_SAMPLE_COUNT: Final = 200
_PERIOD_MS_MIN: Final = 500
_PERIOD_MS_PER_BLOB: Final = 0.1
_POLL_SECONDS_MIN: Final = 0.25
_POLL_SECONDS_MAX: Final = 10.0
_POLLS_COUNT: Final = 20  # the pause is this part of the time so far, so that polls cost little and end a step on time


def _polls() -> Work:
    began = time.monotonic()
    while True:
        yield
        time.sleep(min(max(_POLL_SECONDS_MIN, (time.monotonic() - began) / _POLLS_COUNT), _POLL_SECONDS_MAX))


def _until(machine: FullMachine, condition: Condition) -> Work:
    for _ in _polls():
        if condition(machine.call(calls.Status())):
            return
        yield


def _directory(status: calls.ClusterStatus, disk: KeptDisk) -> DirectoryUsage | None:
    return next((each for each in status.nodes[0].disk.directories if disk.folder in Path(each.path).parents), None)


def _shards_count(status: calls.ClusterStatus) -> int:
    return sum(each.shards_count for each in status.nodes[0].disk.directories)


def _surplus_count(status: calls.ClusterStatus) -> int:
    """Negative if shards are missing."""
    coding = status.coding
    assert coding is not None, "erasure coding is on"
    return _shards_count(status) - coding.coded_blobs * (coding.data_shards + coding.parity_shards)


def _is_placed(status: calls.ClusterStatus) -> bool:
    coding = status.coding
    if coding is None or not coding.parity_shards or _surplus_count(status) < 0:
        return False
    return not (coding.shards_missing or coding.shards_away or coding.unchecked or coding.moving_partitions)


def _is_walked(status: calls.ClusterStatus) -> bool:
    node = status.nodes[0]
    is_checking = node.disk_copies is not None and node.disk_copies.is_checking
    is_reconciled = node.duties["reconciling"].looked_at and node.duties["reconciling"].share is None
    is_collected = status.garbage.walked_ago_seconds is not None
    return bool(_is_placed(status) and is_reconciled and is_collected and not is_checking)


def _is_collected(status: calls.ClusterStatus) -> bool:
    return _is_placed(status) and not _surplus_count(status) and not status.nodes[0].disk.blobs_count


def _collect(machine: FullMachine) -> Work:
    if not _is_collected(machine.call(calls.Status())):
        _shorten_epochs(machine)
        yield from _until(machine, _is_collected)
    _restore_settings(machine)


def _shorten_epochs(machine: FullMachine) -> None:
    """Each epoch looks at the garbage again, so a step should span about as many of them at each size."""
    coding = machine.call(calls.Status()).coding
    assert coding is not None, "erasure coding is on"
    machine.call(calls.Settings(gc_period_ms=max(_PERIOD_MS_MIN, int(coding.coded_blobs * _PERIOD_MS_PER_BLOB))))


def _restore_settings(machine: FullMachine) -> None:
    """Blobs that a busy node has written as copies are coded at once."""
    machine.call(calls.Settings(gc_period_ms=ClusterSettings().gc_period_ms, erasure_coding_after_ms=0))


def become_idle(machine: FullMachine) -> Work:
    machine.start()
    yield from _until(machine, _is_walked)


def put_in_order(machine: FullMachine, state: State) -> Work:
    """Undo what earlier steps have done, so that the steps can be measured in any order."""
    machine.start()
    make_bucket(machine.target)
    _restore_settings(machine)
    if (fifth := machine.fifth) is not None:
        if (found := _directory(machine.call(calls.Status()), fifth)) is not None and not found.is_leaving:
            machine.run("disk", "remove", str(fifth.folder), "--yes", "--no-wait")
        yield from _until(machine, _is_placed)
        _shorten_epochs(machine)
        yield from _until(machine, lambda status: _directory(status, fifth) is None)
        _restore_settings(machine)
        fifth.throw_away()
        machine.fifth = None
    yield from become_idle(machine)
    while state.deleted_below:
        first = max(0, state.deleted_below - 10 * _CHUNK_COUNT)
        machine.send("PUT", range(first + -first % 10, state.deleted_below, 10))
        state.deleted_below = first
        yield
    yield from _collect(machine)
    coding = machine.call(calls.Status()).coding
    if coding is None or coding.coded_blobs < state.objects_count:
        raise SystemExit(f"expected {state.objects_count} coded blobs, found {coding}")
    state.is_orderly = True


def read_sample(machine: FullMachine, state: State) -> None:
    """Raises SystemExit if an object is missing or wrong."""
    sample = random.sample(range(state.objects_count), min(state.objects_count, _SAMPLE_COUNT))
    machine.send("GET", [number for number in sample if number % 10 or number >= state.deleted_below])


def _fill(machine: FullMachine, state: State, cost: Cost) -> Work:
    while state.objects_count < cost.size:
        stop = min(cost.size, state.objects_count + _CHUNK_COUNT)
        machine.send("PUT", range(state.objects_count, stop))
        state.objects_count = stop
        yield


def _stop(machine: FullMachine, _: Cost) -> None:
    machine.stop()


def _restart(machine: FullMachine, _: Cost) -> None:
    machine.stop()
    machine.start()


def _measure_sizes(machine: FullMachine, _: State, cost: Cost) -> Work:
    indexes = [path for disk in machine.disks for path in disk.glob("**/blobs/index")]
    registries = [path for disk in machine.disks for path in disk.rglob("registry")]
    assert len(indexes) == len(machine.disks), f"expected an index on each disk, found {indexes}"
    cost.sizes = {INDEXES: sum(map(disk_bytes, indexes)), REGISTRY: max(map(disk_bytes, registries))}
    with ProcessPoolExecutor(1) as other:  # with RocksDB's threads, this process could not leave its sandbox
        cost.sizes[FILTERS] = sum(other.map(_filter_bytes, indexes))
    yield


def _filter_bytes(index: Path) -> int:
    """What RocksDB keeps of each open file outside its cache: the Bloom filter, and the list of its blocks."""
    with closing(Rdict(str(index), access_type=AccessType.read_only())) as rows:
        properties = rows.property_value("rocksdb.aggregated-table-properties") or ""
    sizes = re.findall(r"(?:index|filter) block size[^;]*=(\d+);", properties)
    assert len(sizes) == 2, properties
    return sum(map(int, sizes))


def _start(machine: FullMachine, *_: object) -> Work:
    machine.start()
    yield


def _ask_status(machine: FullMachine, *_: object) -> Work:
    for _ in range(STATUS_CALLS_COUNT):
        machine.call(calls.Status())
    yield


def _empty_destination(machine: FullMachine, cost: Cost) -> None:
    if not cost.position and (machine.home / "backup").exists():
        shutil.rmtree(machine.home / "backup")
    cost.position = 1


def _add_objects(machine: FullMachine, cost: Cost) -> None:
    if not cost.position:
        machine.start()
        machine.send("PUT", [f"new-{secrets.token_hex(8)}" for _ in range(NEW_OBJECTS_COUNT)])
    cost.position = 1


def _back_up(machine: FullMachine, _: State, cost: Cost) -> Work:
    log = machine.home / "backup.log"
    with machine.command(log, "backup", str(machine.home / "backup")) as process:
        while process.poll() is None:
            with suppress(ProcessLookupError, IndexError):  # it is just starting or ending
                cost.command_peak_bytes = max(cost.command_peak_bytes, resident_bytes_max(family_of(process.pid)[1]))
            yield
            time.sleep(_POLL_SECONDS_MIN)
    if process.returncode:
        raise SystemExit(f"the backup has failed:\n{log.read_text()[-2000:]}")


def _delete_tenth(machine: FullMachine, state: State, cost: Cost) -> Work:
    state.deleted_below = cost.size
    yield
    while cost.position < cost.size:
        stop = min(cost.size, cost.position + 10 * _CHUNK_COUNT)
        machine.send("DELETE", range(cost.position, stop, 10))
        cost.position = stop
        yield
    yield from _collect(machine)


def _lose_disk(machine: FullMachine, cost: Cost) -> None:
    if not cost.position:
        machine.stop()
        machine.drives[-1].throw_away()
        machine.drives[-1].renew()
    cost.position = 1


def _replace(machine: FullMachine, *_: object) -> Work:
    disk = machine.drives[-1]
    if (found := _directory(machine.call(calls.Status()), disk)) is None or found.offline:
        machine.run("disk", "replace", str(disk.folder), "--yes", "--force", "--no-wait")
    yield from _until(machine, lambda status: _has_its_shards(status, disk))


def _add_disk(machine: FullMachine, *_: object) -> Work:
    disk = machine.plug_in_fifth()
    if _directory(machine.call(calls.Status()), disk) is None:
        machine.run("disk", "add", str(disk.folder), "--yes", "--force", "--no-wait")
    yield from _until(machine, lambda status: _has_its_shards(status, disk))
    yield from _collect(machine)


def _has_its_shards(status: calls.ClusterStatus, disk: KeptDisk) -> bool:
    found = _directory(status, disk)
    return found is not None and found.shards_count > 0 and _is_placed(status)


def _scrub(machine: FullMachine, _: State, cost: Cost) -> Work:
    def ask(action: ScrubAction) -> ScrubReport:
        (answer,) = machine.call(calls.Scrub(action))
        assert answer.report is not None, answer.error
        return answer.report

    if not cost.position:
        ask(ScrubAction.START)
        cost.position = 1
    for _ in _polls():
        if (report := ask(ScrubAction.STATUS)).state is not ScrubState.RUNNING:
            break
        yield
    if report.found_count or report.blobs_count < _shards_count(machine.call(calls.Status())):
        raise SystemExit(f"the scrub has missed shards or found damage: {report}")


@dataclass(frozen=True, slots=True)
class Step:
    title: str
    work: Callable[[FullMachine, State, Cost], Work]
    begin: Callable[[FullMachine, Cost], None] = lambda *_: None  # in each run, before the meters start
    restarts: bool = False  # it needs no running node, and starts from the beginning in each run
    disturbs: bool = False  # `put_in_order` has to follow


STEPS: Final = {
    "fill": Step("PUT", _fill, disturbs=True),
    "sizes": Step("sizes", _measure_sizes, _stop, restarts=True),
    "start": Step("start", _start, _stop, restarts=True),
    "walks": Step("walks after a start", lambda machine, *_: become_idle(machine), _restart, restarts=True),
    "status": Step(f"{STATUS_CALLS_COUNT} calls of `status`", _ask_status),
    "backup": Step("first backup", _back_up, _empty_destination),
    "incremental": Step(f"backup of {NEW_OBJECTS_COUNT} new objects", _back_up, _add_objects, disturbs=True),
    "gc": Step("deleting and collecting a tenth", _delete_tenth, disturbs=True),
    "replace": Step("replacing a disk", _replace, _lose_disk, disturbs=True),
    "scrub": Step("scrub", _scrub),
    "add": Step("adding a disk", _add_disk, disturbs=True),
}
