"""A cluster whose nodes are upgraded one after the other.        Floor: tests.

Law: a step is over when the cluster is healthy again, as an operator is told to wait for.
"""

import subprocess
from dataclasses import dataclass, field

from tests.campaigns.cluster import HEAL_SECONDS, Cluster, Place
from tests.harness.clients import AskedNode
from tests.harness.software import FIRST, TODAY, Software


@dataclass
class Rolling(Cluster):
    """Begins with nodes of `release`; others join at the places of `spare`."""

    release: Software = TODAY
    spare: list[Place] = field(default_factory=list)
    first_key: bytes = b""  # the cluster key that the release made

    def __post_init__(self) -> None:
        super().__post_init__()
        for node in self.nodes.values():
            node.software = self.release

    def form(self) -> None:
        super().form()
        self.first_key = (self.places[0].data / "cluster.key").read_bytes()

    def _admit(self, name: str) -> None:
        """A cluster is healthy before the layout changes, and `join` would take that change for its own."""
        epoch = self._epoch()
        super()._admit(name)
        self.wait_for(lambda: self._epoch() > epoch, HEAL_SECONDS, f"{name} is a home")

    @property
    def old(self) -> list[str]:
        return [name for name, node in self.nodes.items() if node.software is self.release]

    @property
    def new(self) -> list[str]:
        return [name for name, node in self.nodes.items() if node.software is TODAY]

    def upgrade(self, name: str, *, is_killed: bool = False) -> None:
        """Stop, replace the software, start, wait."""
        (self.kill if is_killed else self.end)(name)
        self.start(name, TODAY)
        self.heal()

    def start(self, name: str, software: Software) -> None:
        self.nodes[name].software = software
        self.launch(name)

    def run(self, software: Software, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        """A command line of either age, for the node of this name."""
        return software.run(*words, data=self.nodes[name].place.data)

    def say(self, software: Software, name: str, *words: str) -> str:
        return software.say(*words, data=self.nodes[name].place.data)

    def join(self, software: Software, token: str) -> str:
        """Have one node more join; return its name once it holds what it should."""
        place = self.spare.pop(0)
        epoch = self._epoch()
        self.add(place)
        self.nodes[place.name].software = software
        self.launch(place.name, token)
        self.wait_for(lambda: self._epoch() > epoch and self.is_whole(), HEAL_SECONDS, f"{place.name} is a home")
        return place.name

    def leave(self, name: str, software: Software, door: str) -> str:
        """Stop a node and remove it for good, as an operator does at another one; return what he is told."""
        self.end(name)
        done = self.run(software, door, "remove", name, "--force", "--force")
        assert done.returncode == 0 and f"{name} " in done.stdout, done
        self.drop(name)
        self.wait_for(self.is_whole, HEAL_SECONDS, f"{name} is gone")
        return done.stderr

    def wait_until_upgraded(self) -> None:
        """No member is behind. The last upgrade from 0.1 also makes the cluster change the keys that it had before."""
        self.wait_for(lambda: (self.status() or {}).get("to_upgrade") == [], HEAL_SECONDS, "all are upgraded")
        if self.release.release == FIRST:
            self.wait_for(self._is_rotated, HEAL_SECONDS, "every node has the same new keys")

    def _is_rotated(self) -> bool:
        """One new cluster key, nowhere that of the authority, and everybody knows the certificates of all."""
        places = [node.place.data for node in self.nodes.values()]
        keys = {(place / "cluster.key").read_bytes() for place in places}
        is_held = any((place / "tls" / "ca.key").read_bytes() for place in places)
        known = [(place / "tls" / "members.pem").read_text().count("BEGIN CERTIFICATE") for place in places]
        return len(keys) == 1 and keys != {self.first_key} and not is_held and known == [len(places)] * len(places)

    def complaints(self) -> list[str]:
        """What the doctor of any node finds, and what nodes logged of rows that had other bytes than elsewhere."""
        found = [self.run(TODAY, name, "doctor") for name in self.names]
        told = [f"doctor: {done.stdout} {done.stderr}" for done in found if done.returncode != 0]
        return told + [words for words in ("rows differ", "stands down") if self.count_logged(words)]

    def _epoch(self) -> int:
        """The layout that holds; -1 while another one is on its way, or nobody answers."""
        status = self.status()
        return -1 if status is None or status["layout"]["in_transition"] else int(status["layout"]["epoch"])


def at(cluster: Rolling, name: str) -> AskedNode:
    """A running node, to be asked."""
    node = cluster.nodes[name]
    return AskedNode(name, node.place.data, node.place.port, node.software)
