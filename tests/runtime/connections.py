"""TCP connections on loopback, for tests in which a pair of Unix sockets would behave differently."""

import fcntl
import socket
import struct
import termios

import trio.testing


def tcp_pair() -> tuple[socket.socket, socket.socket]:
    """The first end does not block."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        theirs = socket.create_connection(listener.getsockname())
        ours, _ = listener.accept()
    theirs.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    ours.setblocking(False)
    return ours, theirs


async def arrived(sock, count: int) -> None:
    """Wait until so many unread bytes are in the kernel, and every task that they wake has run."""
    while struct.unpack("i", fcntl.ioctl(sock, termios.FIONREAD, bytes(4)))[0] < count:
        await trio.testing.wait_all_tasks_blocked(0.001)
    await trio.testing.wait_all_tasks_blocked()
