"""Marks the directories of a node, so that releases before 0.14 refuse them.

Invariant: the mark is the first thing that is written to a directory, and only into one that has the node's files. To
older software a marked directory is a failed disk, so a node that a crash left half marked is safe with either.
A list of mirrors needs no step here: it is always written in the new format, and before the rest of its directory.
Source: docs/decisions/0128-old-software-cannot-open-new-disks.md.
"""

from mys3d.blobs import identity as blob_identity
from mys3d.config.sources import IDENTITY_MARK, IDENTITY_NAME
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.filesystem.format_numbers import renumber_file
from mys3d.node.ownership.probing import Directory


def mark(directory: Directory, *, has_mirrors: bool) -> None:
    """`has_mirrors`: its node keeps a list of them. Raises OSError."""
    if directory.node:
        renumber_file(directory.path / IDENTITY_NAME, IDENTITY_MARK)
    if directory.blobs_id:
        renumber_file(directory.path / blob_identity.FILE, blob_identity.MARK)
    if directory.is_registry and not directory.node:
        GenerationFiles(directory.path).bar_older_software(has_mirrors=has_mirrors)
