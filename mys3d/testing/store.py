"""A store of one node that keeps nothing."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Final

from .free_ports import HOST
from .program import Program
from .server import Server

ROOT_KEY: Final = "minioadmin"  # the access key of a temporary node, and its secret


@dataclass(frozen=True, slots=True)
class Store:
    """The address of a store, and a key for it."""

    endpoint: str
    access_key: str = ROOT_KEY
    secret_key: str = field(default=ROOT_KEY, repr=False)  # pytest prints the arguments of a failed test
    region: str = "us-east-1"


@dataclass(frozen=True, slots=True)
class Account(Store):
    """What the fixture `mys3d` gives a test: the key of a new account, and its empty bucket."""

    bucket: str = field(kw_only=True)


@contextmanager
def temporary_store(*buckets: str) -> Iterator[Store]:
    """Start a store with these buckets, and stop it at the end. Raises RuntimeError with its log when it fails."""
    with closing(single_node(buckets)) as server:
        server.start()
        yield Store(f"http://{HOST}:{server.port}")


def single_node(buckets: Sequence[str] = (), program: Program | None = None) -> Server:
    """A node that is not started yet."""
    return Server(
        lambda port: ["server", "--temporary", "--address", f"{HOST}:{port}"],
        lambda server: bool(server.node_directories()),  # an open port could be that of another program
        {"MYS3D_BUCKETS": ",".join(buckets), "MYS3D_ADVERTISE": HOST},
        program=program,
    )
