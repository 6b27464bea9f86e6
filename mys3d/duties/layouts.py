"""Which change of the layout comes next.        Floor: duties (pure). Called by: membership.

Law: a change that is running always ends. It does not wait for a home that stays silent; that home fetches what it
lacks later. A change that includes a leaving node, or a new one that died, is replaced by one without it. No live
member gives up a copy before another live one has it. Source: docs/decisions/0026-layout-changes-always-finish.md.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from mys3d.model.members import Layout, Member
from mys3d.model.names import NodeId
from mys3d.placement import next_layout
from mys3d.registry.commands import BeginLayout, ReleaseLayout, SealLayout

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
    if not layout.target:
        return None if {member.id for member in storage} == nodes_of(layout.base) else _begin(known, storage)
    if layout.seal_index == 0:
        return SealLayout(layout.epoch) if known.may_seal else None
    if _lost_homes(known):
        return _begin(known, storage)
    silent = nodes_of(layout.target) - set(layout.reported)
    if not layout.reported or not all(map(known.is_away, silent)):
        return None
    if not _gives_up(known):
        return ReleaseLayout(layout.epoch, tuple(sorted(silent)))
    is_better = {member.id for member in storage} != nodes_of(layout.target)
    return _begin(known, storage) if is_better else None


def _lost_homes(known: Situation) -> set[NodeId]:
    """Homes of the running change that will hold nothing: they leave, or died before they were filled."""
    storage = {member.id for member in known.members if member.is_storage()}
    fresh = nodes_of(known.layout.target) - nodes_of(known.layout.base) - set(known.layout.reported)
    return (nodes_of(known.layout.target) - storage) | set(filter(known.is_away, fresh))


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
    target = next_layout(storage, _previous(layout, {member.id for member in storage}), absent)
    if target == layout.base and not layout.target:
        return None
    nodes = tuple(sorted(nodes_of(target)))
    number = {node: position for position, node in enumerate(nodes)}
    packed = tuple(tuple(number[node] for node in homes) for homes in target)
    return BeginLayout(type(layout.epoch)(layout.epoch + 1), nodes, packed, replaces=bool(layout.target))


def _previous(layout: Layout, staying: set[NodeId]) -> Homes:
    """The homes to begin from. When a change is replaced these are its new homes, so that finished copies count;
    members that leave return their places to the previous homes."""
    if not layout.target:
        return layout.base
    return tuple(
        target if staying.issuperset(target) else tuple(dict.fromkeys(n for n in (*target, *base) if n in staying))
        for base, target in zip(layout.base, layout.target, strict=True)
    )


def nodes_of(homes: Iterable[Iterable[NodeId]]) -> set[NodeId]:
    return set[NodeId]().union(*homes)
