"""What erasure coding gives and costs, and when it cannot be chosen.

A setting is accepted only if the objects fit in the form that it calls for. The risk of loss is stated for the present
setup and for the planned one by the same model, unless a failure has made that model too hopeful.
"""

from collections.abc import Iterator

from msgspec import structs

from mys3d import limits
from mys3d.admin.calls import CodingComparison, StorageScheme
from mys3d.admin.topology.estimates import NO_CODING, Coding, converting, rebuilding
from mys3d.admin.topology.plans import Setup, Stored, describe_tolerance, setup_of
from mys3d.admin.topology.replanning import best_level_for_coding, gainful_shape, notes_on_coded
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.duties.erasure.planner import without_shards
from mys3d.health.reports import Reports, tolerance_of
from mys3d.messages import Message, Remedy
from mys3d.placement.durability import risk_of_copies, risk_of_shards


def coding_refusal(reports: Reports, after: Setup, stored: Stored, *, is_asked_for: bool) -> Message | None:
    """Why the settings of `after` are refused, and what would help. None: they are not.

    `is_asked_for`: the request names erasure coding, whether or not it is on already.
    """
    present, survive = reports.settings, after.settings.survive
    if is_asked_for and not survive:
        return without_survive(reports)
    if after.settings == present:
        return None
    is_on = after.settings.erasure_coding is ErasureCoding.ON
    asks_more = present.erasure_coding is not ErasureCoding.ON or survive > present.survive
    if is_on and asks_more and (refusal := _hardware_refusal(reports, after)):
        return refusal
    if not stored.coded_bytes and not after.table:
        return None  # every object has its copies already
    if after.excess_bytes(stored) <= setup_of(reports).excess_bytes(stored):
        return None  # what frees space is never refused
    stored_bytes, excess_bytes = stored.bytes_count, after.excess_bytes(stored)
    if after.table:
        return Message("survive.no-room-for-shards", stored=stored_bytes, excess=excess_bytes)
    return Message("survive.no-room-for-copies", stored=stored_bytes, excess=excess_bytes)


def without_survive(reports: Reports) -> Message:
    """The refusal of erasure coding at `survive` 0."""
    survive = best_level_for_coding(reports)
    if survive is None:
        return Message("survive.coding-needs-hardware")
    remedy = Remedy("survive", {"failures": survive, "erasure_coding": ErasureCoding.ON.value})
    return Message("survive.coding-needs-level", survive=survive).with_remedy(remedy)


def _hardware_refusal(reports: Reports, after: Setup) -> Message | None:
    survive = after.settings.survive
    disks = {node: answer.disk for node, answer in reports.answers.items()}
    if old := [member.id for member in without_shards(reports.members, disks)]:
        return Message("survive.old-software-for-coding", nodes=reports.named(old))
    if silent := after.machines.keys() - reports.answers.keys():
        return Message("survive.disks-unknown", nodes=reports.named(silent))
    if after.coded is not None:
        return None
    disks_count = sum(map(len, after.machines.values()))
    return Message(
        "survive.no-code-but-lower" if survive > 1 and disks_count > 1 else "survive.no-code",
        survive=survive,
        nodes=len(after.machines),
        disks=disks_count,
    )


def conversion(after: Setup, stored: Stored) -> Coding:
    """The shards that objects with copies get."""
    if not after.code:
        return NO_CODING
    blob_bytes = stored.large_bytes - stored.coded_bytes
    written_bytes = blob_bytes * len(after.table[0]) // limits.data_shards_count
    return converting(written_bytes, blob_bytes, stored, len(after.machines))


def comparison(reports: Reports, before: Setup, after: Setup, stored: Stored, written_bytes: int) -> CodingComparison:
    """Old copies and shards stay for up to three periods of garbage collection, which bounds the room for both."""
    most_bytes = 3 * reports.settings.gc_period_ms * limits.copied_bytes_per_second_max * len(after.machines) // 1000
    growth_bytes = max(
        0, _raw_bytes(after, stored, stored.large_bytes) - _raw_bytes(before, stored, stored.coded_bytes)
    )
    room_bytes = min(written_bytes, growth_bytes + most_bytes)
    now, then, actual = _storage(before, stored), _storage(after, stored), tolerance_of(reports)
    now = structs.replace(now, survives=describe_tolerance(actual))
    if reports.shards.away or actual.disks_without_loss < before.tolerance.disks_without_loss:
        now = _without_risk(now)
    if after.remaining is not None:
        then = _without_risk(structs.replace(then, survives=describe_tolerance(after.remaining)))
    return CodingComparison(now, then, stored.large_bytes, after.usable_as_copies, room_bytes)


def _without_risk(storage: StorageScheme) -> StorageScheme:
    """The model begins with all copies and shards in place, so its figure would be far too low."""
    return structs.replace(storage, loss_chance=None, blob_loss_chance=None)


def _raw_bytes(setup: Setup, stored: Stored, coded_bytes: int) -> int:
    """On all disks together, with `coded_bytes` as shards if this setup codes new blobs."""
    coded_bytes = coded_bytes if setup.code else stored.coded_bytes if setup.table else 0
    shards_bytes = coded_bytes and coded_bytes * len(setup.table[0]) // limits.data_shards_count
    return shards_bytes + (stored.bytes_count - coded_bytes) * _copies_count(setup)


def _copies_count(setup: Setup) -> int:
    return setup.replicas_count * min(map(setup.copies_on, setup.machines))


def _storage(setup: Setup, stored: Stored) -> StorageScheme:
    if setup.coded is not None and setup.table:
        risk = risk_of_shards(setup.table, setup.coded.domains)
        disks = [each for machine in setup.machines.values() for each in machine.values()]
        reach = min(1.0, len(setup.table[0]) / max(1, len(disks)))  # the share of the blobs with a shard on one disk
        cpu = rebuilding(0, setup.usable_as_shards * reach, stored, is_repair=True)
        risk = risk._replace(
            repair_seconds_least=risk.repair_seconds_least + int(cpu.idle_seconds),
            repair_seconds_most=risk.repair_seconds_most + int(cpu.busy_seconds),
        )
    else:
        risk = risk_of_copies([list(disks.values()) for disks in setup.machines.values()], setup.settings.survive)
    survives = describe_tolerance(setup.tolerance)
    return StorageScheme(setup.code, _copies_count(setup), survives, kept_code=setup.kept_code, **risk._asdict())


def coding_notes(reports: Reports, before: Setup, after: Setup, stored: Stored) -> Iterator[Message]:
    """What the figures of a plan do not say."""
    if after.coded is not None and not after.code:
        yield Message("survive.coding-saves-nothing")
        if after.settings.survive > 1 and (shape := gainful_shape(reports, 1)) is not None:
            yield Message("survive.lower-saves-space", usable=shape.usable_bytes)
    yield from notes_on_coded(after)
    if not after.code:
        return
    if after.settings.survive == 1:
        yield Message("survive.needs-backup")
    if not before.code:
        yield Message("survive.less-durable")
        if len(after.machines) > 1:
            yield Message("survive.reads-cross-network")
        else:
            yield Message("survive.reads-seek")
        if 2 * stored.large_bytes < stored.bytes_count:
            yield Message("survive.mostly-small")
