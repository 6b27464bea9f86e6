"""Each command that the product suggests, followed in the state that prints it, on real processes
(`make suggestions`)."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from mys3d.cli.failure import Exit
from tests.harness.software import SECOND, TODAY, Missing, Software, released
from tests.harness.waiting import eventually
from tests.system.machines import BUCKET, Machine, Site, done, suggested, typed

pytestmark = pytest.mark.campaign


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    made = Site(tmp_path)
    yield made
    made.end()


@pytest.fixture
def second_release(tmp_path: Path) -> Software:
    try:
        return released(SECOND, tmp_path / "0.2")
    except Missing as error:
        pytest.skip(str(error))


def lost_keys(machine: Machine) -> set[str]:
    """Those of the objects without a good copy, once every node has looked."""
    report = lambda: json.loads(machine.ask("lost", "--json").stdout or "{}")  # noqa: E731
    found = eventually(lambda: (each := report()).get("is_complete") and each, 60, "all copies are checked", 0.3)
    return {each["key"] for each in found["objects"]}


def replace_as_told(told: str, machine: Machine, member: Machine) -> None:
    """The token on a member, the join on the machine."""
    words = suggested(told, "token --replace")
    token = done(*words, *([] if "--data" in words else ["--data", member.data]))
    machine.serve(*suggested(told, "join - --replace"), given=token)


def test_a_reinstalled_machine_of_three_gets_its_name_back_from_every_refusal_on_its_way(site: Site) -> None:
    n1, n2, n3 = site.form(3)
    assert "n3 answers" in n1.refusal("token", "--replace", "n3")
    assert "no member is called n7" in n1.refusal("token", "--replace", "n7")
    key = (n1.data / "cluster.key").read_bytes()
    n3.reinstall()
    n1.wait_until_missed("n3")
    token = n1.token()
    assert "no member is called n7" in n3.refused("join", "-", "--replace", "n7", given=token)
    assert "n2 answers" in n3.refused("join", "-", "--replace", "n2", given=token)
    refusals = [
        n1.refusal("status"),
        n1.refusal("remove", "n3"),
        n1.refusal("replace", "n3", "--yes"),
        n1.refusal("drain", "n3", "--yes"),
        n1.refusal("drain", "n2", "--yes"),
        n1.refusal("replace", "n2", "--yes"),
        n3.refused("join", "-", "--name", "n3", given=token),
        n3.refused("join", "-", "--replace", "n3", given=token),
    ]
    for told in refusals:
        assert suggested(told, "token")[:3] == ["token", "--replace", "n3"]
        assert suggested(told, "join")[:4] == ["join", "-", "--replace", "n3"]
    replace_as_told(refusals[0], n3, n1)
    n1.wait_until_whole("n1", "n2", "n3")
    assert {node["name"]: node["zone"] for node in n1.status()["nodes"]}["n3"] == "zone-n3"
    assert (n1.data / "cluster.key").read_bytes() == (n3.data / "cluster.key").read_bytes() != key
    n3.stop()
    n3.serve("start")
    n1.wait_until_whole("n1", "n2", "n3")
    n2.kill()
    site.verify(n3)


def test_without_a_majority_all_advice_is_recover_and_the_survivor_comes_back(site: Site) -> None:
    n1, n2 = site.form(2)
    token = n1.token()
    n2.reinstall()
    n1.wait_until_missed("n2")
    refusals = [
        n1.refusal("status"),
        n1.refusal("remove", "n2"),
        n1.refusal("remove", "n2", "--force", "--force"),
        n1.refusal("replace", "n2", "--yes"),
        n1.refusal("token"),
        n1.refusal("token", "--replace", "n2"),
        n1.refusal("lost"),
    ]
    assert {tuple(suggested(told, "recover")) for told in refusals} == {("recover", "--data", str(n1.data))}
    for words in (["--replace", "n2"], ["--name", "n2"]):
        assert suggested(n2.refused("join", "-", *words, given=token), "recover")
    assert typed(*suggested(refusals[0], "recover"), "--yes").exit_code == Exit.REFUSED, "it has to be stopped first"
    n1.stop()
    n1.serve(*suggested(done(*suggested(refusals[0], "recover"), "--yes"), "start"))
    n2.serve("join", "-", "--name", "n2", given=n1.token())
    n1.wait_until_whole("n1", "n2")
    site.verify(n2)


@pytest.mark.parametrize("has_newest_journal", [True, False])
def test_a_cluster_that_lost_most_journals_is_recovered(site: Site, has_newest_journal: bool) -> None:
    n1, n2, n3 = site.form(3)

    def wait_for(template: str) -> None:
        n3.wait_until(lambda status: template in [each["template"] for each in status["problems"]], template)

    n3.stop()
    site.fill(n1, 3)
    n2.stop()
    n1.stop()
    for node in (n2, n3 if has_newest_journal else n1):
        shutil.rmtree(node.data / "journal")
    n3.launch("start")
    n1.launch("start")
    wait_for("no-majority-elsewhere" if has_newest_journal else "no-majority-undecided")
    n2.launch("start")
    wait_for("journals-lost" if has_newest_journal else "journals-lost-undecided")
    words = [str(n1.data) if word == "DIR" else word for word in suggested(n3.refusal("status"), "recover")]
    site.end()
    n1.serve(*suggested(done(*words, "--yes"), "start"))
    site.verify(n1)


def test_of_two_survivors_the_one_that_status_names_is_recovered(site: Site) -> None:
    n1, n2, *others = site.form(5)
    n2.stop()
    site.fill(n1, 3)
    site.end()
    n2.launch("start")
    n1.launch("start")
    n2.wait_until(lambda status: sum(node["reachable"] for node in status["nodes"]) == 2, "they see each other")
    told = n2.refusal("status")
    assert "`mys3d recover --data DIR` on n1" in told
    site.end()
    words = [str(n1.data) if word == "DIR" else word for word in suggested(told, "recover")]
    recovered = done(*words, "--yes")
    n1.serve(*suggested(recovered, "start"))
    for each in (n2, *others[:2]):
        each.serve(*suggested(recovered, "join"), given=done(*suggested(recovered, "token")))
    n1.wait_until_whole("n1", "n2", "n3", "n4")
    site.verify(n2)


def test_a_member_that_died_with_the_release_before_is_replaced(site: Site, second_release: Software) -> None:
    n1, n2, n3 = site.form(3, software=second_release)
    n3.reinstall()
    for each in (n1, n2, n3):
        each.stop()
        each.software = TODAY
    n1.launch("start")
    n2.serve("start")
    n1.wait_until_logged("serves S3 at")
    key = (n1.data / "cluster.key").read_bytes()
    replace_as_told(n1.refusal("remove", "n3"), n3, n1)
    n1.wait_until_whole("n1", "n2", "n3")
    eventually(lambda: (n1.data / "cluster.key").read_bytes() != key, 60, "the keys are rotated")
    site.verify(n3)


def test_of_four_nodes_a_dead_one_is_replaced_and_a_living_one_is_drained_and_removed(site: Site) -> None:
    n1, n2, n3, n4 = site.form(4)
    n4.kill()
    n1.wait_until_missed("n4")
    assert suggested(n1.refusal("drain", "n4", "--yes"), "replace")[:2] == ["replace", "n4"]
    begun = done(*suggested(n1.refusal("drain", "n3", "--yes"), "replace"), "--yes")
    n1.wait_until_whole("n1", "n2", "n3")
    assert "n4" not in done(*suggested(begun, "status")).replace(str(site.folder), "")
    assert suggested(n1.refusal("replace", "n3", "--yes"), "drain")[:2] == ["drain", "n3"]
    done(*suggested(n1.refusal("remove", "n3"), "drain"), "--yes")
    n1.wait_until(lambda status: "drained" in [node["state"] for node in status["nodes"]], "n3 holds nothing")
    told = n1.refusal("remove", "n3")
    n3.stop()
    n1.wait_until_missed("n3")
    removed = done(*suggested(told, "remove"))
    n1.wait_until_whole("n1", "n2")
    site.verify(n2)

    told = n4.refused("start")
    n4.serve(*suggested(told, "join - --rejoin"), given=n1.token())
    n1.wait_until_whole("n1", "n2", "n4")
    paused = done("maintenance", "on", "n4", "--yes", "--data", n1.data)
    done(*suggested(paused, "safe-to-stop"))
    done(*suggested(paused, "maintenance off"), "--yes")
    n4.kill()
    n1.wait_until_missed("n4")
    done(*suggested(n1.refusal("remove", "n4"), "remove"))
    n1.wait_until_whole("n1", "n2")
    site.verify(n2)
    done(*suggested(removed, "key rotate"))


def test_after_recover_former_members_bring_back_what_the_survivor_lacks(site: Site) -> None:
    n1, n2, n3, n4, n5 = site.form(5, objects_count=60)
    n1.kill()
    n2.wait_until_missed("n1")
    n2.client().put_object(Bucket=BUCKET, Key="unknown to the survivor", Body=b"x" * 20_000)
    site.end()
    recovered = done("recover", "--yes", "--data", n1.data)
    n1.serve(*suggested(recovered, "start"))
    lost = eventually(lambda: lost_keys(n1), 60, "the survivor misses blobs")
    told = n1.refusal("lost")
    assert "may still hold them: n2, n3, n4, n5" in told and "lost for good" not in told
    assert suggested(told, "join") == suggested(recovered, "join") == ["join", "-", "--rejoin"]
    with pytest.raises(ClientError, match="InvalidObjectState"):
        n1.client().get_object(Bucket=BUCKET, Key=min(lost))

    n2.launch("start")
    assert suggested(n2.wait_until_logged("no other member answers"), "join") == ["join", "-", "--rejoin"]
    n2.stop()
    assert suggested(n2.refusal("recover", "--yes"), "join") == ["join", "-", "--rejoin"]
    n2.serve(*suggested(n2.refused("join", "-", given=n1.token()), "join"), given=n1.token())
    n1.wait_until(lambda status: status["copies"]["target"] == 2, "the layout does not wait for the others")
    eventually(lambda: lost_keys(n1) < lost, 60, "n2 has brought some back")
    for each in (n3, n4, n5):
        each.serve(*suggested(told, "join"), given=done(*suggested(told, "token")))
    site.verify(n5)
    n1.wait_until_whole("n1", "n2", "n3", "n4", "n5")
    assert "every object has a good copy" in done("lost", "--data", n1.data)
    assert {each["Key"] for each in n2.client().list_objects_v2(Bucket=BUCKET)["Contents"]} == set(site.bodies)
    held = lambda status: sum(node["disk"]["blobs_count"] for node in status["nodes"])  # noqa: E731
    n1.wait_until(lambda status: held(status) == 3 * len(site.bodies), "three copies of each blob, and nothing else")
    n4.kill()
    n5.kill()
    site.verify(n1)


def test_former_members_rejoin_a_cluster_that_the_release_before_recovered(
    site: Site, second_release: Software
) -> None:
    n1, n2, _, _ = site.form(4, software=second_release)
    site.end()
    second_release.say("recover", "--yes", data=n1.data)
    n1.serve("start")
    eventually(lambda: lost_keys(n1), 60, "the survivor misses blobs")
    n2.software = TODAY
    n2.serve("join", "-", "--rejoin", given=n1.token())
    site.verify(n1)
    n1.wait_until_whole("n1", "n2")


def test_a_rejoin_that_is_refused_changes_nothing_and_a_member_without_its_keys_replaces_itself(site: Site) -> None:
    n1, _, n3 = site.form(3)
    stranger, empty = site.machine(), site.machine()
    stranger.serve("start")
    n3.stop()
    n1.wait_until_missed("n3")

    def files() -> dict[Path, object]:
        """rocksdict writes its options again whenever a store is opened, even for reading."""
        found = [path for path in n3.data.rglob("*") if path.is_file()]
        return {
            path: path.read_bytes() if path.name == "rocksdict-config.json" else path.stat().st_mtime_ns
            for path in found
        }

    before, token = files(), stranger.token()
    assert "belongs to cluster" in n3.refused("join", "-", "--rejoin", given=token)
    told = n3.refused("join", "-", "--rejoin", given=n1.token())
    assert files() == before
    n3.serve(*suggested(told, "start"))
    n1.wait_until_whole("n1", "n2", "n3")
    empty.serve(*suggested(empty.refused("join", "-", "--rejoin", given=token), "join"), given=token)

    n3.kill()
    n1.wait_until_missed("n3")
    (n3.data / "cluster.key").unlink()
    told = n3.refused("start").replace("NAME", "n3")
    token = done(*suggested(told, "token"), "--data", n1.data)
    n3.serve(*suggested(told, "join"), given=token)
    n1.wait_until_whole("n1", "n2", "n3")

    n3.kill()
    n1.wait_until_missed("n3")
    shutil.rmtree(n3.data)
    replace_as_told(n3.refused("start"), n3, n1)
    n1.wait_until_whole("n1", "n2", "n3")
    site.verify(n3)


def test_objects_that_only_dead_nodes_held_are_given_up_by_following_the_refusals(site: Site) -> None:
    n1, n2, n3 = site.form(3, objects_count=5)
    site.end()
    n3.reinstall()
    for each in (n1, n2):
        shutil.rmtree(each.data / "blobs")
        each.launch("start")
    n1.wait_until_logged("serves S3 at")
    eventually(lambda: lost_keys(n1) == set(site.bodies), 60, "all are missed")
    replace_as_told(n1.refusal("lost", "--give-up", "--yes"), n3, n1)
    assert "5 of 5 objects were removed" in done("lost", "--give-up", "--yes", "--data", n1.data)
    site.bodies.clear()
    n1.wait_until_whole("n1", "n2", "n3")
    site.verify(n3)


def test_the_only_node_goes_on_after_the_loss_of_either_of_its_disks(site: Site) -> None:
    node = site.machine()
    first, second = node.home / "disk 1", node.home / "disk 2"
    node.serve("start", "--name", "n1", "--bucket", BUCKET, "--blobs", f"{first},{second}")
    site.fill(node, 24)
    node.stop()
    shutil.rmtree(second)
    node.serve("start")
    lost = eventually(lambda: lost_keys(node), 60, "blobs are missed")
    told = node.refusal("lost", "--give-up", "--yes")
    assert "mys3d remove" not in told and "mys3d disk list" in told
    done("disk", "remove", second, "--yes", "--no-wait", "--data", node.data)
    eventually(lambda: lost_keys(node) == lost, 60, "the same blobs are missed")
    done("lost", "--give-up", "--yes", "--data", node.data)
    site.bodies = {key: body for key, body in site.bodies.items() if key not in lost}
    node.wait_until_whole("n1")
    site.verify(node)

    node.stop()
    shutil.rmtree(node.data)
    assert "--new-cluster" not in node.refused("start", "--blobs", first)
    assert "holds the blobs of a cluster" in node.refused("start", "--blobs", first, "--new-cluster")
    assert not (node.data / "identity").exists()
    first.rename(node.home / "moved away")
    assert "add --new-cluster to this command" in node.refused("start", "--blobs", first)
    node.serve("start", "--blobs", first, "--new-cluster")


def test_the_hints_of_everyday_commands_work_where_the_node_is_not_in_the_default_directory(site: Site) -> None:
    (node,) = site.form(1, objects_count=1)
    for words, hint in [
        (("user", "show", "ann"), "user list"),
        (("key", "disable", "NOKEY"), "key list"),
        (("group", "delete", "staff"), "group list"),
        (("policy", "show", "none"), "policy list"),
        (("target", "test", "none"), "target list"),
        (("trash", "on", "nowhere"), "bucket list"),
        (("key", "change", "NOKEY"), "help"),
        (("why", "0123456789ABCDEF"), "audit"),
        (("undo", f"{BUCKET}/0"), "trash list"),
        (("undo", f"{BUCKET}/0"), "trash on"),
    ]:
        done(*suggested(node.refusal(*words), hint))
    newcomer, told = site.machine(), node.refusal("drain", "n1", "--yes")
    newcomer.serve(*suggested(told, "join"), given=done(*suggested(told, "token")))
    node.wait_until(lambda status: status["copies"]["target"] == 2, "two homes")
    done("drain", "n1", "--dry-run", "--data", node.data)
    newcomer.stop()
    newcomer.serve(*suggested(newcomer.refusal("status"), "start"))
