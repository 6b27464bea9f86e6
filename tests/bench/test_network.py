"""Namespaces, switches and limits. The campaign needs root: `make bench-others`."""

import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from mys3d.bench.network import CLIENT, Limit, Switch, inside, private_namespaces, run_tool
from mys3d.errors import Unavailable

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
ECHO = """
import socket
server = socket.create_server(("", 7))
print(flush=True)
connection, _ = server.accept()
while connection.recv(1, socket.MSG_PEEK):
    size = int.from_bytes(connection.recv(4, socket.MSG_WAITALL))
    connection.sendall(connection.recv(size, socket.MSG_WAITALL))
"""


def test_without_root_the_error_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(Unavailable, match="need root"), private_namespaces():
        pass


def test_missing_tools_are_named_with_their_package(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(Unavailable, match="ip, tc, mount: apt-get install iproute2"), private_namespaces():
        pass


def test_a_tool_that_fails_is_quoted() -> None:
    with pytest.raises(Unavailable, match="failed: broken"):
        run_tool("sh", "-c", "echo broken >&2; exit 1")


@contextmanager
def echo_on(switch: Switch) -> Iterator[socket.socket]:
    switch.add_client()
    address = switch.add_machine("m")
    with subprocess.Popen([*inside("m"), sys.executable, "-c", ECHO], stdout=subprocess.PIPE) as server:
        server.stdout.readline()
        with socket.create_connection((address, 7)) as connection:
            yield connection


def round_trip_seconds(connection: socket.socket, size: int) -> float:
    data, started = os.urandom(size), time.monotonic()
    connection.sendall(size.to_bytes(4) + data)
    assert connection.recv(size, socket.MSG_WAITALL) == data
    return time.monotonic() - started


@pytest.mark.campaign
@needs_root
@pytest.mark.parametrize("delay", [0.0, 0.04])
@pytest.mark.parametrize("limited", ["m", CLIENT])
def test_a_port_delays_limits_and_counts_both_directions(limited: str, delay: float) -> None:
    with private_namespaces(), closing(Switch(round_trip_seconds=delay)) as switch, echo_on(switch) as connection:
        port = switch.ports[limited]
        assert delay <= min(round_trip_seconds(connection, 1) for _ in range(10)) < delay + 0.02
        port.limit(Limit(16_000_000, 16 << 10, 0.1))
        assert round_trip_seconds(connection, 1_000_000) >= 1.0
        assert all(1_040_000 < end.sent_bytes() < 1_300_000 for end in (port.machine, port.switch))


@pytest.mark.campaign
@needs_root
def test_nothing_is_left_on_the_machine_after_a_failure() -> None:
    def state() -> list[object]:
        return [run_tool("ip", "netns", "list"), os.readlink("/proc/thread-self/ns/net"), Path.cwd()]

    before = state()
    with pytest.raises(Unavailable, match="exists"), private_namespaces():
        switch = Switch()
        switch.add_machine("twice")
        switch.add_machine("twice")
    assert state() == before
