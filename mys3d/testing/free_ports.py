"""Reserves free ports of loopback for the stores that tests and benchmarks start."""

import random
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Final

HOST: Final = "127.0.0.1"
_STEP: Final = 10  # between the nodes of `mys3d dev`; a node uses the first three ports of its ten
PORTS: Final = range(20_000, 32_000, _STEP)  # below what Linux gives to outgoing connections
_ATTEMPTS_MAX: Final = 1000


class NoFreePorts(RuntimeError):
    """The range is used up."""


@contextmanager
def reserved_ports(nodes_count: int) -> Iterator[int]:
    """Yield the first port of free groups of ten. Raises NoFreePorts.

    The last port of each group stays bound, so that other processes keep away from it, also while a node is down.
    """
    for _ in range(_ATTEMPTS_MAX):
        first = random.SystemRandom().choice(PORTS)  # test runs often seed the shared generator alike
        groups = range(first, first + nodes_count * _STEP, _STEP)
        with ExitStack() as marks:
            is_reserved = all(_binds(marks.enter_context(socket.socket()), port + _STEP - 1) for port in groups)
            if is_reserved and all(_is_free(port + offset) for port in groups for offset in range(3)):
                yield first
                return
    raise NoFreePorts(f"found no free ports on {HOST} between {PORTS.start} and {PORTS.stop}")


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return _binds(probe, port)


def _binds(probe: socket.socket, port: int) -> bool:
    try:
        probe.bind((HOST, port))
    except OSError:
        return False
    return True
