"""Garbage collection of copies and shards as an abstract machine: one blob, all orders of events.        Floor: tests.

Called by: test_shards_model. It continues gc_model, which covers renewals, object copies and forgotten old touches.

A place is a node with one record: a copy, or one shard in one directory. Two records of a real node are two places
that happen to apply and restart together. A place acts on any state of the registry that is not older than its last.
A writer begins under any state that some place may still see. Goals are left out: they only forbid conversions.
At every moment a named blob must be complete in the form of its row: on a quorum of nodes, or in all places of `base`.
That is what the promise of `survive` starts from. In a world that begins with lost records, it must stay readable: as a
copy, or from all places of some table.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, NamedTuple

from tests.duties.gc_model import Found, search

COPIES, SHARDS = "copies", "shards"
STABLE, BEGUN, SEALED, RELEASED = range(4)  # phases of the layout
ACCEPTED = ((1,), (1, 2), (2,), (2,))  # layouts of commits, by phase
FIRST_EPOCH = 2  # what is stored at the start is old enough to go

Places = frozenset[int]
NONE: Final[Places] = frozenset()


@dataclass(frozen=True)
class Rules:
    """All True is the protocol as built, a False one is left out."""

    # The registry
    epoch_fence: bool = True  # a change of the form, or a write, whose epoch is below G - 1 is refused
    plan_fence: bool = True  # shards of another plan are refused
    moving_fence: bool = True  # ... and so are those of a moving partition
    layout_fence: bool = True  # copies of a sealed layout are refused
    report_fence: bool = True  # a report for another plan is refused
    keeps_base: bool = True  # a plan that replaces a running move keeps its base
    keeps_form: bool = True  # an upload of copies leaves the form of an existing row
    # A node
    confirmed: bool = True  # it asks before it drops
    by_all: bool = True  # ... and all wanted places have to confirm, not just one
    confirms_touch: bool = True
    same_epoch: bool = True
    same_form: bool = True
    same_plan: bool = True
    same_layout: bool = True
    untouched: bool = True  # the record that is dropped was touched at G - 2 or before
    start: bool = True  # after a restart nothing goes until G is 2 above that of a barrier taken since
    wants_target: bool = True  # shards in the target of a move are wanted
    wants_base: bool = True  # ... and so are those in its base
    # A directory that is being removed, whose records go whatever their touches are
    barrier: bool = True  # its node decides by a state that is no older than the beginning of its question
    unplanned: bool = True  # ... in which the plan does not name the directory
    unused: bool = True  # ... and no one has stored or confirmed the record since that beginning


@dataclass(frozen=True)
class World:
    """How much may happen. Places are numbered; those in no table hold copies."""

    form: str | None = COPIES  # at the start, complete and alone but for the next two; None: nothing names the blob
    strays: Places = NONE  # that hold a record at the start as well
    lost: Places = NONE  # that lack theirs at the start: a disk has failed, or the row is from a restored registry
    homes: tuple[Places, ...] = (frozenset({0}),)  # a second one: the layout may change to it
    quorum: int = 1
    tables: tuple[Places, ...] = (frozenset({1}),)  # the first is in force at the start
    bumps: int = 2
    writes: int = 2  # uploads and conversions, to either form
    writers: int = 1  # at a time
    deletes: int = 0
    plans: int = 0  # new ones, with any table, or the end of the plan
    restarts: int = 0
    is_full: bool = False  # nodes may be full, and then ask only `base`
    leaving: Places = NONE  # that may be emptied at any time. A plan may still choose them, as after a cancellation


class Registry(NamedTuple):
    epoch: int
    form: str | None  # None: no row. More references than one change nothing
    number: int  # of the plan
    base: Places  # empty: there is no plan
    target: Places
    awaited: Places
    phase: int
    reported: Places  # new homes


class Question(NamedTuple):
    view: Registry
    unanswered: Places
    ignores_touch: bool = False


class Place(NamedTuple):
    applied: int  # a position in the history
    has: bool
    touch: int = 0
    floor: int = 0
    checked: int = 0  # the plan, or layout, that it is about to report for; 0: none
    question: Question | None = None


class Write(NamedTuple):
    form: str
    epoch: int
    number: int  # of the plan or layout
    left: Places  # that have not acknowledged


class State(NamedTuple):
    history: tuple[Registry, ...]  # from the oldest that a place sees
    places: tuple[Place, ...]
    running: tuple[Write, ...]
    writes: int  # that are left, as the next three
    deletes: int
    plans: int
    restarts: int


Event = tuple[str, State]


class Machine:
    """All steps of one world under some rules."""

    def __init__(self, world: World, rules: Rules) -> None:
        self.world: Final = world
        self.rules: Final = rules
        self._of_shards: Final = NONE.union(*world.tables)

    def start(self) -> State:
        world, table = self.world, self.world.tables[0]
        held = world.strays | {COPIES: world.homes[0], SHARDS: table, None: NONE}[world.form] - world.lost
        count = 1 + max(self._of_shards.union(held, *world.homes))
        registry = Registry(FIRST_EPOCH, world.form, 1, table, table, NONE, STABLE, NONE)
        places = tuple(Place(0, index in held) for index in range(count))
        return State((registry,), places, (), world.writes, world.deletes, world.plans, world.restarts)

    def is_sound(self, state: State) -> bool:
        end, held = state.history[-1], {index for index, place in enumerate(state.places) if place.has}
        if end.form and self.world.lost:
            return bool(held - self._of_shards) or any(table <= held for table in self.world.tables)
        if end.form == SHARDS:
            return bool(end.base) and end.base <= held
        return end.form is None or len(held - self._of_shards) >= self.world.quorum

    def normal(self, state: State) -> State:
        """The same state without the history that every place has left behind."""
        done = min(place.applied for place in state.places)
        if not done:
            return state
        places = tuple(place._replace(applied=place.applied - done) for place in state.places)
        return state._replace(history=state.history[done:], places=places)

    def pack(self, state: State) -> State:
        return state

    unpack = pack

    def steps(self, state: State) -> Iterator[Event]:
        yield from self._registry_steps(state)
        yield from self._plan_steps(state)
        yield from self._beginnings(state)
        for write in state.running:
            yield from self._write_steps(state, write)
        for index, place in enumerate(state.places):
            yield from self._place_steps(state, index)
            for applied in range(place.applied, len(state.history)):
                for name, after in self._decisions(place._replace(applied=applied), state.history[applied], index):
                    yield f"p{index} {name}", _place(state, index, after)

    def _registry_steps(self, state: State) -> Iterator[Event]:
        end = state.history[-1]
        if end.epoch < FIRST_EPOCH + self.world.bumps:
            yield "bump", _logged(state, epoch=end.epoch + 1)
        if state.deletes and end.form:
            yield "delete", _logged(state, form=None)._replace(deletes=state.deletes - 1)
        if len(self.world.homes) > 1 and (end.phase < SEALED or end.reported == self.world.homes[1]):
            yield ("begin", "seal", "release")[end.phase], _logged(state, phase=end.phase + 1, reported=NONE)

    def _plan_steps(self, state: State) -> Iterator[Event]:
        """While this blob is not coded, others may be or not."""
        if not state.plans:
            return
        end, state = state.history[-1], state._replace(plans=state.plans - 1)
        kept = end.base if self.rules.keeps_base else end.target
        for table in self.world.tables:
            for base in dict.fromkeys([kept or table] if end.form == SHARDS else [kept or table, table]):
                base, awaited = (base, table - base) if table - base else (table, NONE)
                after = _logged(state, number=end.number + 1, base=base, target=table, awaited=awaited)
                yield f"plan {sorted(base)} to {sorted(table)}", after
        if end.base and end.form != SHARDS:
            yield "the plan ends", _logged(state, base=NONE, target=NONE, awaited=NONE)

    def _beginnings(self, state: State) -> Iterator[Event]:
        if not state.writes or len(state.running) == self.world.writers:
            return
        possible: dict[Write, None] = {}
        for view in state.history:
            layout = ACCEPTED[view.phase][-1]
            possible[Write(COPIES, view.epoch, layout, self.world.homes[layout - 1])] = None
            if view.target:
                possible[Write(SHARDS, view.epoch, view.number, view.target)] = None
        for write in possible:
            after = state._replace(running=(*state.running, write), writes=state.writes - 1)
            yield f"a write of {write.form} begins at {write.epoch}", after

    def _write_steps(self, state: State, write: Write) -> Iterator[Event]:
        """A write ends as an upload or as a conversion. One that is refused is given up."""
        position = state.running.index(write)
        ended = state._replace(running=state.running[:position] + state.running[position + 1 :])
        for index in sorted(write.left):
            after = ended._replace(running=(*ended.running, write._replace(left=write.left - {index})))
            yield f"p{index} stores", _place(after, index, self._touched(state.places[index], write.epoch))
        if state.writes:
            yield "a write is given up", ended
        end = state.history[-1]
        if not self._accepts(end, write):
            return
        if write.form == COPIES and len(self.world.homes[write.number - 1] - write.left) >= self.world.quorum:
            form = end.form if end.form and self.rules.keeps_form else COPIES
            yield "an upload of copies commits", _logged(ended, form=form)
        if not write.left and (end.form or write.form == SHARDS):
            yield f"the form becomes {write.form}", _logged(ended, form=write.form)

    def _accepts(self, end: Registry, write: Write) -> bool:
        rules = self.rules
        if rules.epoch_fence and write.epoch < end.epoch - 1:
            return False
        if write.form == COPIES:
            return not rules.layout_fence or write.number in ACCEPTED[end.phase]
        if rules.moving_fence and end.awaited:
            return False
        return bool(end.base) and (not rules.plan_fence or write.number == end.number)

    def _place_steps(self, state: State, index: int) -> Iterator[Event]:
        """What does not depend on its view: restarts, late reports and late answers."""
        place, end = state.places[index], state.history[-1]
        if state.restarts and place.has:
            fresh = Place(len(state.history) - 1, True, floor=end.epoch if self.rules.start else 0)
            yield f"p{index} restarts", _place(state, index, fresh)._replace(restarts=state.restarts - 1)
        if place.checked:
            told = _place(state, index, place._replace(checked=0))
            if index not in self._of_shards:
                told = _logged(told, reported=end.reported | {index}) if end.phase == SEALED else told
            elif index in end.awaited and (place.checked == end.number or not self.rules.report_fence):
                awaited = end.awaited - {index}
                told = _logged(told, awaited=awaited, base=end.base if awaited else end.target)
            yield f"p{index} reports", told
        yield from self._emptying_steps(state, index)
        if (question := place.question) is None:
            return
        for other in sorted(question.unanswered):
            if (asked := state.places[other]).has:
                left = question.unanswered - {other} if self.rules.by_all else NONE
                told = _place(state, index, place._replace(question=question._replace(unanswered=left)))
                touch = question.view.epoch if self.rules.confirms_touch else 0
                yield f"p{other} confirms to p{index}", _place(told, other, self._touched(asked, touch))

    def _emptying_steps(self, state: State, index: int) -> Iterator[Event]:
        """The shard of an unnamed blob is moved to a place that nothing counts on, so here it just goes."""
        place = state.places[index]
        if index not in self.world.leaving or not place.has:
            return
        applied = len(state.history) - 1 if self.rules.barrier else place.applied
        view = state.history[applied]
        if self.rules.unplanned and index in view.base | view.target:
            return
        if view.form == COPIES and view.phase in (BEGUN, SEALED):
            return
        for asked in self._asked(view):
            after = place._replace(applied=applied, question=Question(view, asked, ignores_touch=True))
            yield f"p{index} begins to empty", _place(state, index, after)

    def _touched(self, place: Place, epoch: int) -> Place:
        if self.rules.unused and place.question is not None and place.question.ignores_touch:
            place = place._replace(question=None)
        return place._replace(has=True, touch=max(place.touch, epoch))

    def _decisions(self, place: Place, view: Registry, index: int) -> Iterator[tuple[str, Place]]:
        """Repairs and checks do not touch here: nothing may depend on that."""
        is_wanted = index in self._wanted(view)
        is_moving_in = index in view.awaited and view.form == SHARDS
        if (is_wanted or is_moving_in) and not place.has:
            yield "repairs", place._replace(has=True)
        if index in view.awaited and place.checked != view.number and (place.has or view.form != SHARDS):
            yield "checks", place._replace(checked=view.number)
        is_new_home = view.phase == SEALED and index in self.world.homes[-1] - view.reported
        if is_new_home and not place.checked and (place.has or view.form != COPIES):
            yield "checks", place._replace(checked=1)
        if not place.has:
            return
        gone = place._replace(has=False, touch=0, question=None)
        is_old = place.touch <= view.epoch - 2
        has_started = place.floor <= view.epoch - 2
        if view.form is None and is_old and has_started:
            yield "deletes", gone
        if view.form and not is_wanted and not (view.form == COPIES and view.phase in (BEGUN, SEALED)):
            for asked in self._asked(view):
                if place.question is None or place.question.view != view:
                    yield f"asks at {view.epoch}", place._replace(question=Question(view, asked))
        if (is_old or not self.rules.untouched) and has_started and self._counts(place.question, view):
            yield "drops", gone
        if place.question is not None and place.question.ignores_touch and self._counts(place.question, view):
            yield "empties", gone

    def _wanted(self, view: Registry) -> Places:
        homes = self.world.homes
        if view.form == COPIES:
            return homes[0] if view.phase == STABLE else homes[-1] if view.phase == RELEASED else homes[0] | homes[1]
        if view.form is None or not view.awaited:
            return view.base if view.form else NONE
        return (view.base if self.rules.wants_base else NONE) | (view.target if self.rules.wants_target else NONE)

    def _asked(self, view: Registry) -> list[Places]:
        if not self.rules.confirmed:
            return [NONE]
        return [view.base] if self.world.is_full and view.form == SHARDS else [self._wanted(view)]

    def _counts(self, question: Question | None, view: Registry) -> bool:
        if question is None or question.unanswered:
            return False
        rules, then = self.rules, question.view
        return (
            (not rules.same_epoch or then.epoch == view.epoch)
            and (not rules.same_form or then.form == view.form)
            and (not rules.same_plan or _plan(then) == _plan(view))
            and (not rules.same_layout or (then.phase, then.reported) == (view.phase, view.reported))
        )


def _plan(view: Registry) -> tuple[int, Places]:
    return view.number, view.base | view.target


def _logged(state: State, **changes: object) -> State:
    end = state.history[-1]._replace(**changes)
    return state if end == state.history[-1] else state._replace(history=(*state.history, end))


def _place(state: State, index: int, place: Place) -> State:
    return state._replace(places=(*state.places[:index], place, *state.places[index + 1 :]))


def explore(world: World, rules: Rules, states_max: int) -> Found:
    return search(Machine(world, rules), states_max)
