"""Replaces a journal or registry that a node cannot trust.

`journal/incarnation` names the journal, `identity` the one that this node votes with.
Invariant: they are equal, or the node does not vote: it puts its journal aside and begins another in a new incarnation,
which the others have to promote. The new name is on disk before the old journal is moved, so no journal is ever used
under two names. The only voter never begins another one, because no other node knows its votes. Damaged files are kept
aside for a rescue by hand, only the newest ones. A registry that is damaged repeatedly means a failing disk, and stops
the node.
"""

import shutil
from pathlib import Path
from typing import Final

import msgspec
import structlog

from mys3d import limits
from mys3d.config.sources import IDENTITY_NAME
from mys3d.consensus.disk import BASE, FileDisk
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.identity import JournalForgot, Life
from mys3d.consensus.mirrors.filling import JOURNAL_FILES
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import (
    exists,
    is_directory,
    list_matching,
    require_mounted,
    sync_folder,
    write_aside,
    write_if_mounted,
)
from mys3d.filesystem.own_files import remove_own
from mys3d.model.digest import digest_of
from mys3d.model.names import Instant
from mys3d.node.identity import founding
from mys3d.peers.identity import Identity
from mys3d.ports import Entropy
from mys3d.registry import queries
from mys3d.registry.transaction import Reader
from mys3d.runtime.decoding import decode_json

FORMAT: Final = 1
INCARNATION_NAME: Final = "incarnation"
ASIDE_PREFIX: Final = "journal.lost-"
_NAMED: Final = b"the journal has a name\n"  # what `begun` says since journals have one

log = structlog.get_logger("mys3d.node")


class _Stored(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    format: int
    incarnation: str
    reborn: bool


def life_of(data: Path, identity: Identity) -> Life:
    """In which incarnation this node may use its journal. Raises JournalForgot: in none that it voted in.

    Raises OSError if the disk is gone: an empty mount point is neither a first start nor a lost journal.
    """
    journal, begun = data / founding.JOURNAL_NAME, data / founding.BEGUN_NAME
    has_begun, has_log = exists(begun), bool(list_matching(journal, "*.log"))
    stored = _read(journal / INCARNATION_NAME)
    require_mounted(data, IDENTITY_NAME)
    if has_begun and not has_log:
        raise JournalForgot(f"{journal} is empty, but this node has kept its log there")
    if stored is None and has_begun and begun.read_bytes() == _NAMED:
        raise JournalForgot(f"{journal} does not say whose it is")
    if stored is None:  # a first start, or a journal of a release whose journals had no name
        stored = _Stored(FORMAT, identity.incarnation.hex(), reborn=False)
        _write(journal, stored)
    if stored.incarnation != identity.incarnation.hex():
        raise JournalForgot(f"{journal} is from an earlier incarnation of this node")
    return Life(identity.incarnation, stored.reborn)


def remember_log(data: Path) -> None:
    """Note durably that this node keeps a log from now on, and that it has a name."""
    path = data / founding.BEGUN_NAME
    if not exists(path) or path.read_bytes() != _NAMED:
        write_if_mounted(path, _NAMED, data / IDENTITY_NAME)


def begin_again_as_learner(
    data: Path, identity: Identity, rows: Reader, entropy: Entropy, why: str
) -> tuple[Identity, Life]:
    """Put the journal aside and begin one after the applied rows, in a new incarnation.

    Raises Unavailable, with nothing changed, when no other node has the vote.
    """
    refuse_alone(data, identity, rows, why)
    reborn = identity.with_incarnation(entropy.token(len(identity.incarnation)))
    put_aside(data)
    life = Life(reborn.incarnation, is_reborn=True)
    _write(data / founding.JOURNAL_NAME, _Stored(FORMAT, reborn.incarnation.hex(), reborn=True))
    index, term = queries.applied(rows)
    base = (index, term) if index > BASE[1] else BASE[1:]
    disk = FileDisk(data / founding.JOURNAL_NAME, identity.cluster_id, base=base)
    disk.load()
    disk.close()
    own = queries.member(rows, identity.node)
    tell = log.error if own is None or own.is_staying() else log.info  # a leaving member gave up its vote on purpose
    tell("this node comes back as a learner, in a new incarnation", node=identity.node, why=why, behind=index)
    return reborn, life


def is_alone(identity: Identity, rows: Reader) -> bool:
    """True when no other node has the vote."""
    return founding.is_founder(identity) or queries.voters(rows) == (identity.node,)


def refuse_alone(data: Path, identity: Identity, rows: Reader, why: str) -> None:
    if is_alone(identity, rows):
        advice = f"put {data / founding.JOURNAL_NAME} back from a copy, or move {data} away and start with a new one"
        raise Unavailable(f"{why}; no other node has the vote, so it is not known what is missing: {advice}")


def put_aside(data: Path) -> None:
    """Move the journal to a place of its own, if there is one; the newest few are kept."""
    journal = data / founding.JOURNAL_NAME
    kept = aside(data)
    if exists(journal):
        number = 1 + max((int(place.name.removeprefix(ASIDE_PREFIX)) for place in kept), default=0)
        place = journal.rename(data / f"{ASIDE_PREFIX}{number}")  # as a whole: half a journal must never be used
        for other in (each for each in list_matching(place, "*") if not JOURNAL_FILES.fullmatch(each.name)):
            journal.mkdir(mode=0o700, exist_ok=True)
            other.rename(journal / other.name)
        sync_folder(data)
    for old in aside(data)[: -limits.quarantined_journals_max]:
        remove_own(old, JOURNAL_FILES)


def aside(data: Path) -> list[Path]:
    """The journals that were put aside, oldest first."""
    found = [
        place for place in list_matching(data, f"{ASIDE_PREFIX}*") if place.name.removeprefix(ASIDE_PREFIX).isdigit()
    ]
    return sorted(found, key=lambda place: int(place.name.removeprefix(ASIDE_PREFIX)))


def _read(path: Path) -> _Stored | None:
    """None: not there, or not whole. Files of earlier releases have no digest after the note.

    Raises Unavailable for a whole one of a later release.
    """
    try:
        note, _, digest = path.read_bytes().partition(b"\n")
        stored = decode_json(note, _Stored)
    except (FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError):
        return None
    if digest and digest != _digest_line(note):
        return None
    if stored.format == FORMAT:
        return stored
    if not digest:
        return None
    raise Unavailable(f"{path} has format {stored.format}, this version of mys3d reads format {FORMAT}")


def _digest_line(note: bytes) -> bytes:
    return digest_of(note).hex().encode() + b"\n"


def _write(journal: Path, stored: _Stored) -> None:
    require_mounted(journal.parent, IDENTITY_NAME)
    journal.mkdir(mode=0o700, exist_ok=True)
    sync_folder(journal.parent)
    note = msgspec.json.encode(stored)
    write_aside(journal / INCARNATION_NAME, note + b"\n" + _digest_line(note))


DAMAGED_PREFIX: Final = "damaged-"
_FIRST: Final = "GENERATION"  # without it the rest is not taken for a registry


def put_registry_aside(registry: Path, why: str, now: Instant) -> Path:
    """Move the files of the registry into a directory of their own there, and return it; the next open begins empty.

    Nothing else that lies in `registry` is moved, because what was put aside is deleted later.
    Raises Unavailable, having moved nothing, when the disk seems to fail. An interrupted move is finished by the next.
    """
    kept = quarantined(registry)
    at = max([now, *(_instant(each) + 1 for each in kept)])  # with a wrong clock, the newest must not be deleted first
    recent = [place for place in kept if at - _instant(place) < limits.quarantine_period_ms]
    if len(recent) >= limits.quarantined_stores_max:
        advice = f"replace its disk; what was damaged is kept in {registry}"
        raise Unavailable(f"{why}; this happened {len(recent) + 1} times within an hour: {advice}")
    place = registry / f"{DAMAGED_PREFIX}{at}"
    place.mkdir(mode=0o700)
    for entry in sorted(GenerationFiles(registry).entries(), key=lambda entry: entry.name != _FIRST):
        entry.rename(place / entry.name)
    sync_folder(registry)
    with_rows = [each for each in (*kept, place) if _has_rows(each)]
    for old in kept[: len(kept) + 1 - limits.quarantined_stores_max]:
        if old not in with_rows[-1:]:  # on a single machine it is the only copy, and those after it stay empty
            shutil.rmtree(old)
    log.error("the damaged registry was put aside and is being rebuilt", why=why, place=str(place))
    return place


def quarantined(registry: Path) -> list[Path]:
    """The damaged stores kept there, oldest first."""
    found = list_matching(registry, f"{DAMAGED_PREFIX}*")
    return sorted((place for place in found if place.name.removeprefix(DAMAGED_PREFIX).isdecimal()), key=_instant)


def _has_rows(path: Path) -> bool:
    """Raises OSError: a directory that cannot be listed must not count as empty."""
    return any(map(_has_rows, path.iterdir())) if is_directory(path) else path.suffix == ".sst"


def _instant(place: Path) -> int:
    return int(place.name.removeprefix(DAMAGED_PREFIX))
