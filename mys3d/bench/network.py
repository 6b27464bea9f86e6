"""Machines as network namespaces on a switch, with limited and delayed ports.        Floor: bench. Called by: cli.

Law: everything is created inside private namespaces of this process. Nothing is visible to the machine or to another
run, and the kernel removes it all when the last process inside ends, however that happens. The campaigns use it too.
"""

import ctypes
import fcntl
import json
import os
import shutil
import struct
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from mys3d.bench import cable
from mys3d.errors import Unavailable

CLIENT: Final = "client"  # the namespace of this process
_PREFIX: Final = "10.78.0"
_CLIENT_NUMBER: Final = 254
_TOOLS: Final = ("ip", "tc", "mount")
_NAMES: Final = Path("/run/netns")  # where `ip` keeps named namespaces
_NEW_NAMESPACES: Final = 0x00020000 | 0x40000000  # CLONE_NEWNS | CLONE_NEWNET, sched.h
_TUNSETIFF: Final = 0x400454CA  # this and the next three: linux/if_tun.h
_TUNSETOFFLOAD: Final = 0x400454D0
_TAP_FLAGS: Final = 0x0002 | 0x1000 | 0x4000  # IFF_TAP | IFF_NO_PI | IFF_VNET_HDR
_OFFLOADS: Final = 0x01 | 0x02  # TUN_F_CSUM | TUN_F_TSO4
_TAP_FRAMES: Final = 10_000  # that wait for the cable's process


def run_tool(*words: str) -> str:
    """Run a system tool and return its output. Raises Unavailable with its error message."""
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Unavailable(f"`{' '.join(words)}` failed: {done.stderr.strip()}")
    return done.stdout


@contextmanager
def private_namespaces() -> Iterator[None]:
    """Move this thread, and all that it starts, into a new network and mount namespace. Raises Unavailable."""
    if os.geteuid() != 0:
        raise Unavailable("network namespaces need root: run this as root, for example with sudo")
    missing = [tool for tool in _TOOLS if shutil.which(tool) is None]
    if missing:
        raise Unavailable(f"network namespaces need {', '.join(missing)}: apt-get install iproute2 mount")
    libc = ctypes.CDLL(None, use_errno=True)
    with ExitStack() as stack:
        outside = [stack.enter_context(open(f"/proc/thread-self/ns/{kind}", "rb")) for kind in ("net", "mnt")]
        stack.callback(os.chdir, Path.cwd())  # entering a mount namespace changes the directory
        if libc.unshare(_NEW_NAMESPACES) != 0:
            why = os.strerror(ctypes.get_errno())
            raise Unavailable(f"network namespaces cannot be created here ({why}): a container must be privileged")
        try:
            run_tool("mount", "--make-rprivate", "/")
            _NAMES.mkdir(parents=True, exist_ok=True)
            run_tool("mount", "-t", "tmpfs", "none", str(_NAMES))
            run_tool("ip", "link", "set", "lo", "up")
            run_tool("ip", "netns", "attach", CLIENT, str(threading.get_native_id()))
            yield
        finally:
            for namespace in outside:
                assert libc.setns(namespace.fileno(), 0) == 0, os.strerror(ctypes.get_errno())


def inside(machine: str) -> list[str]:
    """The words that run a program on a machine."""
    return ["ip", "netns", "exec", machine]


@dataclass(frozen=True, slots=True)
class Limit:
    """A token bucket, as tc-tbf(8) takes it."""

    bits_per_second: int
    burst_bytes: int
    queue_seconds: float  # a packet that would wait longer is dropped


@dataclass(frozen=True, slots=True)
class Interface:
    """One end of a cable. A limit applies to what it sends."""

    namespace: str
    device: str

    def limit(self, limit: Limit) -> None:
        rate, latency = f"{limit.bits_per_second}bit", f"{limit.queue_seconds * 1000:.0f}ms"
        self._qdisc("replace", "root", "tbf", "rate", rate, "burst", str(limit.burst_bytes), "latency", latency)

    def remove_limit(self) -> None:
        self._qdisc("del", "root")

    def sent_bytes(self) -> int:
        """The bytes that have passed its limit, with the Ethernet, IP and TCP headers of each packet."""
        return int(json.loads(self._qdisc("show", "root"))[0]["bytes"])

    def _qdisc(self, verb: str, *words: str) -> str:
        return run_tool("tc", "-n", self.namespace, "-s", "-j", "qdisc", verb, "dev", self.device, *words)


@dataclass(frozen=True, slots=True)
class Port:
    """The connection of one machine to a switch."""

    machine: Interface
    switch: Interface

    def limit(self, limit: Limit) -> None:
        """Limit both directions."""
        self.machine.limit(limit)
        self.switch.limit(limit)


class Switch:
    """A bridge in a namespace of its own. Use it inside `private_namespaces`; its methods raise Unavailable."""

    def __init__(self, name: str = "switch", round_trip_seconds: float = 0.0) -> None:
        """`round_trip_seconds` is added between any two machines. A switch that has it must be closed."""
        self.ports: Final[dict[str, Port]] = {}  # by machine
        self.addresses: Final[dict[str, str]] = {}  # of the machines that `add_machine` created
        self._name: Final = name
        self._cable_seconds: Final = round_trip_seconds / 4  # a round trip passes two cables twice
        self._cables: Final = ExitStack()
        run_tool("ip", "netns", "add", name)
        run_tool("ip", "-n", name, "link", "add", "br0", "up", "type", "bridge")

    def add_machine(self, machine: str) -> str:
        """Create a namespace, connect it, and return its address. Addresses count from 1."""
        run_tool("ip", "netns", "add", machine)
        run_tool("ip", "-n", machine, "link", "set", "lo", "up")
        self.addresses[machine] = self._with_address(machine, len(self.addresses) + 1)
        return self.addresses[machine]

    def add_client(self) -> None:
        """Connect the namespace of this process."""
        self._with_address(CLIENT, _CLIENT_NUMBER)

    def connect(self, machine: str, device: str) -> Port:
        """Connect an existing machine through a new device, which has no address."""
        port = Port(Interface(machine, device), Interface(self._name, f"port{len(self.ports)}"))
        if self._cable_seconds:
            self._lay_cable(port)
        else:
            peer = ("peer", "name", device, "netns", machine)
            run_tool("ip", "-n", self._name, "link", "add", port.switch.device, "type", "veth", *peer)
        run_tool("ip", "-n", self._name, "link", "set", port.switch.device, "master", "br0", "up")
        run_tool("ip", "-n", machine, "link", "set", device, "up")
        self.ports[machine] = port
        return port

    def close(self) -> None:
        """End the processes that delay frames."""
        self._cables.close()

    def _with_address(self, machine: str, number: int) -> str:
        self.connect(machine, "eth0")
        run_tool("ip", "-n", machine, "address", "add", f"{_PREFIX}.{number}/24", "dev", "eth0")
        return f"{_PREFIX}.{number}"

    def _lay_cable(self, port: Port) -> None:
        with _tap(port.machine) as one, _tap(port.switch) as other:
            # The priority keeps busy servers from adding to the delay.
            words = ["nice", "-n", "-10", sys.executable, "-I", "-S", cable.__file__, str(self._cable_seconds)]
            process = subprocess.Popen(
                [*words, str(one), str(other)], stdin=subprocess.PIPE, pass_fds=(one, other), start_new_session=True
            )
        self._cables.enter_context(process)


@contextmanager
def _tap(interface: Interface) -> Iterator[int]:
    """Create a TAP device, which exists as long as a process has its descriptor."""
    with ExitStack() as stack:
        try:
            descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            stack.callback(os.close, descriptor)
            fcntl.ioctl(descriptor, _TUNSETIFF, struct.pack("16sH22x", b"new-tap", _TAP_FLAGS))
            fcntl.ioctl(descriptor, _TUNSETOFFLOAD, _OFFLOADS)
        except OSError as error:
            raise Unavailable(f"a delay needs TAP devices (/dev/net/tun): {error.strerror}") from error
        where = ("netns", interface.namespace, "name", interface.device)
        run_tool("ip", "link", "set", "new-tap", *where, "txqueuelen", str(_TAP_FRAMES))
        yield descriptor
