"""What files without the switch have ever added, so that a start does not add it again after it was deleted."""

from typing import Final

import msgspec
from blake3 import blake3

from mys3d.admin.declared.state import Thing, title_of
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.registry.accounts import AccountDocument
from mys3d.registry.transaction import Reader

_DIGEST_BYTES: Final = 8


class Memory(msgspec.Struct, frozen=True, array_like=True):
    """What declared things there ever were, each as a short digest, and which of them are not complete yet."""

    known: tuple[bytes, ...] = ()
    begun: tuple[bytes, ...] = ()


MEMORY: Final = AccountDocument("declared", Memory)
NAME: Final = "things"


def digest_of(thing: Thing) -> bytes:
    return blake3(title_of(thing).encode()).digest(length=_DIGEST_BYTES)


def memory_of(reader: Reader) -> Memory:
    return MEMORY.of(reader, ROOT_ACCOUNT, NAME) or Memory()


def was_added(reader: Reader, thing: Thing) -> bool:
    memory, digest = memory_of(reader), digest_of(thing)
    return digest in memory.known and digest not in memory.begun
