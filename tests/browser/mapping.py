"""Forwards ports of a node to other numbers on another address, as `docker run -p` and `ssh -L` do."""

import socket
import threading
from contextlib import suppress

from tests.free_ports import free_port_run

ADDRESS = "127.0.0.2"  # nodes listen on 127.0.0.1, so their own port numbers are closed here


def map_ports(s3_port: int, *, with_s3: bool = True) -> str:
    """Forward the console's port, and the S3 port below it, while this process lives. Returns the console's origin."""
    first = free_port_run()
    for offset in (0, 1) if with_s3 else (1,):
        listener = socket.create_server((ADDRESS, first + offset))
        threading.Thread(target=_accept, args=(listener, s3_port + offset), daemon=True).start()
    return f"http://{ADDRESS}:{first + 1}"


def _accept(listener: socket.socket, port: int) -> None:
    while True:
        threading.Thread(target=_connect, args=(listener.accept()[0], port), daemon=True).start()


def _connect(client: socket.socket, port: int) -> None:
    with client, suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)) as node:
        back = threading.Thread(target=_copy, args=(node, client), daemon=True)
        back.start()
        _copy(client, node)
        back.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):  # either side may hang up
        while data := source.recv(1 << 16):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)
