"""Founding and joining: against a release in memory, and the scripts for the pods in a real shell."""

import contextlib
import json
import random
import subprocess

import pytest

from mys3d.cli.kubernetes import joining
from mys3d.cli.kubernetes.joining import Joining, status_at
from mys3d.cli.kubernetes.pod_exec import Finished
from mys3d.cli.kubernetes.rollout import Pod, StatefulSet
from mys3d.errors import Unavailable
from mys3d.health.troubles import Trouble
from tests.cli.kubernetes.namespace import Namespace, Running, Volumes


@pytest.fixture
def release():
    namespace = Namespace()
    assert namespace.settle() == ""
    assert namespace.ready() == [0, 1, 2]
    return namespace


def test_pods_join_when_the_release_grows_and_a_deleted_marker_is_made_again(release):
    release.delete_marker()
    release.scale(5)
    assert release.settle() == ""
    assert (list(release.members.values()), release.marker) == ([{0, 1, 2, 3, 4}], "")


def test_a_pending_pod_delays_the_founding_and_the_others_say_so():
    namespace = Namespace()
    for number in (0, 0, 1, 1, 2):
        namespace.advance(number)
    state = namespace.controller().reconcile(namespace.stateful_set())
    assert "have not said that they are empty: store-2" in state
    assert (namespace.pods[0].files, namespace.marker) == ({"reason": state}, None)


def test_a_founder_that_is_not_ready_yet_is_no_reason_for_alarm():
    namespace = Namespace()
    for _ in range(3):
        for number in range(3):
            namespace.advance(number)
        state = namespace.controller().reconcile(namespace.stateful_set())
    assert "these pods are starting: store-0." in state


@pytest.mark.parametrize(("is_volume_kept", "ready"), [(True, [0, 1, 2]), (False, [])])
def test_after_a_crash_only_the_volume_in_the_marker_founds(is_volume_kept, ready):
    namespace = Namespace()
    for number in (0, 1, 2) * 2:
        namespace.advance(number)
    assert namespace.controller().reconcile(namespace.stateful_set()) == "store-0 founds the cluster"
    del namespace.pods[0]
    namespace.lose(0, data=not is_volume_kept)
    namespace.settle()
    assert namespace.ready() == ready


def test_a_new_store_needs_the_loss_of_all_volumes_and_of_the_marker(release):
    for number in range(3):
        release.lose(number, state=number != 2)
    release.delete_marker()
    assert "the volumes of these pods had one: store-2" in release.settle()
    release.lose(2)
    assert "run `kubectl -n apps delete configmap store-cluster`" in release.settle()
    release.delete_marker()
    assert (release.settle(), len(release.members)) == ("", 2)


def test_claims_without_a_pod_prevent_a_new_store(release):
    release.scale(1)
    release.lose(0)
    release.delete_marker()
    assert "data-store-1, data-store-2, state-store-1, state-store-2. Raise `nodes`" in release.settle()


@pytest.mark.parametrize(
    ("mishaps", "reason", "replaced"),
    [
        (["lose"], "To replace that member", "id1"),
        (["remove"], "To let it rejoin", ""),
        (["remove", "lose_data"], "as a new node", ""),
    ],
)
def test_a_former_member_needs_an_approval_each_time(release, mishaps, reason, replaced):
    acts = {"lose": release.lose, "remove": release.remove, "lose_data": lambda n: release.lose(n, state=False)}
    release.approve(1)  # in advance, which does not count
    release.settle()
    for _ in range(2):
        for mishap in mishaps:
            acts[mishap](1)
        state = release.settle()
        assert reason in state
        assert state.endswith("`kubectl -n apps annotate pod store-1 mys3d/admit=true`")
        assert release.pods[1].files == {"reason": state}
        release.approve(1)
        assert (release.settle(), release.pods[1].files["replace"]) == ("", replaced)


def test_the_old_volume_of_a_replaced_member_rejoins_in_place_of_its_successor(release):
    release.volumes[1].is_removed = True
    state = release.settle()
    assert "has the volume of a removed node, and not that of the member store-1" in state
    release.approve(1)
    assert (release.settle(), release.pods[1].files["replace"]) == ("", "id1")


def test_a_volume_with_another_store_neither_founds_nor_joins(release):
    new = Namespace(volumes={1: Volumes(is_foreign=True)})
    assert "store-1 holds MinIO's files, or a node in a subdirectory" in new.settle()
    assert (new.members, new.marker) == ({}, None)
    release.scale(4)
    release.volumes[3] = Volumes(is_foreign=True)
    release.settle()
    release.approve(3)
    assert "store-3 holds MinIO's files" in release.settle()
    assert release.ready() == [0, 1, 2]


def test_no_pod_joins_through_a_node_that_does_not_know_the_other_running_pods(release):
    release.volumes[0].cluster, release.members[99] = 99, {0}  # a snapshot from before the others joined
    release.lose(2)
    release.pods[2] = Running("new", "waiting")
    controller = release.controller()
    states = [controller.reconcile(release.stateful_set()) for _ in release.ready()]
    assert "token" not in release.pods[2].files
    assert any("store-0 does not list these running pods as members: store-1." in state for state in states)


def test_a_pod_that_keeps_waiting_is_not_entered_at_each_pass(release):
    release.lose(1)
    release.settle()
    controller = release.controller(clock=lambda: 0.0)
    state = controller.reconcile(release.stateful_set())
    release.commands.clear()
    assert (controller.reconcile(release.stateful_set()), release.commands) == (state, [])


def test_random_orders_with_stalling_controllers_never_give_a_second_cluster():
    """The assertions are in `Namespace`. Anything may happen between two requests of a controller."""
    counts = [len(run_order(random.Random(seed)).members) for seed in range(400)]
    assert {1, 2, 3} <= set(counts), "the orders reach new installations too"


def run_order(dice):
    namespace, depth = Namespace(), 0

    def control():
        nonlocal depth
        depth += 1
        namespace.controller().reconcile(namespace.stateful_set())
        depth -= 1

    def lose_all():
        for number in list(namespace.volumes):
            namespace.lose(number)

    def act():
        number = dice.randrange(4)
        weights = {
            lambda: [namespace.advance(n) for n in range(namespace.replicas) if dice.random() < 0.8]: 20,
            control: 10 * (depth < 2),
            lambda: namespace.pods.pop(number, None): 1,
            lambda: namespace.lose(number, data=dice.random() < 0.8, state=dice.random() < 0.8): 1,
            lose_all: 1,
            namespace.delete_marker: 2,
            lambda: namespace.remove(number): 0.5,
            lambda: namespace.approve(number): 1,
            lambda: namespace.scale(dice.choice((0, 1, 1, 2, 3, 3, 4, 4))): 1,
        }
        dice.choices(list(weights), list(weights.values()))[0]()

    def meanwhile():
        if dice.random() < 0.02:
            raise Unavailable("no answer")
        for _ in range(dice.choices((0, 1, 25), (90, 7, 3 * (depth < 2)))[0]):
            act()

    namespace.meanwhile = meanwhile
    for _ in range(80):
        act()
    return namespace


@pytest.fixture
def shell(tmp_path):
    """Runs a script of the controller with its three directories in `tmp_path`."""
    for name in ("data/lost+found", "state", "tokens"):
        (tmp_path / name).mkdir(parents=True)

    def run(script, *arguments, text=""):
        for name in ("data", "state", "tokens"):
            script = script.replace(f"/{name}", f"./{name}")
        words = ["sh", "-euc", script, "sh", *arguments]
        return subprocess.run(words, input=text, cwd=tmp_path, capture_output=True, text=True, check=False)

    return run


@pytest.mark.parametrize(
    ("files", "contents"),
    [
        (["data/tls/ca.pem", "state/a.start"], "empty"),
        (["state/a.json"], "used"),
        (["data/blobs/1.volume"], "used"),
        (["data/registry/GENERATION"], "used"),
        (["data/journal/0a.log"], "used"),
        (["data/.mys3d/identity"], "foreign"),
        (["data/.minio.sys/format.json"], "foreign"),
        (["data/node/identity", "state/a.json"], "foreign"),
        (["data/mirror/identity", "data/journal/0a.log"], "used"),
        (["data/identity", "data/removed"], "removed"),
        (["data/identity"], "starting"),
        (["tokens/token"], "starting"),
    ],
)
def test_a_pod_says_what_its_volumes_hold(tmp_path, shell, files, contents):
    for name in files:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("x")
    assert shell(joining.ASK).stdout.split()[0] == contents


def test_a_pod_takes_a_token_once_and_only_for_the_volume_that_it_has_described(tmp_path, shell):
    old = shell(joining.ASK).stdout.strip()
    (tmp_path / "data" / "volume-id").unlink()
    assert "have changed" in shell(joining.GIVE, old, "token", "member", text="secret").stderr
    assert not list((tmp_path / "tokens").iterdir())
    new = shell(joining.ASK).stdout.strip()
    assert [shell(joining.GIVE, new, "token", "member", text=text).returncode for text in ("one", "two")] == [0, 1]
    assert {path.name: path.read_text() for path in (tmp_path / "tokens").iterdir()} == {
        "token": "one",
        "replace": "member\n",
    }


def test_a_reason_stays_text(tmp_path, shell):
    shell(joining.TELL, "run `touch x` $(touch y) \\n")
    assert (tmp_path / "tokens" / "reason").read_text() == "run `touch x` $(touch y) \\n\n"


@pytest.mark.parametrize("trouble", [Trouble.FEW_TAKERS, Trouble.NO_MAJORITY])
def test_a_cluster_that_accepts_no_writes_tells_its_members_only_with_a_majority(trouble):
    printed = json.dumps({"writable": False, "nodes": [], "troubles": [str(trouble)]})
    with contextlib.nullcontext() if trouble is Trouble.FEW_TAKERS else pytest.raises(Unavailable, match="no writes"):
        assert status_at(lambda *_: Finished(8, printed), Pod("store-0", "")).nodes == ()


def test_a_config_map_of_someone_else_is_not_taken_for_the_marker():
    joining = Joining(lambda *_: {"data": {"setting": "of the parent"}}, None, "apps", "store")
    waiting = StatefulSet("store", 1, "first", 0, {0: Pod("store-0", "first", is_waiting=True)})
    assert "store-cluster belongs to something else" in joining.reconcile(waiting)
