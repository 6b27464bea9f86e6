"""Upgrades in every order, under full load, with nodes that come and go meanwhile. Run by `make upgrades`."""

from collections.abc import Callable
from dataclasses import replace
from email.header import decode_header, make_header
from pathlib import Path
from random import Random
from typing import Any

import pytest

from tests.campaigns.checks import Verdict, judge, sweep
from tests.campaigns.cluster import KEYS, SHORT_LOG
from tests.campaigns.workload import Plan, Workload
from tests.harness.software import FIRST, RELEASES, TODAY, Software
from tests.harness.waiting import eventually
from tests.released import setups
from tests.released.answers import answers, lost
from tests.released.contents import fill
from tests.released.features import fill_features
from tests.released.promises import promises_of
from tests.released.rolling import Rolling, at

pytestmark = pytest.mark.campaign
Form = Callable[..., Rolling]
FULL_RATE = 500  # requests a second, about what two cores serve


@pytest.fixture
def plan(seed: int, scale: float) -> Plan:
    """SCALE lightens the load instead of leaving out steps: 0.1 sends about 50 requests a second."""
    full = Plan(seed)
    return replace(full, pause_seconds=full.pause_seconds + full.clients / FULL_RATE * max(0.0, 1 / scale - 1))


def conclude(cluster: Rolling, workload: Workload, name: str) -> None:
    verdict = Verdict(name, workload.plan.seed)
    judge(verdict, workload, sweep(cluster, workload.keys), rate_min=0)
    verdict.figures["snapshots installed"] = str(cluster.count_logged("snapshot installed"))
    verdict.problems += cluster.crashes + cluster.complaints()
    verdict.conclude()


@pytest.mark.parametrize("way", ["stopped", "killed"])
@pytest.mark.parametrize("order", ["the leader first", "the leader last"])
def test_nodes_join_and_leave_between_the_steps(form: Form, order: str, way: str, plan: Plan) -> None:
    cluster = form(**(SHORT_LOG if way == "killed" else {}))
    leader = cluster.leader()
    names = sorted(cluster.names, key=lambda name: (name == leader) == (order == "the leader last"))
    with Workload(cluster, plan) as workload:
        for name in names:
            cluster.upgrade(name, is_killed=way == "killed")
            workload.also.append(sweep(cluster, workload.keys[-500:]))
            come_and_go(cluster, cluster.release, name)
            come_and_go(cluster, TODAY, names[-1])
        cluster.wait_until_upgraded()
        cluster.join(TODAY, cluster.say(TODAY, name, "token").strip())
    conclude(cluster, workload, f"upgrade, {order}, {way}")


def come_and_go(cluster: Rolling, software: Software, door: str) -> None:
    """A node of either age joins and is removed again, by command lines of either age."""
    if not cluster.old and software is cluster.release:
        return
    joined = cluster.join(software, cluster.say(software, door, "token").strip())
    others = [name for name in cluster.names if name != joined]
    cluster.leave(joined, TODAY if software is cluster.release else cluster.release, Random(joined).choice(others))


@pytest.mark.parametrize("age", ["old", "new"])
@pytest.mark.parametrize("log", ["a long log", "a short log"])
def test_a_node_that_was_away_comes_back_with_software_of_either_age(
    form: Form, log: str, age: str, plan: Plan
) -> None:
    cluster = form(**(SHORT_LOG if log == "a short log" else {}))
    away, *others = sorted(cluster.names, key=lambda name: name == cluster.leader())
    with Workload(cluster, plan) as workload:
        cluster.end(away)
        for name in others:
            cluster.end(name)
            cluster.start(name, TODAY)
            cluster.wait_for(lambda: bool((cluster.status() or {}).get("writable")), 60, "writes go on")
        enough = workload.acknowledged_count + 500
        cluster.wait_for(lambda: workload.acknowledged_count > enough, 120, "500 writes")
        cluster.start(away, TODAY if age == "new" else cluster.release)
        cluster.heal()
        if age == "old":
            assert f"Still to be upgraded: {away}" in cluster.say(TODAY, others[0], "status")
            cluster.upgrade(away)
        cluster.wait_until_upgraded()
    conclude(cluster, workload, f"away during the upgrade, back with {age} software, {log}")


@pytest.mark.parametrize("release", [FIRST], indirect=True, ids=str)
def test_an_old_node_that_a_move_of_data_waits_for_is_replaced(form: Form, plan: Plan) -> None:
    """The first release cannot replace a change of the layout, and this node is never upgraded."""
    cluster = form()
    with Workload(cluster, plan) as workload:
        cluster.upgrade("n1")
        cluster.upgrade("n2")
        cluster.kill("n3")
        cluster.drop("n3")
        cluster.add(place := cluster.spare.pop(0))
        cluster.launch(place.name, cluster.token())
        cluster.wait_for(
            lambda: "waits for n3\n" in cluster.run(TODAY, "n1", "status").stdout, 60, "only n3 is awaited"
        )
        cluster.say(TODAY, "n1", "replace", "n3", "--yes")
        cluster.heal(300)  # the leader waits for almost two minutes after the removal
        cluster.wait_until_upgraded()
    conclude(cluster, workload, "an old node is replaced while data moves")


def test_what_one_age_stores_the_other_one_answers(form: Form) -> None:
    """Everything of every kind, through a node of either age, read through each; and again when all are upgraded."""
    cluster = form()
    cluster.upgrade("n2")
    root_key = {"access_key": KEYS.access_key, "secret_key": KEYS.secret_key}
    keys = fill(at(cluster, "n2"), root_key)
    has_features = cluster.release.release != FIRST
    keys = fill_features(at(cluster, "n2"), keys) if has_features else keys

    def ask(name: str) -> Any:
        return comparable(answers(at(cluster, name), keys, has_features))

    expected = ask("n1")
    for name in cluster.names:
        assert list(lost(expected, ask(name))) == [], f"{name} answers otherwise"
    for name in ("n1", "n3"):
        cluster.upgrade(name)
    cluster.wait_until_upgraded()
    for name in cluster.names:
        assert list(lost(expected, ask(name))) == [], f"{name} answers otherwise"
    for promise in promises_of(cluster.release.release) if has_features else ():
        promise(at(cluster, "n1"), keys)
    assert cluster.crashes + cluster.complaints() == []


@pytest.mark.parametrize("release", RELEASES[2:], indirect=True, ids=str)
def test_erasure_coding_is_switched_on_while_versions_are_mixed(form: Form) -> None:
    cluster, root_key = form(), {"access_key": KEYS.access_key, "secret_key": KEYS.secret_key}
    cluster.upgrade("n2")
    cluster.join(TODAY, cluster.say(TODAY, "n2", "token").strip())
    setups.fill_history(at(cluster, "n1"), root_key)
    cluster.say(TODAY, "n2", "settings", "erasure_coding_after_ms=0")
    cluster.say(TODAY, "n2", "survive", "1", "--erasure-coding", "--yes")
    eventually(lambda: setups.is_coded(at(cluster, "n2")), 180, "the objects are coded", 1)
    for upgraded in cluster.old:
        for name in cluster.names:
            setups.check_history(at(cluster, name), root_key)
        cluster.upgrade(upgraded)
    cluster.wait_until_upgraded()
    setups.check_history(at(cluster, "n1"), root_key)
    assert cluster.crashes + cluster.complaints() == []


@pytest.mark.parametrize("release", RELEASES[2:], indirect=True, ids=str)
def test_two_machines_and_a_witness_are_upgraded_node_by_node(release: Software, tmp_path: Path) -> None:
    with setups.witnessed_cluster(release, tmp_path) as nodes:
        for node in nodes:
            node.stop()
            setups.check_history(next(each for each in nodes if each is not node), setups.ROOT_KEY)
            node.start(software=TODAY)
            node.wait_until_ready()
            setups.wait_until_healthy(node, 3)
            node.client(**setups.ROOT_KEY).put_object(Bucket=setups.PLAIN, Key="added", Body=setups.NOW["added"])
        eventually(lambda: nodes[0].status()["to_upgrade"] == [], 60, "all are upgraded")
        assert "no damage was found" in nodes[0].say("doctor")


def comparable(answer: Any, is_metadata: bool = False) -> Any:
    """Metadata as its text: 0.1 and 0.2 send text beyond ASCII in the B form of RFC 2047, later ones in the Q form."""
    if isinstance(answer, dict):
        return {name: comparable(each, is_metadata or name == "Metadata") for name, each in answer.items()}
    if isinstance(answer, list):
        return [comparable(each) for each in answer]
    return str(make_header(decode_header(answer))) if is_metadata else answer
