"""The life of a witness among real processes: growth, shrinking, removal and return."""

import subprocess
import sys

import pytest

from tests.campaigns.cluster import START_SECONDS, Cluster, Place
from tests.campaigns.test_witness import ask, form
from tests.free_ports import free_port_run

WITNESS = "n3"


@pytest.fixture
def cluster(tmp_path):
    first = free_port_run(4)
    names = enumerate(("n1", "n2", WITNESS, "n4"))
    made = Cluster([Place(n, "127.0.0.1", first + 10 * k, tmp_path / n, tmp_path / f"{n}.log") for k, n in names])
    yield made
    made.stop()


def typed(cluster, door, *words):
    words = (sys.executable, "-m", "mys3d", *words, "--data", str(cluster.nodes[door].place.data))
    return subprocess.run(words, capture_output=True, text=True, check=False)


def settle(cluster, voters, learners=()):
    def is_settled():
        status = cluster.admin("n1", "GET", "status")
        roles = {node["name"]: node["role"] != "learner" for node in status["nodes"]} if status else {}
        return roles == dict.fromkeys(voters, True) | dict.fromkeys(learners, False) and status["health"] == "healthy"

    cluster.wait_for(is_settled, START_SECONDS, f"{voters} vote, and {learners} do not")
    nodes = cluster.admin("n1", "GET", "status", START_SECONDS)["nodes"]
    assert all(node["disk"]["blobs_count"] == 0 for node in nodes if node["name"] == WITNESS)
    for name in (*voters, *learners):
        cluster.wait_for(lambda name=name: ask(cluster, name, "GET", "small").body == b"kept", START_SECONDS, name)


def leave(cluster, name):
    cluster.nodes[name].is_wanted = False
    assert typed(cluster, name, "leave", "--yes").returncode == 0
    cluster.wait_for(lambda: not cluster.nodes[name].is_running, START_SECONDS, f"{name} has left")


@pytest.mark.slow
def test_a_witness_votes_whenever_there_are_two_machines_and_stays_a_witness(cluster):
    cluster.launch("n1")
    cluster.wait_for(cluster.is_healthy, START_SECONDS, "n1 serves")
    token, port = cluster.token(), str(cluster.nodes[WITNESS].place.port)
    refused = typed(cluster, WITNESS, "join", token, "--witness", "--bind", "127.0.0.1", "--port", port)
    assert refused.returncode == 7 and "join a second machine first" in refused.stderr
    cluster.launch("n2", token)
    cluster.wait_for(cluster.is_whole, START_SECONDS, "n2 has joined")
    assert ask(cluster, "n1", "PUT", "small", b"kept").status == 200  # it travels in the log
    cluster.launch(WITNESS, cluster.token(), ("--witness",))
    settle(cluster, ("n1", "n2", WITNESS))

    cluster.kill(WITNESS)
    assert "is a witness" in typed(cluster, WITNESS, "recover", "--yes").stderr
    assert typed(cluster, "n1", "remove", WITNESS).returncode == 0
    settle(cluster, ("n1", "n2"))
    cluster.launch(WITNESS, cluster.token(), ("--rejoin",))
    settle(cluster, ("n1", "n2", WITNESS))

    cluster.launch("n4", cluster.token())
    settle(cluster, ("n1", "n2", "n4"), (WITNESS,))
    leave(cluster, "n2")
    settle(cluster, ("n1", "n4", WITNESS))

    cluster.kill("n4")
    assert typed(cluster, "n1", "remove", "n4", "--force", "--force").returncode == 0
    settle(cluster, ("n1",), (WITNESS,))
    assert "only n1 can hold the objects" in typed(cluster, WITNESS, "drain", "n1", "--yes").stderr
    assert "only storage machine" in typed(cluster, WITNESS, "remove", "n1", "--force", "--force").stderr
    leave(cluster, WITNESS)
    settle(cluster, ("n1",))
    assert cluster.crashes == []


@pytest.mark.slow
def test_a_recovered_witness_gets_the_objects_of_a_machine_that_rejoins(cluster):
    form(cluster)
    assert ask(cluster, "n1", "PUT", "small", b"kept").status == 200
    assert ask(cluster, WITNESS, "GET", "small").body == b"kept"  # so it has the entry
    cluster.stop()
    assert typed(cluster, WITNESS, "recover", "--yes", "--from-witness").returncode == 0
    cluster.launch(WITNESS)
    cluster.wait_for(lambda: cluster.leader() == WITNESS, START_SECONDS, "it leads a cluster of its own")
    token, port = cluster.admin(WITNESS, "POST", "token", START_SECONDS)["token"], str(cluster.nodes["n1"].place.port)
    refused = typed(cluster, "n1", "join", token, "--rejoin", "--witness", "--bind", "127.0.0.1", "--port", port)
    assert "belongs to a former storage member" in refused.stderr
    cluster.launch("n1", token, ("--rejoin",))
    cluster.wait_for(lambda: ask(cluster, WITNESS, "GET", "small").body == b"kept", START_SECONDS, "it is read again")
    assert cluster.crashes == []
