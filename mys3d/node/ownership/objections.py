"""The reasons why the directories of a survey must not be used together, and what the operator can do then.

Invariant: histories that have diverged are never merged, and no counter chooses between them.
"""

import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import combinations
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.config.sources import IDENTITY_NAME
from mys3d.errors import Unproven
from mys3d.messages import Message
from mys3d.model.digest import digest_of
from mys3d.model.lineage import Lineage
from mys3d.node.ownership.probing import Directory, probe_all
from mys3d.node.ownership.stamps import History
from mys3d.node.ownership.survey import Survey, has_outer_registry

_SHARABLE: Final = (IDENTITY_NAME, "journal", "registry", "directory.json", "index")
_NUMBERS: Final = range(100_000, 1_000_000)  # far from the numbers of lists, which the same option takes


def refuse_mixture(config: NodeConfig, survey: Survey) -> None:
    """Raise Unproven if the node would write to a copy and to its original."""
    if survey.is_copy:
        _refuse_shared(config, survey)
    for one, other in combinations(survey.own, 2):
        if one.is_twin_of(other):
            raise Unproven(Message("ownership.twins", one=names_of([one]), other=names_of([other])))
    needed = {each for directory in survey.own for each in directory.roster.values()}
    histories = [each.history for each in survey.own]
    is_leaving_original = survey.is_copy or any(each.adopted for each in histories)
    for other in survey.unfollowed:
        if any(str(other.path) in each.distrusted for each in histories):  # the node has run without it before
            continue
        twin = next(filter(other.is_twin_of, survey.own), None)
        if twin is None and (other.blobs_id in needed or other.path == config.named_registry):
            raise _incomplete(survey, other)
        if twin is not None and not is_leaving_original and other.lineage.is_newer_than(twin.lineage):
            raise Unproven(Message("ownership.older-twin", older=names_of([twin]), newer=names_of([other])))


def _refuse_shared(config: NodeConfig, survey: Survey) -> None:
    if survey.uncopied:
        raise Unproven(Message("ownership.shared-disks", copy=describe_copy(survey), disks=names_of(survey.uncopied)))
    for copy, original in survey.originals.items():
        for name in _SHARABLE:
            with suppress(OSError):  # one of them lacks it, so they do not share it
                if os.path.samestat(os.stat(copy.path / name), os.stat(original.path / name)):
                    raise Unproven(Message("ownership.linked", copy=copy.path / name, original=original.path / name))
    registry = config.named_registry
    if has_outer_registry(config) and config.given and registry not in config.given and survey.at(registry) is None:
        raise Unproven(Message("ownership.shared-registry", copy=describe_copy(survey), registry=registry))


def refuse_foreign_registry(config: NodeConfig, mirror: Directory) -> None:
    """Raise Unproven if another node has been founded or restored at the path of this node's registry."""
    path = config.named_registry
    registry = probe_all([path], limits.mirror_files_seconds)[path] if has_outer_registry(config) else None
    if (
        registry
        and registry.stamp
        and registry.stamp.node != mirror.node
        and conflicts_with(mirror.history, [registry])
    ):
        raise Unproven(Message("ownership.foreign-registry", path=path))


def _incomplete(survey: Survey, other: Directory) -> Unproven:
    if survey.is_copy:
        return Unproven(Message("ownership.incomplete-copy", copy=describe_copy(survey), path=other.path))
    return Unproven(Message("ownership.unnamed-disk", path=other.path, home=str(survey.home)))


def describe_copy(survey: Survey) -> Message:
    copy, original = next(iter(survey.originals.items()))
    return Message("ownership.copy", copy=names_of([copy]), original=names_of([original]))


def conflicts_with(history: History, directories: Iterable[Directory]) -> list[Directory]:
    """The directories that hold something that this history has not written."""

    def conflicts(directory: Directory) -> bool:
        if directory.adoption in history.adopted.items():
            return False
        if directory.stamp is not None:
            return not history.lineage.contains(directory.lineage.mark)
        return not directory.has_stamp_file and (directory.blobs_id or b"").hex() in history.inherited

    return [each for each in directories if not each.is_inner_mirror and conflicts(each)]


def refuse_diverged(survey: Survey, mirror: Directory, conflicts: Sequence[Directory]) -> None:
    """Raise Unproven for conflicts that the operator cannot accept, because that would destroy the other history.

    A disk without metadata may be taken over: blobs are named by their digests, and mean the same in every history.
    """
    ours = mirror.history.lineage
    for each in conflicts:
        has_metadata = each.is_registry or any(it.node and it.path.is_relative_to(each.path) for it in survey.own)
        is_other_fork = each.lineage.origin != ours.origin and (each.lineage.is_fork or ours.is_fork)
        if (is_other_fork and each in survey.uncopied) or (has_metadata and not each.lineage.continues(ours)):
            raise Unproven(Message("ownership.cannot-merge", histories=describe_diverged(mirror, conflicts)))


def outdated(mirror: Directory, conflicts: Sequence[Directory]) -> Unproven:
    lineage = mirror.history.lineage
    number = number_for(mirror.node, lineage, conflicts)
    if all(each.lineage.continues(lineage) for each in conflicts):
        message = Message("ownership.outdated", path=mirror.path, disks=names_of(conflicts), number=number)
    else:
        message = Message("ownership.diverged-blobs", histories=describe_diverged(mirror, conflicts), number=number)
    return Unproven(message, number)


def outgrown(config: NodeConfig, node: str, lineage: Lineage) -> Unproven:
    number = number_for(node, lineage)
    return Unproven(Message("ownership.outgrown", path=config.named_data, name=config.name, number=number), number)


def number_for(node: str, lineage: Lineage, conflicts: Sequence[Directory] = ()) -> int:
    """The number for --accept-data-loss. It is the same for each refused start, and changes once it is used."""
    facts = (node, lineage.epoch, lineage.confirmed, sorted(each.lineage.mark for each in conflicts))
    return _NUMBERS[int.from_bytes(digest_of(repr(facts).encode())) % len(_NUMBERS)]


def describe_diverged(mirror: Directory, conflicts: Sequence[Directory]) -> Message:
    return Message("ownership.diverged", one=names_of([mirror]), others=names_of(conflicts))


def names_of(directories: Iterable[Directory]) -> str:
    """Each disk once, by its outermost directory."""
    paths: list[Path] = [each.path.parent if each.is_inner_mirror else each.path for each in directories]
    return ", ".join(dict.fromkeys(str(path) for path in paths if path.parent not in paths))
