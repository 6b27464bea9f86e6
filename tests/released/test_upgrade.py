"""A cluster of a release is upgraded node by node while clients go on. Longer variants: `make upgrades`."""

import json
from collections.abc import Callable

from mys3d.cli.admin_client import ask_any
from tests.campaigns.checks import Verdict, judge, sweep
from tests.campaigns.cluster import BUCKET, KEYS
from tests.campaigns.workload import Plan, Workload
from tests.harness.software import FIRST, FOURTH, SECOND, TODAY
from tests.harness.waiting import eventually
from tests.released import tiered
from tests.released.answers import answer
from tests.released.features import PUT_ONLY
from tests.released.rolling import Rolling, at
from tests.released.setups import check_history, fill_history
from tests.system.conftest import s3_client

LOOKED_AT = b"more than the log carries " * 1000


def test_a_cluster_is_upgraded_node_by_node_and_nothing_is_lost(form: Callable[[], Rolling]) -> None:
    cluster = form()
    leader = cluster.leader()
    plan = Plan(seed=1, clients=4, registers=8, large_percent=2, pause_seconds=0.1)
    with Workload(cluster, plan) as workload:
        for name in sorted(cluster.names, key=lambda name: name == leader):
            cluster.upgrade(name)
            workload.also.append(sweep(cluster, workload.keys))
            if len(cluster.new) == 1:
                both_ages_work_together(cluster)
                (features_of_0_2_wait if cluster.release.release == FIRST else features_of_0_2_work)(cluster)
                is_older = cluster.release.release in (FIRST, SECOND)
                (features_of_0_12_wait if is_older else features_of_0_12_work)(cluster)
                if cluster.release.release.level >= FOURTH.level:
                    features_of_0_13_work(cluster)
        cluster.wait_until_upgraded()
        cluster.say(TODAY, "n1", "user", "limit", "ann", "read-only")  # which 0.1 does not know
        cluster.join(TODAY, cluster.say(TODAY, "n1", "token").strip())
    verdict = Verdict("upgrade", plan.seed)
    judge(verdict, workload, sweep(cluster, workload.keys), rate_min=0)
    verdict.problems += cluster.crashes + cluster.complaints()
    verdict.conclude()


def both_ages_work_together(cluster: Rolling) -> None:
    """Command lines of both ages, at a node of each."""
    new, old = cluster.new[0], cluster.old[0]
    for name in (new, old):
        for software in (cluster.release, TODAY):
            assert "healthy" in cluster.say(software, name, "status")
            assert cluster.say(software, name, "token").startswith("MYS1.")
    cluster.run(cluster.release, old, "doctor")  # it compares the rows of all nodes
    assert f"Still to be upgraded: {', '.join(sorted(cluster.old))}" in cluster.say(TODAY, new, "status")
    traffic = ask_any(cluster.nodes[new].place.data, "POST", "/bucket-traffic", {"bucket": BUCKET})
    assert (traffic["nodes"], traffic["away"], traffic["outdated"]) == ([new], [], sorted(cluster.old))


def features_of_0_12_wait(cluster: Rolling) -> None:
    refused = cluster.run(TODAY, cluster.new[0], "snapshot", "create", BUCKET, "early")
    assert refused.returncode and all(name in refused.stderr for name in cluster.old), refused


def features_of_0_12_work(cluster: Rolling) -> None:
    root_key = {"access_key": KEYS.access_key, "secret_key": KEYS.secret_key}
    fill_history(at(cluster, cluster.new[0]), root_key)
    check_history(at(cluster, cluster.old[0]), root_key)
    destination = str(cluster.places[0].data.with_name("backups"))
    cluster.say(TODAY, cluster.new[0], "backup", destination, "--metadata")
    cluster.say(cluster.release, cluster.old[0], "backup", destination, "--metadata", "--keep", "1")


def features_of_0_13_work(cluster: Rolling) -> None:
    root_key = {"access_key": KEYS.access_key, "secret_key": KEYS.secret_key}
    tiered.fill(at(cluster, cluster.new[0]), root_key)
    tiered.check(at(cluster, cluster.old[0]), root_key)
    for name in (cluster.new[0], cluster.old[0]):
        refused = cluster.run(TODAY, name, "snapshot", "delete", tiered.LOGS, tiered.LOCKED, "--yes")
        assert refused.returncode and "is locked until" in refused.stderr, refused


def features_of_0_2_work(cluster: Rolling) -> None:
    """Nothing that 0.2 can do waits for the end of its upgrade."""
    new, old = (cluster.nodes[names[0]].place for names in (cluster.new, cluster.old))
    ask_any(new.data, "POST", "/user-create", {"name": "ann"})
    ask_any(new.data, "POST", "/policy-put", {"policy": "put-only", "text": PUT_ONLY})
    ask_any(new.data, "POST", "/rights", {"user": "ann", "attach": ["read-write", "put-only"]})
    key = ask_any(new.data, "POST", "/key-create", {"user": "ann", "only": "read-only"})
    assert set(states_of_copies(cluster).values()) == {"good"}
    for place in (new, old):
        limited = s3_client(f"http://127.0.0.1:{place.port}", key["access_key"], key["secret_key"])
        assert limited.get_object(Bucket=BUCKET, Key="looked at")["Body"].read() == LOOKED_AT
        assert answer(limited.put_object, Bucket=BUCKET, Key="refused") == [403, "AccessDenied"]
    assert ask_any(new.data, "POST", "/audit", {"refused": True})["away"] == []
    assert ask_any(new.data, "POST", "/rotate", {}, 60)["away"] == []


def features_of_0_2_wait(cluster: Rolling) -> None:
    """What 0.1 does not know is refused, with the names of its nodes."""
    new = cluster.new[0]
    refused = cluster.run(TODAY, new, "key", "rotate", KEYS.access_key)
    assert refused.returncode == 4 and all(name in refused.stderr for name in cluster.old), refused
    # Old nodes would hang up when another node has them read a copy again.
    assert states_of_copies(cluster) == {new: "good"} | dict.fromkeys(cluster.old, "unknown")
    rights_wait(cluster)


def states_of_copies(cluster: Rolling) -> dict[str, str]:
    """What an upgraded node says of the copies of a new object, by node."""
    new = cluster.new[0]
    client = s3_client(f"http://127.0.0.1:{cluster.nodes[new].place.port}", KEYS.access_key, KEYS.secret_key)
    client.put_object(Bucket=BUCKET, Key="looked at", Body=LOOKED_AT)

    def states() -> dict[str, str]:
        (blob,) = json.loads(cluster.say(TODAY, new, "xray", f"{BUCKET}/looked at", "--json"))["blobs"]
        return {copy["node"]: copy["state"] for copy in blob["copies"]}

    return dict(eventually(lambda: set((found := states()).values()) <= {"good", "unknown"} and found, 60, "copies"))


def rights_wait(cluster: Rolling) -> None:
    """No node promises a limit that another one would ignore. A key can be deleted meanwhile, and by both ages."""
    new, old = cluster.new[0], cluster.old[0]
    cluster.say(TODAY, new, "user", "create", "ann")
    keys = [json.loads(cluster.say(TODAY, name, "key", "create", "ann", "--json"))["access_key"] for name in (new, old)]
    for words in (
        ("key", "create", "ann", "--read-only"),
        ("key", "create", "ann", "--expires", "1h"),
        ("key", "disable", keys[0]),
        ("key", "change", keys[0], "--read-only"),
        ("user", "attach", "ann", "read-only"),
        ("user", "limit", "ann", "read-only"),
        ("group", "create", "team"),
    ):
        refused = cluster.run(TODAY, new, *words)
        assert refused.returncode != 0 and f"upgrade {', '.join(sorted(cluster.old))} first" in refused.stderr, refused
        refused = cluster.run(TODAY, old, *words)
        assert refused.returncode != 0 and "upgrade that node" in refused.stderr, refused
    assert len(cluster.say(TODAY, new, "key", "list", "ann").splitlines()) == 3
    for name, key in zip((old, new), keys, strict=True):
        cluster.say(TODAY, name, "key", "delete", key)
