"""X-ray of erasure-coded blobs: each shard, read and verified now.

A shard counts wherever it is found. It is in its place if its directory is the plan's, whichever node has that now.
"""

from collections.abc import Iterable, Sequence
from typing import Final

import structlog

from mys3d import limits
from mys3d.duties.repair.wrong_shards import check_shards
from mys3d.engine.scheme import Scheme
from mys3d.engine.shard_holders import holder_of
from mys3d.errors import Unavailable
from mys3d.health.states import NodeShard
from mys3d.model.body import BlobRef
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest, partition_of
from mys3d.model.members import Member
from mys3d.model.shards import DirectoryId, FoundShard
from mys3d.ports import DirectoryUsage, Ports
from mys3d.ports.asking import ask_all, statuses
from mys3d.registry import members, queries

log = structlog.get_logger("mys3d.admin")


class FoundShards:
    """What the members hold of some blobs."""

    def __init__(self, ports: Ports, answers: dict[Member, tuple[FoundShard, ...]]) -> None:
        view = ports.registry.view()
        self._plan: Final = queries.coding_plan(view)
        self._names: Final = {member.id: member.name for member in queries.members(view)}
        self._answered: Final = {member.id for member in answers}
        self._found: Final[dict[Digest, list[tuple[Member, FoundShard]]]] = {}
        self._homes: Final[dict[DirectoryId, tuple[Member, str]]] = {}
        self._paths: Final[dict[DirectoryId, str]] = {}  # of directories in which nothing was found
        for member, shards in answers.items():
            for shard in shards:
                self._found.setdefault(shard.at.digest, []).append((member, shard))
                self._homes[shard.at.directory] = member, shard.path

    def lacks_paths(self, digests: Sequence[Digest]) -> bool:
        """True when a blob with shards has none in one of its directories."""
        rows = (self._plan.base[partition_of(each)] for each in digests if self._plan and each in self._found)
        return any(slot.place.directory not in self._homes for row in rows for slot in row)

    def learn_paths(self, directories: Iterable[DirectoryUsage]) -> None:
        self._paths.update((each.id, each.path) for each in directories)

    async def compare(self, ports: Ports, blob: BlobRef) -> None:
        """Check the shards that match their own digests against the blob. Without a result, none counts as good."""
        found = self._found.get(blob.digest, [])
        good = [each.at for _, each in found if each.state is CopyState.GOOD]
        if len({at.number for at in good}) < limits.data_shards_count:
            return
        try:
            states = dict.fromkeys(await check_shards(ports, blob), CopyState.DAMAGED)
        except Unavailable as error:
            log.warning("shards.not_checked", blob=blob.digest.hex(), why=str(error))
            states = dict.fromkeys(good, CopyState.UNREADABLE)
        found[:] = [(member, FoundShard(each.at, states.get(each.at, each.state), each.path)) for member, each in found]

    def of(self, digest: Digest, scheme: Scheme) -> tuple[NodeShard, ...]:
        """The shards that exist, and those that should, by number."""
        required = scheme.settled_slots(partition_of(digest))
        wanted = {slot.of(digest) for slot in scheme.slots(partition_of(digest))}
        found = self._found.get(digest, [])
        shards = [
            NodeShard(each.at.number, member.name, each.path, each.at.directory, each.state, each.at in wanted)
            for member, each in found
        ]
        existing = {each.at for _, each in found}
        for number, place in (slot for slot in required if slot.of(digest) not in existing):
            member, path = self._homes.get(place.directory, (None, self._paths.get(place.directory, "")))
            node = place.node if member is None else member.id
            state = CopyState.MISSING if node in self._answered else CopyState.AWAY
            shards.append(NodeShard(number, self._names.get(node, node), path, place.directory, state, True))
        return tuple(sorted(shards, key=lambda each: (each.number, not each.is_wanted, each.node, each.directory)))


async def examine_shards(ports: Ports, blobs: Sequence[BlobRef]) -> FoundShards:
    """Have all members read their shards of these blobs again."""
    digests = list(dict.fromkeys(blob.digest for blob in blobs if blob.length >= limits.coded_bytes_min))
    everyone = queries.members(ports.registry.view()) if digests else ()
    holders = [each for each in everyone if each.level >= members.ERASURE_CODING and not each.is_witness]
    answers, _ = await ask_all(holders, lambda member: holder_of(ports, member.id).find(digests, examines=True))
    found = FoundShards(ports, answers)
    if found.lacks_paths(digests):
        for usage in (ports.blobs.usage(), *(each.disk for each in (await statuses(ports)).values())):
            found.learn_paths(usage.directories)
    return found


def spare_count(shards: Sequence[NodeShard]) -> int:
    """How many of the good shards can be lost while eight different ones remain. Negative: so many are lacking."""
    return len({each.number for each in shards if each.state is CopyState.GOOD}) - limits.data_shards_count
