"""One network namespace for each node, joined by a bridge.        Floor: tests. Called by: campaigns. Needs a sandbox.

Law: clients reach every node always; only the links between nodes are cut.
"""

from mys3d.bench.network import Limit, Switch, inside, run_tool


class Network:
    """The machines n1 to n<count>, and the client, on one switch."""

    def __init__(self, count: int) -> None:
        self.names = [f"n{number}" for number in range(1, count + 1)]
        self._switch = Switch()
        self._switch.add_client()
        for name in self.names:
            self._switch.add_machine(name)

    def address(self, name: str) -> str:
        return self._switch.addresses[name]

    def drop(self, source: str, target: str) -> None:
        """What `source` sends no longer arrives at `target`; the other direction goes on."""
        run_tool(*inside(target), "iptables", "-A", "INPUT", "-s", self.address(source), "-j", "DROP")

    def cut(self, one: str, other: str) -> None:
        self.drop(one, other)
        self.drop(other, one)

    def isolate(self, name: str) -> None:
        for other in self.names:
            if other != name:
                self.cut(name, other)

    def slow(self, name: str, kilobits_per_second: int) -> None:
        """Narrow what the node sends."""
        self._switch.ports[name].machine.limit(Limit(kilobits_per_second * 1000, 4096, 0.4))

    def limit_ports(self, megabits_per_second: int) -> None:
        """Limit the port of each node in both directions, as `make bench NET=...` does."""
        for name in self.names:
            self._switch.ports[name].limit(Limit(megabits_per_second * 10**6, 128 << 10, 0.020))

    def sent_bytes(self, name: str) -> int:
        """Since the port was limited, with all headers."""
        return self._switch.ports[name].machine.sent_bytes()

    def widen(self, name: str) -> None:
        self._switch.ports[name].machine.remove_limit()

    def heal(self) -> None:
        for name in self.names:
            run_tool(*inside(name), "iptables", "-F", "INPUT")
