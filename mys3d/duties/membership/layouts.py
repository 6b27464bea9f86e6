"""Which change of the layout comes next.

Invariant: a change that is running always ends. It does not wait for a home that stays silent; that home fetches what
it lacks later. A change that includes a leaving node, or a new one that died, is replaced by one without it. No live
member gives up a copy before another live one has it. An excluded member is emptied like one that leaves.
Source: docs/decisions/0026-layout-changes-always-finish.md, and 0051 for exclusion.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache

import msgspec

from mys3d.model.members import Layout, Member, MemberState
from mys3d.model.names import NodeId
from mys3d.placement.copies import keeps_copies_apart, next_layout
from mys3d.registry.commands import BeginLayout, ReleaseLayout, SealLayout
from mys3d.registry.members import REPLACED_CHANGES, REZONING

LayoutStep = BeginLayout | SealLayout | ReleaseLayout
Homes = tuple[tuple[NodeId, ...], ...]


@dataclass(frozen=True, slots=True)
class Situation:
    """What a leader knows of the homes. `is_up`: it answers now. `is_away`: the change does not wait for it."""

    members: tuple[Member, ...]
    layout: Layout
    may_seal: bool
    is_up: Callable[[NodeId], bool]
    is_away: Callable[[NodeId], bool]

    def storage(self) -> tuple[Member, ...]:
        """The members that should be homes: one that is away keeps its partitions, and a new one must answer first."""
        settled = nodes_of(self.layout.base)
        return tuple(each for each in self.members if each.is_storage() and (each.id in settled or self.is_up(each.id)))


def layout_step(known: Situation) -> LayoutStep | None:
    """The next step of a change, or the first one of another. None: nothing to do, or it has to wait."""
    layout, storage = known.layout, known.storage()
    if not storage:
        return None
    if _is_rezoned(known, storage):
        return _begin(known, storage)
    if not layout.target:
        is_placed = {member.id for member in storage} == nodes_of(layout.base)
        return None if is_placed or _awaits_successor(known) else _begin(known, storage)
    if layout.seal_index == 0:
        return SealLayout(layout.epoch) if known.may_seal else None
    if _lost_homes(known):
        return _begin(known, storage)
    if (undone := _taken_back(known, storage)) is not None:
        return undone
    silent = nodes_of(layout.target) - set(layout.reported)
    if not layout.reported or not all(map(known.is_away, silent)):
        return _with_newcomers(known, storage)
    if not _gives_up(known):
        return ReleaseLayout(layout.epoch, tuple(sorted(silent)))
    is_better = {member.id for member in storage} != nodes_of(layout.target)
    return _begin(known, storage) if is_better else None


def _awaits_successor(known: Situation) -> bool:
    """True while a home was removed and another node is joining: its partitions then move once, and not twice."""
    homes = nodes_of(known.layout.base)
    is_vacant = any(each.state is MemberState.LEAVING and each.id in homes for each in known.members)
    return is_vacant and any(each.state is MemberState.JOINING and not known.is_away(each.id) for each in known.members)


def _with_newcomers(known: Situation, storage: tuple[Member, ...]) -> BeginLayout | None:
    """The change that replaces one which is still being filled, to use the nodes that joined since: without them its
    homes may be too small ever to finish it. None: there are none, or a member of 0.1 could not follow."""
    newcomers = {member.id for member in storage} - nodes_of(known.layout.base) - nodes_of(known.layout.target)
    if not newcomers or any(member.level < REPLACED_CHANGES for member in known.members):
        return None
    change = _begin(known, storage)
    return change if change is not None and newcomers.intersection(change.nodes) else None


def _lost_homes(known: Situation) -> set[NodeId]:
    """Homes of the running change that will hold nothing: they leave, or died before they were filled."""
    storage = {member.id for member in known.members if member.is_storage()}
    fresh = nodes_of(known.layout.target) - nodes_of(known.layout.base) - set(known.layout.reported)
    return (nodes_of(known.layout.target) - storage) | set(filter(known.is_away, fresh))


def _is_rezoned(known: Situation, storage: tuple[Member, ...]) -> bool:
    """True when the homes of a settled layout have moved to other machines or zones, so that copies can lie
    further apart. That waits until all of them answer and are upgraded: the Helm chart's upgrade from 0.2 gives one
    node after another its zone, and the first node of each new zone would have to hold a copy of everything."""
    if known.layout.target or not all(known.is_up(member.id) and member.level >= REZONING for member in storage):
        return False
    return _can_spread(storage, known.layout.base)


@lru_cache(maxsize=4)  # a leader asks each second
def _can_spread(storage: tuple[Member, ...], homes: Homes) -> bool:
    return {member.id for member in storage} == nodes_of(homes) and not keeps_copies_apart(storage, homes)


def _taken_back(known: Situation, storage: tuple[Member, ...]) -> BeginLayout | None:
    """The change that replaces a rebuild which was given up. None: none was."""
    kept = _included_again(known.layout, storage)
    change = _begin(known, storage) if kept else None
    return change if change is not None and kept.intersection(change.nodes) else None


def _included_again(layout: Layout, storage: tuple[Member, ...]) -> set[NodeId]:
    """The homes that the running change empties, although they are no longer excluded."""
    marked = {member.id for member in storage if member.former_partitions}
    return marked and (marked & nodes_of(layout.base)) - nodes_of(layout.target)


def _gives_up(known: Situation) -> bool:
    """True when a live member would leave with a copy that no other live one gets."""
    storage = {member.id for member in known.members if member.is_storage()}
    base, target = nodes_of(known.layout.base), nodes_of(known.layout.target)
    away = set(filter(known.is_away, base | target))
    leaving = base - storage - away
    if not leaving or not away & target:
        return False
    pairs = zip(map(set, known.layout.base), map(set, known.layout.target), strict=True)
    return any(leaving & old - new and away & new and len(new - away) < len(old - away) for old, new in pairs)


def _begin(known: Situation, storage: tuple[Member, ...]) -> BeginLayout | None:
    return begin(known.layout, storage, frozenset(node.id for node in storage if not known.is_up(node.id)))


def begin(layout: Layout, storage: tuple[Member, ...], absent: frozenset[NodeId] = frozenset()) -> BeginLayout | None:
    """The change that gives `storage` members their homes, replacing a running one. None: nothing would
    move. A member in `absent` gets no partition that another one can take."""
    target = next_homes(layout, storage, absent)
    if target == layout.base and not layout.target:
        return None
    nodes = tuple(sorted(nodes_of(target)))
    number = {node: position for position, node in enumerate(nodes)}
    packed = tuple(tuple(number[node] for node in homes) for homes in target)
    return BeginLayout(type(layout.epoch)(layout.epoch + 1), nodes, packed, replaces=bool(layout.target))


def next_homes(layout: Layout, storage: tuple[Member, ...], absent: frozenset[NodeId]) -> Homes:
    """The homes of each partition after such a change. A member that returns from its exclusion begins as a further
    home of the partitions that it still holds, so that it gets these and not others."""
    previous = _previous(layout, storage)
    placed = nodes_of(previous)
    returning = [member for member in storage if member.former_partitions and member.id not in placed]
    if returning:
        previous = tuple(
            (*homes, *(member.id for member in returning if member.awaits(partition)))
            for partition, homes in enumerate(previous)
        )
    return next_layout(storage, previous, absent)


def _previous(layout: Layout, storage: tuple[Member, ...]) -> Homes:
    """The homes to begin from. When a change is replaced these are its new homes, so that finished copies count;
    members that leave return their places to the previous homes, and one that is included again keeps its own."""
    if not layout.target:
        return layout.base
    staying, kept = {member.id for member in storage}, _included_again(layout, storage)

    def homes(base: tuple[NodeId, ...], target: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
        if kept.intersection(base) and staying.issuperset(base):
            return base
        if staying.issuperset(target) and not kept.intersection(base):
            return target
        return tuple(dict.fromkeys(node for node in (*target, *base) if node in staying))

    return tuple(map(homes, layout.base, layout.target))


def gains(layout: Layout) -> dict[NodeId, int]:
    """How many partitions each home of a change gets that it does not have."""
    found = dict.fromkeys(sorted(nodes_of(layout.target)), 0)
    for base, target in zip(layout.base, layout.target, strict=True):
        for node in target:
            found[node] += node not in base
    return found


def gains_of(layout: Layout, change: BeginLayout) -> dict[NodeId, int]:
    """The same for a change that has not begun."""
    target = tuple(tuple(change.nodes[number] for number in homes) for homes in change.target)
    return gains(msgspec.structs.replace(layout, target=target))


def nodes_of(homes: Iterable[Iterable[NodeId]]) -> set[NodeId]:
    return set[NodeId]().union(*homes)
