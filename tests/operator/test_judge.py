"""The judge finds each kind of loss, excuses what the manual allows, and shares no code with the product."""

import re
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.harness.software import ROOT
from tests.operator.history import FEATURES_AT_RISK, FURTHER_HAZARDS, FURTHER_SEED_MIN, plan_of
from tests.operator.judge import DAY, GARBLED, PERIODS, Holdings, Judge, Keys, Promise, Series, Value, body_of, value_of

KEY = "data/key"


@dataclass
class Court:
    time: float = 0.0
    breaches: list[Promise] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.judge = Judge(lambda: self.time, lambda promise, _: self.breaches.append(promise))

    def write(self, is_acknowledged: bool = True) -> int:
        self.judge.wrote(KEY, number := self.judge.next_number(), is_acknowledged)
        return number

    def see(self, value: Value) -> list[Promise]:
        self.judge.compare(Promise.ACKNOWLEDGED, "here", self.judge.holdings.objects, {KEY: value})
        return self.breaches


def test_the_model_loads_no_module_of_the_product() -> None:
    script = "import sys, tests.operator.__main__; print(*(name for name in sys.modules if name.startswith('mys3d')))"
    assert subprocess.check_output([sys.executable, "-c", script], cwd=ROOT, text=True).split() == []


def test_no_function_of_the_model_imports_the_product_later() -> None:
    paths = [path for path in Path(__file__).parent.rglob("*.py") if not path.name.startswith("test_")]
    foreign = re.compile(r"^\s*(?:from|import) (?:mys3d|importlib|tests\.(?!operator|harness))", re.MULTILINE)
    assert paths
    assert [path.name for path in paths if foreign.search(path.read_text())] == []


def test_a_body_names_its_write_unless_a_byte_differs() -> None:
    assert value_of(body_of(17)) == 17
    assert value_of(body_of(17)[:-1]) == value_of(b"") == GARBLED


def test_a_lost_write_is_reported_once() -> None:
    court = Court()
    first, second = court.write(), court.write()
    assert court.see(second) == []
    assert court.see(first) == [Promise.ACKNOWLEDGED]
    assert court.see(first) == [Promise.ACKNOWLEDGED]


def test_a_refused_write_may_or_may_not_have_happened() -> None:
    court = Court()
    first, refused = court.write(), court.write(is_acknowledged=False)
    assert court.see(first) == court.see(refused) == []
    assert court.see(None) == [Promise.ACKNOWLEDGED]


def test_a_copy_of_an_unknown_moment_owes_one_of_the_recent_values() -> None:
    court, values = Court(), []
    for court.time in (10, 20, 30):
        values.append(court.write())
    assert court.judge.since(25).objects == {KEY: set(values[1:])}


@pytest.mark.parametrize(("backed_up_after", "may_lack"), [(5, True), (15, False)])
def test_only_a_backup_that_may_be_older_than_a_job_may_lack_it(backed_up_after: float, may_lack: bool) -> None:
    court = Court(time=10)
    court.judge.set_up("replication")
    court.judge.go_back_to(court.judge.since(backed_up_after))
    assert court.judge.may_lack("replication") is may_lack


def test_after_a_restore_later_objects_have_to_be_gone() -> None:
    court = Court()
    later = court.write()
    court.judge.go_back_to(Holdings())
    assert court.see(None) == []
    assert court.see(later) == [Promise.ACKNOWLEDGED]


@pytest.mark.parametrize(
    ("keep", "due_count", "undue_count", "may_go"),
    [(1, 1, 0, True), (2, 1, 0, False), (2, 1, 1, True), (1, 0, 5, False), (None, 9, 0, False)],
)
def test_a_kept_member_gives_way_only_to_runs_that_were_due(
    keep: int | None, due_count: int, undue_count: int, may_go: bool
) -> None:
    court, series = Court(), Series(keep, runs_count=1)
    series.add("first", Holdings(), is_promised=True)
    series.runs_count += due_count
    for number in range(undue_count):
        series.add(f"under a wrong clock {number}", Holdings(), is_promised=False)
    court.judge.see_series("backup", series, [])
    assert court.breaches == ([] if may_go else [Promise.KEPT])


@pytest.mark.parametrize(("days", "breaches"), [(1, [Promise.LOCKED]), (3, [])])
def test_a_member_that_later_runs_have_replaced_stays_for_its_lock(days: int, breaches: list[Promise]) -> None:
    court, series = Court(time=days * DAY), Series(1, runs_count=1, lock_seconds=2 * DAY)
    series.add("first", Holdings(), is_promised=True, taken_at=0)
    series.runs_count += 1
    court.judge.see_series("snapshot", series, [])
    assert court.breaches == breaches


@pytest.mark.parametrize(
    ("line", "works"), [("3 secret keys.K", True), ("3 secret keys.L", False), ("3 disable keys.K", False)]
)
def test_a_former_secret_works_again_only_with_its_acknowledgement(line: str, works: bool) -> None:
    keys = Keys()
    for secret, lines in (("first", []), ("second", []), ("first", [line])):
        keys.follow({"K": secret}, {}, lines)
    assert keys.working == ({("K", "first")} if works else set())
    assert keys.revoked == {("K", "first"), ("K", "second")} - keys.working


def test_a_secret_that_was_rotated_by_hand_stays_until_the_file_has_a_new_one() -> None:
    keys = Keys()
    keys.follow({"K": "given"}, {}, [])
    keys.secrets["K"] = "rotated"
    keys.follow({"K": "given"}, {}, [])
    assert (keys.working, keys.revoked) == ({("K", "rotated")}, {("K", "given")})
    keys.follow({"K": "new"}, {}, [])
    assert keys.working == {("K", "new")}


def test_a_week_begins_on_monday() -> None:
    monday = 4 * DAY  # 5 January 1970
    assert PERIODS["weekly"](monday - 1) != PERIODS["weekly"](monday) == PERIODS["weekly"](monday + 7 * DAY - 1)


def test_a_replica_gives_way_only_to_a_later_act_of_a_client() -> None:
    court = Court()
    court.judge.wrote(KEY, None, is_acknowledged=True)
    first, second = court.write(), court.write()
    for value in (first, second, second):
        court.judge.see_replica(KEY, value)
    assert court.breaches == []
    for value in (first, None, court.judge.next_number()):  # older, deleted by an older request, and a stranger's
        court.judge.see_replica(KEY, value)
    assert court.breaches == [Promise.OUTSIDE] * 3
    court.judge.wrote(KEY, None, is_acknowledged=True)
    court.judge.see_replica(KEY, None)
    assert len(court.breaches) == 3


def test_a_few_seeds_cover_every_topic_and_size() -> None:
    plans = [plan_of(seed) for seed in range(1, 41)]
    topics = {*FEATURES_AT_RISK, *(each for features in FEATURES_AT_RISK.values() for each in features)}
    assert topics <= {topic for plan in plans for topic in plan.topics}
    assert {plan.machines_count for plan in plans} == {1, 2, 3}


def test_the_further_hazards_spare_the_seeds_that_the_manual_names() -> None:
    low, high = range(FURTHER_SEED_MIN), range(FURTHER_SEED_MIN, FURTHER_SEED_MIN + 20)
    assert not {topic for seed in low for topic in plan_of(seed).topics} & set(FURTHER_HAZARDS)
    assert {topic for seed in high for topic in plan_of(seed).topics} >= set(FURTHER_HAZARDS)
