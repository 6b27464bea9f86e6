"""What erasure coding gives and costs, and when it cannot be chosen.        Floor: admin (pure). Called by: survive.

A setting is accepted only if the objects fit in the form that it calls for. The risk of loss is stated for the present
setup and for the planned one by the same model, unless a failure has made that model too hopeful.
"""

from collections.abc import Iterator

from msgspec import structs

from mys3d import limits
from mys3d.admin.plans import Comparison, Setup, Storage, Stored, in_words, setup_of
from mys3d.admin.replanning import gainful_shape, how_to_begin_coding, notes_on_coded
from mys3d.cluster_settings import ErasureCoding
from mys3d.durability import risk_of_copies, risk_of_shards
from mys3d.duties.shard_planning import without_shards
from mys3d.health.reports import Reports, tolerance_of
from mys3d.messages.units import counted, size


def obstacle_to_coding(reports: Reports, after: Setup, stored: Stored, *, is_asked_for: bool) -> str:
    """Why the settings of `after` are refused, and what would help. Empty: they are not.

    `is_asked_for`: the request names erasure coding, whether or not it is on already.
    """
    present, survive = reports.settings, after.settings.survive
    if is_asked_for and not survive:
        return without_survive(reports)
    if after.settings == present:
        return ""
    is_on = after.settings.erasure_coding is ErasureCoding.ON
    asks_more = present.erasure_coding is not ErasureCoding.ON or survive > present.survive
    if is_on and asks_more and (obstacle := _obstacle_to_shards(reports, after)):
        return obstacle
    if not stored.coded_bytes and not after.table:
        return ""  # every object has its copies already
    if after.excess_bytes(stored) <= setup_of(reports).excess_bytes(stored):
        return ""  # what frees space is never refused
    form = "shards" if after.table else "copies"
    found = f"{size(stored.bytes_count)} of objects do not fit as {form}"
    return f"{found}: add a disk or machine first, or delete {size(after.excess_bytes(stored))}"


def without_survive(reports: Reports) -> str:
    return f"erasure coding needs survive 1 or 2: {how_to_begin_coding(reports)}"


def _obstacle_to_shards(reports: Reports, after: Setup) -> str:
    survive = after.settings.survive
    disks = {node: answer.disk for node, answer in reports.answers.items()}
    if old := [member.id for member in without_shards(reports.members, disks)]:
        return f"the software of {reports.named(old)} does not know erasure coding: upgrade and restart it first"
    if silent := after.machines.keys() - reports.answers.keys():
        return f"{reports.named(silent)} does not answer, so its disks are not known: start it first"
    if after.coded is not None:
        return ""
    disks_count = sum(map(len, after.machines.values()))
    hardware = f"{counted(len(after.machines), 'machine')} with {counted(disks_count, 'disk')} in service"
    lower = ", or choose `mys3d survive 1 --erasure-coding`" if survive > 1 and disks_count > 1 else ""
    return f"no erasure code survives {counted(survive, 'failure')} on {hardware}: add a disk or machine{lower}"


def converted_bytes(after: Setup, stored: Stored) -> int:
    """Of the shards that objects with copies get."""
    if not after.code:
        return 0
    return (stored.large_bytes - stored.coded_bytes) * len(after.table[0]) // limits.data_shards_count


def comparison(reports: Reports, before: Setup, after: Setup, stored: Stored, written_bytes: int) -> Comparison:
    """Old copies and shards stay for up to three periods of garbage collection, which bounds the room for both."""
    most_bytes = 3 * reports.settings.gc_period_ms * limits.copied_bytes_per_second_max * len(after.machines) // 1000
    growth_bytes = max(
        0, _raw_bytes(after, stored, stored.large_bytes) - _raw_bytes(before, stored, stored.coded_bytes)
    )
    room_bytes = min(written_bytes, growth_bytes + most_bytes)
    now, then, actual = _storage(before), _storage(after), tolerance_of(reports)
    now = structs.replace(now, survives=in_words(actual))
    if reports.shards.away or actual.disks_without_loss < before.tolerance.disks_without_loss:
        now = _without_risk(now)
    if after.remaining is not None:
        then = _without_risk(structs.replace(then, survives=in_words(after.remaining)))
    return Comparison(now, then, stored.large_bytes, after.usable_as_copies, room_bytes)


def _without_risk(storage: Storage) -> Storage:
    """The model begins with all copies and shards in place, so its figure would be far too low."""
    return structs.replace(storage, loss_chance=None, blob_loss_chance=None)


def _raw_bytes(setup: Setup, stored: Stored, coded_bytes: int) -> int:
    """On all disks together, with `coded_bytes` as shards if this setup codes new blobs."""
    coded_bytes = coded_bytes if setup.code else stored.coded_bytes if setup.table else 0
    shards_bytes = coded_bytes and coded_bytes * len(setup.table[0]) // limits.data_shards_count
    return shards_bytes + (stored.bytes_count - coded_bytes) * _copies_count(setup)


def _copies_count(setup: Setup) -> int:
    return setup.replicas_count * min(map(setup.copies_on, setup.machines))


def _storage(setup: Setup) -> Storage:
    if setup.coded is not None and setup.table:
        risk = risk_of_shards(setup.table, setup.coded.domains)
    else:
        risk = risk_of_copies([list(disks.values()) for disks in setup.machines.values()], setup.settings.survive)
    survives = in_words(setup.tolerance)
    return Storage(setup.code, _copies_count(setup), survives, kept_code=setup.kept_code, **risk._asdict())


def coding_notes(reports: Reports, before: Setup, after: Setup, stored: Stored) -> Iterator[str]:
    """What the figures of a plan do not say."""
    if after.coded is not None and not after.code:
        yield (
            "shards would take about as much space as copies on this hardware. Coding begins by itself once further "
            "disks or machines make it save space"
        )
        if after.settings.survive > 1 and (shape := gainful_shape(reports, 1)) is not None:
            usable = size(shape.usable_bytes)
            yield f"with less protection, about {usable} would be usable: `mys3d survive 1 --erasure-coding`"
    yield from notes_on_coded(after)
    if not after.code:
        return
    if after.settings.survive == 1:
        yield "survive 1 is for data that has a backup: after one failure, a single bad sector loses an object"
    if not before.code:
        yield "erasure coding is less durable than three copies: an object depends on more disks, and repair is slower"
        if len(after.machines) > 1:
            yield "reads of coded objects cross the network, and take more CPU and more disk seeks"
        else:
            yield "reads of coded objects take more disk seeks, which matters most on hard disks"
        if 2 * stored.large_bytes < stored.bytes_count:
            yield "most of the stored data is too small to be coded, so little space is saved"
