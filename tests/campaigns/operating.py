"""An operator who grows, shrinks and moves a cluster by the commands of the manual.        Floor: tests.

Law: each act is finished before the next one begins, as the manual says: the layout is settled and every copy is there.
The first node always stays, so clients always have a node to reach.
"""

from collections import Counter
from pathlib import Path
from random import Random

from tests.campaigns.cluster import Cluster, Place
from tests.free_ports import free_port_run
from tests.harness.software import TODAY

NODES_MAX = 5
DOWN_SECONDS_MAX = 3.0
SETTLE_SECONDS = 180.0
DEAD_AFTER_MS = 1_500


class Operator:
    """`acts` counts what was done."""

    def __init__(self, cluster: Cluster, dice: Random, folder: Path) -> None:
        self.acts: Counter[str] = Counter()
        self._cluster, self._dice, self._folder = cluster, dice, folder
        self._first = cluster.names[0]
        self._joined_count = 0
        self._say(self._first, "settings", f"dead_after_ms={DEAD_AFTER_MS}")

    def act(self) -> None:
        """Do one thing that makes sense now."""
        others = len(self._cluster.names) - 1
        choices = ["join"] * (others + 1 < NODES_MAX)
        choices += ["kill", "move", "drain", "leave"] * (others >= 1) + ["replace"] * (others >= 2)
        self.do(self._dice.choice(choices))

    def do(self, act: str) -> None:
        """Do this, to a node of chance, and wait until the cluster is as it should be."""
        self.acts[act] += 1
        getattr(self, f"_{act}")()
        self._cluster.wait_for(self._is_settled, SETTLE_SECONDS, f"settled after {act}, number {self.acts.total()}")

    def _join(self) -> None:
        self._joined_count += 1
        name = f"joined-{self._joined_count}"
        data, log = self._folder / name, self._folder / f"{name}.log"
        self._cluster.add(Place(name, "127.0.0.1", free_port_run(1), data, log))
        self._cluster.launch(name, self._say(self._first, "token").strip())

    def _kill(self) -> None:
        name = self._other()
        self._cluster.kill(name)
        self._cluster.wait(self._dice.uniform(0.0, DOWN_SECONDS_MAX))
        self._cluster.launch(name)

    def _move(self) -> None:
        name = self._other()
        self._cluster.end(name)
        node = self._cluster.nodes[name]
        node.move_to(free_port_run(1))
        self._cluster.places = [each.place for each in self._cluster.nodes.values()]
        self._cluster.launch(name)

    def _drain(self) -> None:
        name = self._other()
        self._say(self._first, "drain", name, "--yes")
        self._cluster.wait_for(lambda: self._states().get(name) == "drained", SETTLE_SECONDS, f"{name} is drained")
        self._cluster.end(name)
        self._say(self._first, "remove", name)
        self._cluster.drop(name)

    def _leave(self) -> None:
        name = self._other()
        node = self._cluster.nodes[name]
        node.is_wanted = False
        self._say(name, "leave", "--yes")
        self._cluster.wait_for(lambda: not node.is_running, SETTLE_SECONDS, f"{name} has left and ended")
        self._cluster.drop(name)

    def _replace(self) -> None:
        """A dead node by a new one."""
        name = self._other()
        self._cluster.kill(name)
        self._join()
        new = self._cluster.names[-1]
        self._cluster.wait_for(lambda: self._states().get(new) == "active", SETTLE_SECONDS, f"{new} is a member")
        self._say(self._first, "replace", name, "--yes")
        self._cluster.drop(name)

    def _other(self) -> str:
        return self._dice.choice(self._cluster.names[1:])

    def _say(self, name: str, *words: str) -> str:
        return TODAY.say(*words, data=self._cluster.nodes[name].place.data)

    def _states(self) -> dict[str, str]:
        status = self._cluster.status()
        return {node["name"]: node["state"] for node in status["nodes"]} if status else {}

    def _is_settled(self) -> bool:
        """Every node is a home with all its copies, and no other node is known."""
        status = self._cluster.status()
        return (
            status is not None
            and self._cluster.is_whole()
            and not status["layout"]["in_transition"]
            and status["copies"]["missing_blobs"] == 0
            and self._states() == dict.fromkeys(self._cluster.names, "active")
        )
