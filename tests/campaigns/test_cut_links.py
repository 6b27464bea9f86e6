"""Links between real nodes are cut: status is true at every node, and what it allows is survived.

Run by `make cut-links`, as root.
"""

import json
import os
import subprocess
import sys

import pytest

from tests.campaigns.client import Connection
from tests.campaigns.cluster import BUCKET, KEYS

NOTICE_SECONDS = 15.0  # a silent connection is given up after five


def may_stop(cluster, door, name):
    words = ["safe-to-stop", name, "--json", "--data", str(cluster.nodes[door].place.data)]
    done = subprocess.run([sys.executable, "-m", "mys3d", *words], capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)["is_safe"]


def writes(cluster, name):
    place = cluster.nodes[name].place
    connection = Connection(place.host, place.port, KEYS)
    try:
        return connection.ask("PUT", f"/{BUCKET}/{os.urandom(4).hex()}", body=os.urandom(20_000)).status == 200
    finally:
        connection.close()


@pytest.mark.campaign
@pytest.mark.parametrize("cut", ["both ways", "to the follower", "to the leader", "between followers"])
def test_a_cut_link_is_reported_by_every_node(form_world, cut):
    world = form_world(3)
    cluster, network = world.cluster, world.network
    leader = cluster.leader()
    follower, third = (name for name in cluster.names if name != leader)
    if cut == "between followers":
        leader, third = third, leader
    if cut != "to the leader":
        network.drop(leader, follower)
    if cut != "to the follower":
        network.drop(follower, leader)
    link = ("link-down", ", ".join(sorted((leader, follower))))

    def is_reported_everywhere():
        answers = [cluster.admin(name, "GET", "status", 15) for name in cluster.names]
        return all(
            answer
            and answer["health"] != "healthy"
            and answer["tolerance"]["nodes"] == 0
            and link in [(problem["kind"], problem["subject"]) for problem in answer["problems"]]
            for answer in answers
        )

    seconds = cluster.wait_for(is_reported_everywhere, 2 * NOTICE_SECONDS, "all nodes name the link")
    print(f"\ncut {cut}: all nodes name the link after {seconds:.1f} s")
    assert not [door for door in cluster.names if may_stop(cluster, door, third)]
    cluster.wait_for(lambda: writes(cluster, third), NOTICE_SECONDS, "writes continue")
    network.heal()
    cluster.wait_for(lambda: may_stop(cluster, leader, third), 4 * NOTICE_SECONDS, "it may be stopped again")
    cluster.kill(third)
    for name in (leader, follower):
        cluster.wait_for(lambda name=name: writes(cluster, name), NOTICE_SECONDS, f"{name} takes writes")
