"""Turns the directory of a former member into that of a new one, with its blobs.

Invariant: only blobs are carried over. They are named by their digests, so they mean the same in every history of a
cluster. Journal and registry are put aside and never read again; keys and certificate are replaced. Nothing changes
before the new identity is whole in DATA/rejoining, and from then on no node starts before the change is finished.
Source: docs/decisions/0052-former-members-rejoin-with-their-blobs.md.
"""

import shutil
from pathlib import Path
from typing import Final

import structlog

from mys3d.blobs.identity import STAMP_FILE
from mys3d.config import NodeConfig
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.filesystem.durable import exists, sync_folder, write_if_mounted
from mys3d.node.identity import founding, rebirth
from mys3d.peers import identity as identities

FOLDER: Final = "rejoining"
REMOVED_NAME: Final = "removed"  # read by the entry point of the image, and by the Helm chart
ASIDE_NAME: Final = "former"  # in the directory of the registry

log = structlog.get_logger("mys3d.node")


def is_begun(data: Path) -> bool:
    return identities.exists(data / FOLDER)


def note_removal(data: Path) -> None:
    """Note that this directory needs `join --rejoin`. The node itself asks its cluster at each start."""
    try:
        write_if_mounted(data / REMOVED_NAME, b"", data / identities.NAME)
    except OSError as error:
        log.warning("the removal of this node was not noted in its directory", why=str(error))


def prepare(data: Path) -> Path:
    """Return an empty place for the new identity."""
    if exists(data / FOLDER):
        shutil.rmtree(data / FOLDER)  # what an interruption left
    return data / FOLDER


def finish(config: NodeConfig) -> None:
    """Put the old journal and rows aside, and activate the new identity. Safe to repeat. Raises OSError."""
    data, folder = config.data, config.data / FOLDER
    rebirth.put_aside(data)
    (data / founding.BEGUN_NAME).unlink(missing_ok=True)
    sync_folder(data)
    aside = _put_rows_aside(config.registry_path)
    (data / REMOVED_NAME).unlink(missing_ok=True)
    identities.move(folder, data)
    shutil.rmtree(folder)
    log.info("node.rejoined", former_registry=str(aside), note="it is not used any more, and may be deleted")


def _put_rows_aside(registry: Path) -> Path:
    """Keep them for a rescue by hand, in place of those of an earlier time. Nothing else that lies there is moved."""
    aside, moving = registry / ASIDE_NAME, registry / f"{ASIDE_NAME}.new"
    entries = GenerationFiles(registry).entries()
    if entries:
        moving.mkdir(mode=0o700, exist_ok=True)
    for entry in entries:
        entry.rename(moving / entry.name)
    if exists(moving):
        if exists(aside):
            shutil.rmtree(aside)
        moving.rename(aside)
    if exists(registry):
        (registry / STAMP_FILE).unlink(missing_ok=True)  # it would claim the next rows for the former node
        sync_folder(registry)
    return aside
