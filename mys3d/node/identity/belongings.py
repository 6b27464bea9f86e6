"""Everything that a node keeps on its disks, by name, so that it can be closed to other accounts.

Invariant: every file that mys3d writes is listed here; a directory with an unlisted name counts as shared, and keeps
its mode.
"""

import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import structlog

from mys3d import limits
from mys3d.blobs.roster import folders_of
from mys3d.config import BlobsFolder, NodeConfig
from mys3d.errors import Unavailable
from mys3d.filesystem import modes
from mys3d.filesystem.durable import Folder
from mys3d.filesystem.modes import Exposed, Ours
from mys3d.filesystem.own_files import ROCKSDB_FILES, own_in
from mys3d.node.ownership.stamps import History, read_history
from mys3d.peers import pki

_ROCKSDB: Final = ROCKSDB_FILES.pattern
# The registry and the blobs are looked for in the data directory even if they are kept elsewhere by now.
_NAMES: Final = re.compile(
    rf"""
    identity(\.new|\.probe(\.new)?)? | cluster\.key[\w.-]* | tls(/(ca|node|members)[\w.-]*)?
    | (credentials|charts|node\.json|begun|admin-on-loopback)(\.new)? | (scrub|directories|settings)\.(json(\.new)?|new)
    | (refounding|rejoining|backup-tmp)(/.*)? | audit(/[\w.-]+)?
    | (alerts|conversion|disk-labels|filling|history|minio-access|mirrors|takeover)\.json(\.new)? | removed(\.new)?
    | audit\.(new|moved|\d+)(/.*)? | not-restored\.jsonl | volume-id | (blobs/)?mirror(/.*)?
    | repair-progress\.json(\.new)?
    | journal(/([0-9a-f]+\.log|term-[ab]|install|incarnation(\.new)?))? | journal\.lost-\d+(/.*)?
    | registry | blobs | ((registry|blobs)/)?(
        (GENERATION|stamp\.json)(\.new)? | former(\.new)?(/.*)? | kept-[0-9a-f]{{12}}(/.*)?
        | (g|checkpoint|incoming|damaged)-\d+(\.tmp)?(/.*)? | {_ROCKSDB}
        | directory\.(json(\.new)?|new) | \d+\.(volume|new) | index\.lost | index(/({_ROCKSDB}))?
        | \.whole-drive(\.new)? | \.emptied | (checkpoint-)?needs-0\.14
    )
""",
    re.VERBOSE,
)
# What a new node would overwrite or delete without a look, under names that people use too.
_TAKEN_IN_DATA: Final = re.compile(
    r"(alerts|conversion|disk-labels|filling|history|node|scrub|settings)\.json|charts|backup-tmp"
)
_TAKEN_IN_TLS: Final = re.compile(r"(ca|node)\.(pem|key)|members\.pem")
_TAKEN_IN_REGISTRY: Final = re.compile(r"former|(checkpoint|incoming|damaged)-\d+")
_OF_FORMER_NODE: Final = re.compile(r"cluster\.key|begun|(directories|mirrors)\.json|refounding|rejoining")

log = structlog.get_logger("mys3d.node")


def close(config: NodeConfig) -> None:
    """Close to other accounts what an earlier release, or a restored copy, left open. Never refuses a start."""
    ours = _names(config)
    distrusted = (read_history(config.data) or History()).distrusted  # they may be the disks of another copy
    for place in (place for place in places(config) if str(place) not in distrusted):
        closed, left = modes.close(place, ours)
        if closed:
            log.info("closed to other accounts of this machine", count=len(closed), first=str(closed[0]))
        for found in left[: limits.exposed_max]:
            log.warning("not closed to other accounts of this machine", path=str(found.path), remedy=found.remedy)


def in_the_way(config: NodeConfig) -> list[Path]:
    """Foreign files that a new node would overwrite or delete, because it uses their names. Raises OSError."""
    if own_in(config.data, _OF_FORMER_NODE):
        return []
    tls = config.data / "tls"
    certificates = [] if _is_cluster_authority(tls / "ca.pem") else own_in(tls, _TAKEN_IN_TLS)
    return [*own_in(config.data, _TAKEN_IN_DATA), *certificates, *own_in(config.registry_path, _TAKEN_IN_REGISTRY)]


def _is_cluster_authority(path: Path) -> bool:
    """A new node writes this file first, so the others beside it are those of a start that was interrupted."""
    try:
        pki.cluster_of(path.read_bytes())
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return False
    return True


def exposed(config: NodeConfig, in_service: Sequence[Path] = ()) -> list[Exposed]:
    """Some of the files that other accounts can read now: files with secrets that the operator made, and the node's.

    `in_service`: the directories of a running node, whose other disks may hang. Empty: all are looked at.
    """
    ours = _names(config)
    kept = [each for place in in_service or places(config) for each in modes.exposed(place, ours)]
    made = [each for file in config.secret_files for each in modes.exposed_file(file)]
    return list(dict.fromkeys([*made, *kept]))[: limits.exposed_max]  # one directory may lie in another


def places(config: NodeConfig) -> list[Path]:
    """The directories of a node."""
    return list(dict.fromkeys([config.data, config.registry_path, *(folder.path for folder in blob_folders(config))]))


def blob_folders(config: NodeConfig) -> tuple[BlobsFolder, ...]:
    """Its directories for blobs, with those that an operator has added and without the removed ones."""
    try:
        return folders_of(config.blobs, Folder(config.data))
    except Unavailable:  # a start says what is wrong with the roster
        return config.blobs


def within(config: NodeConfig, place: Path) -> Iterator[Path]:
    """What lies in one of them under a name of ours."""
    ours = _names(config)
    for directory, folders, files in os.walk(place):
        near = Path(directory).relative_to(place)
        folders[:] = [name for name in folders if ours(str(near / name))]
        yield from (Path(directory) / name for name in [*folders, *files] if ours(str(near / name)))


def is_own(config: NodeConfig, name: str) -> bool:
    """Whether mys3d makes a file or directory of this name in a node's directory."""
    return bool(_names(config)(name))


def _names(config: NodeConfig) -> Ours:
    """The names above, and those of the node's directories that lie in one another."""
    all_places = places(config)
    nested = {
        inner.relative_to(outer).parts[0]
        for outer in all_places
        for inner in all_places
        if inner != outer and inner.is_relative_to(outer)
    }
    return lambda name: name in nested or _NAMES.fullmatch(name)
