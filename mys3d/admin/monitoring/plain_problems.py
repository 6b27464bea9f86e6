"""Words the problems of a status for people: one for each disk that has failed, with the disk's name and one next step.

Invariant: the records of the status stay as they are, for programs and metrics. Each of them is in exactly one plain
problem, which is as severe as the worst one in it. Like `summary`, this needs only the status, also of an older node.
Source: docs/decisions/0141-one-failure-is-one-problem.md.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import PurePath
from typing import Final

from mys3d import limits
from mys3d.admin.calls import ClusterStatus, NodeState
from mys3d.admin.monitoring.disk_failures import Failure, failure_of
from mys3d.admin.monitoring.plain_coding import without_coding_terms
from mys3d.config.sources import BESIDE_MINIO
from mys3d.disks.labels import Drive, harmless
from mys3d.health.states import DiskState, command_directory, mount_name
from mys3d.messages import Message, verbatim
from mys3d.model.problems import Explanation, Kind, Problem, Severity

# Names of templates. These follow from a failed disk of their node, and need no step of their own.
_OF_METADATA: Final = frozenset({"mirrors-coming", "mirrors-blocked"})
_RESTORING: Final = frozenset({"shards-rebuilding", "shards-coming", "disk-copies-coming", "copies-coming"})
_BLOCKED: Final = frozenset({"shards-blocked", "shards-blocked-full", "disk-copies-blocked", "copies-blocked"})
_WAITING: Final = frozenset(
    {"shards-away-disk", "shards-away-disk-no-plan", "shards-unchecked", "copies-unchecked", "disks-unchecked"}
)
# These follow from a failed disk of any node, unless a node is down too.
_OF_CLUSTER: Final = frozenset(
    {"shards-unreadable", "shard-moves-blocked", "conversion-blocked", "survive-unmet", "survive-unmet-moving"}
)
# The steps for a disk that is not there, and for causes that need no other disk. Any other disk is exchanged.
_MOUNTS: Final = {Failure.MISSING: "plain_problems.mount", Failure.FOREIGN: "plain_problems.mount-own"}
_STEPS: Final = {
    Failure.BEHIND_BIND_MOUNT: "plain_problems.mount-on-host",
    Failure.NO_SPACE: "plain_problems.free-space",
    Failure.DENIED: "plain_problems.grant-access",
    Failure.REOPENING: "plain_problems.wait",
    Failure.UNKNOWN: "plain_problems.look-up",
}
# A container keeps what was mounted at its start, so these steps need its restart.
_IN_CONTAINER: Final = {
    "plain_problems.exchange": "plain_problems.exchange-on-host",
    "plain_problems.mount": "plain_problems.mount-on-host",
    "plain_problems.mount-own": "plain_problems.mount-own-on-host",
    "plain_problems.rescue": "plain_problems.rescue-on-host",
}
# The text and the risk of other problems of one directory. Empty: the risk of the record is plain already.
_REWORDED: Final = {
    "disk-full": ("plain_problems.full", "plain_problems.full-risk"),
    "disk-full-of-few": ("plain_problems.full", "plain_problems.full-risk"),
    "at-capacity": ("plain_problems.at-capacity", "plain_problems.full-risk"),
    "at-capacity-of-few": ("plain_problems.at-capacity", "plain_problems.full-risk"),
    "disk-filling": ("plain_problems.filling", ""),
    "disk-damages": ("plain_problems.damages", ""),
    "unreadable-volumes": ("plain_problems.unreadable-files", "plain_problems.unreadable-files-risk"),
}
_CLAUSES: Final = {
    "status.shards-missing": "plain_problems.data-missing",
    "status.shards-unreadable": "troubles.unreadable",
    "status.shards-together": "plain_problems.data-together",
    "status.rebalancing": "plain_problems.data-moving",
    "troubles.shards-checking": "plain_problems.data-unchecked",
}
_WITH_CLAUSES: Final = ("status.clauses", "status.shards-need-disks", "status.shards-need-nodes")


@dataclass(frozen=True, slots=True)
class PlainProblem:
    record: Problem  # its kind and subject identify it
    explanation: Explanation
    parts: tuple[Problem, ...] = ()  # further records that it stands for
    disk: Message | None = None  # the name of the disk that it is about
    blocked: tuple[Problem, ...] = ()  # of `parts`: restoring has stopped, although enough disks remain

    @property
    def severity(self) -> Severity:
        return min((each.severity for each in (self.record, *self.parts)), key=list(Severity).index)


@dataclass(frozen=True, slots=True)
class _FailedDisk:
    node: NodeState
    directories: Sequence[DiskState]
    records: Sequence[Problem]  # one for each of these

    @property
    def is_offline(self) -> bool:
        """False: only its copy of the metadata has failed."""
        return any(each.state == "offline" for each in self.directories)

    @property
    def has_lost_blobs(self) -> bool:
        return any(each.state == "offline" and each.holds_blobs for each in self.directories)

    @property
    def is_ambiguous(self) -> bool:
        """True if only metadata has failed that lies on two disks, so that this disk may be the healthy one."""
        return not self.has_lost_blobs and self.directories[0].has_separate_registry


def plain_problems(status: ClusterStatus) -> list[PlainProblem]:
    """Return the problems in the order of the status, which has the most urgent first."""
    failed = list(_failed_disks(status))
    rest = [each for each in status.problems if all(each not in disk.records for disk in failed)]
    consequences = [[each for each in rest if _follows_from(each, disk, failed, status)] for disk in failed]
    plain = []
    for disk, caused in zip(failed, consequences, strict=True):
        parts = (*disk.records[1:], *(each for each in caused if each in rest))
        rest = [each for each in rest if each not in caused]
        name = disk_name(disk.node.name, disk.directories)
        blocked = (each for each in parts if each.template in _BLOCKED and not _is(disk, "disk-offline-needed"))
        explanation = _explain(disk, name, caused, failed, status)
        plain.append(PlainProblem(disk.records[0], explanation, parts, name, tuple(blocked)))
    places = {id(record): place for place, record in enumerate(status.problems)}
    plain += _reworded(rest, status)
    return sorted(plain, key=lambda each: min(places[id(record)] for record in (each.record, *each.parts)))


def plain_sentence(sentence: Message) -> Message:
    """Return the sentence of a status without the terms of erasure coding."""
    if sentence.id in _CLAUSES:
        return Message(_CLAUSES[sentence.id])
    if not sentence.is_a(*_WITH_CLAUSES) or sentence.find(*_CLAUSES) is None:
        return sentence
    clauses, cause = sentence.values.get("clauses"), sentence.values.get("cause")
    if isinstance(clauses, tuple):
        return Message(
            sentence.id, clauses=tuple(plain_sentence(each) for each in clauses if isinstance(each, Message))
        )
    return Message(sentence.id, cause=plain_sentence(cause)) if isinstance(cause, Message) else sentence


def disk_name(node: str, directories: Sequence[DiskState]) -> Message:
    """Name the disk of these directories by its mount points, its node and its drives."""
    points = tuple(dict.fromkeys(mount_name(own_mount_point(each), each.path) for each in directories))
    if drives := drive_names(directories[0].drives):
        return Message("plain_problems.disk-with-drives", point=points, node=node, drives=drives)
    return Message("plain_problems.disk", point=points, node=node)


def own_mount_point(disk: DiskState) -> str:
    """Return its mount point. Empty: it was on the root, which has not failed if another disk now covers its path."""
    is_covered = disk.mount_point == "/" and failure_of(disk.reason) is Failure.FOREIGN
    return "" if is_covered else disk.mount_point


def drive_names(drives: Sequence[Drive]) -> tuple[Message, ...]:
    """The texts come from another process or from a file, so they are made harmless again."""

    def name(model: str, serial: str) -> Message:
        if model and serial:
            return Message("plain_problems.model-and-serial", model=model, serial=serial)
        return Message("plain_problems.serial", serial=serial) if serial else verbatim(model)

    named = drives if len(drives) <= limits.drives_named_max else ()
    return tuple(name(harmless(each.model), harmless(each.serial)) for each in named)


def short_path(disk: DiskState) -> str:
    """Return the shortest path by which the disk commands know a directory."""
    if not disk.holds_blobs:
        return disk.path
    path = PurePath(mount_name("", disk.path))
    return str(path.parent if path.name == BESIDE_MINIO and path.parent.name else path)


def _failed_disks(status: ClusterStatus) -> Iterator[_FailedDisk]:
    """A drive that is gone leaves its name to the next one, so the drives have to be equal too."""
    records = {each.subject: each for each in status.problems if each.kind == Kind.DISK_OFFLINE}
    for node in status.nodes:
        disks: dict[object, list[DiskState]] = defaultdict(list)
        for each in sorted(node.disks, key=lambda each: each.state != "offline"):
            if f"{node.name}:{each.path}" in records:
                disks[each.disk or mount_name(each.mount_point, each.path), each.drives].append(each)
        for directories in disks.values():
            yield _FailedDisk(node, directories, [records[f"{node.name}:{each.path}"] for each in directories])


def _follows_from(problem: Problem, disk: _FailedDisk, failed: Sequence[_FailedDisk], status: ClusterStatus) -> bool:
    name, template = disk.node.name, problem.template
    if template in _OF_METADATA:
        return problem.subject == name
    if not disk.has_lost_blobs:
        return False
    if template in _RESTORING | _BLOCKED | _WAITING:
        nodes = set((problem.subject or problem.values.get("nodes", "")).split(", "))
        return name in nodes and nodes <= {each.node.name for each in failed if each.has_lost_blobs}
    if problem.kind in (Kind.DISK_ERRORS, Kind.DISK_FILLING):
        return any(problem.subject == each.subject for each in disk.records)
    if not all(node.reachable for node in status.nodes):
        return False
    if template == "blobs-unfound":  # after fewer failures than the copies survive, it has another cause
        return _may_have_all_copies(failed, status)
    return template in _OF_CLUSTER


def _may_have_all_copies(failed: Sequence[_FailedDisk], status: ClusterStatus) -> bool:
    """True if as many nodes as a blob has homes have each lost as many disks as it has copies there."""
    counts = Counter(each.node.id for each in failed if each.has_lost_blobs)
    return sum(count >= status.copies_per_node for count in counts.values()) >= status.copies.target


def _explain(
    disk: _FailedDisk, name: Message, caused: Sequence[Problem], failed: Sequence[_FailedDisk], status: ClusterStatus
) -> Explanation:
    failure = failure_of(disk.directories[0].reason)
    what = Message(failure.value)
    if disk.is_ambiguous:
        path = disk.directories[0].metadata_path
        text = Message("plain_problems.split-metadata-out", path=path, node=disk.node.name, what=what)
    elif not disk.is_offline and _awaits_operator(disk.directories[0], failure):  # the cause may be of a former disk
        text = Message("plain_problems.data-directory-out", path=disk.directories[0].metadata_path, disk=name)
    elif not disk.is_offline:
        text = Message("plain_problems.metadata-out", disk=name, what=what)
    elif _works_otherwise(disk, failure):
        paths = tuple(map(short_path, disk.directories))
        text = Message("plain_problems.directory-out", paths=paths, disk=name, what=what)
    else:
        text = Message("plain_problems.disk-out", disk=name, what=what)
    is_needed = any(each.severity is Severity.CRITICAL for each in caused) or _is(disk, "disk-offline-only-copy")
    if is_needed:
        risks = [Message("storage_problems.disk-offline-only-copy-risk")]
    elif disk.has_lost_blobs and not status.tolerance.disks_without_loss and _may_have_all_copies(failed, status):
        risks = [Message("plain_problems.may-have-only-copy")]  # finding the lost objects takes a while
    else:
        risks = list(_risks(disk, caused, status))
    return Explanation(text, Message("plain_problems.risks", risks=tuple(risks)), _step(disk, failure, is_needed))


def _works_otherwise(disk: _FailedDisk, failure: Failure) -> bool:
    """True if the file system of the failed directories is still in use."""
    point = own_mount_point(disk.directories[0])
    if point == "/" and failure is Failure.MISSING:
        return True
    return bool(point) and any(each.mount_point == point and each.state != "offline" for each in disk.node.disks)


def _is(disk: _FailedDisk, template: str) -> bool:
    return any(each.template in (template, f"{template}-elsewhere") for each in disk.records)


def _risks(disk: _FailedDisk, caused: Sequence[Problem], status: ClusterStatus) -> Iterator[Message]:
    count, templates = status.tolerance.disks_without_loss, {each.template for each in caused}
    yield Message("plain_problems.can-lose", count=count) if count else Message("plain_problems.cannot-lose")
    if _is(disk, "disk-offline-needed"):
        yield Message("storage_problems.disk-offline-needed-risk")
    elif templates & _BLOCKED:
        yield Message("plain_problems.restoring-blocked")
    elif templates & _RESTORING:
        yield Message("plain_problems.restoring")


def _step(disk: _FailedDisk, failure: Failure, is_needed: bool) -> Message:
    """Return the step for the first directory. Once that is back, the others are on a disk that works.

    `is_needed`: some objects have no other copy.
    """
    record, first, node = disk.records[0], disk.directories[0], disk.node.name
    if _is(disk, "disk-offline-until-restart"):
        return Message("storage_problems.disk-offline-until-restart-remedy", node=node)
    if disk.is_ambiguous:
        if disk.is_offline or _awaits_operator(first, failure):
            return Message("plain_problems.look-up", command=_command(record, first.metadata_path), node=node)
        return Message("plain_problems.look-up-for-metadata")
    if not disk.is_offline:
        if _awaits_operator(first, failure):
            return Message("plain_problems.use-again", command=_command(record, first.metadata_path), node=node)
        is_full = failure is Failure.NO_SPACE
        return Message("plain_problems.free-space-for-metadata" if is_full else "plain_problems.wait")
    may_be_former = failure is Failure.FOREIGN  # a node forgets a disk that has been replaced
    shares_disk = _works_otherwise(disk, failure) and not may_be_former  # --force would adopt another node's blobs
    if failure in _STEPS:
        step = _STEPS[failure]
    elif is_needed:  # the node keeps such a disk open, so it cannot be unmounted for a repair
        step = "plain_problems.rescue" if failure in _MOUNTS else "plain_problems.rescue-stopped"
    else:
        step = "plain_problems.use-again" if shares_disk else _MOUNTS.get(failure, "plain_problems.exchange")
    step = _IN_CONTAINER.get(step, step) if first.is_held_by_container else step
    message = Message(step, command=_command(record, short_path(first), is_forced=shares_disk), node=node)
    return Message("plain_problems.force-if-former", step=message) if may_be_former else message


def _awaits_operator(disk: DiskState, failure: Failure) -> bool:
    """True for a data directory beside the blobs, which the node does not fill by itself once it is empty."""
    blobs, metadata = PurePath(disk.path), PurePath(disk.metadata_path or disk.path)
    return failure is not Failure.NO_SPACE and not (blobs.is_relative_to(metadata) or metadata.is_relative_to(blobs))


def _command(record: Problem, path: str, *, is_forced: bool = False) -> Message:
    """`is_forced`: the path is known to share its disk, which the command would otherwise refuse."""
    may_be_elsewhere = record.template.endswith("-elsewhere") or record.template == "mirror-failed"
    if not may_be_elsewhere:
        return Message("plain_problems.forced-command" if is_forced else "plain_problems.command", path=path)
    command = "plain_problems.forced-command-elsewhere" if is_forced else "plain_problems.command-elsewhere"
    return Message(command, path=path, data=command_directory(record.values.get("data", "DIR")))


def _reworded(problems: Sequence[Problem], status: ClusterStatus) -> Iterator[PlainProblem]:
    """Name the disk in the problems of a directory, and join those that then say the same."""
    directories = {f"{node.name}:{each.path}": (node.name, [each]) for node in status.nodes for each in node.disks}
    same: dict[tuple[str, Message], list[Problem]] = defaultdict(list)
    for problem in problems:
        if problem.template in _REWORDED and problem.subject in directories:
            same[problem.template, disk_name(*directories[problem.subject])].append(problem)
        elif problem.template == "mirrors-coming":  # its remedy has the inner path of a disk that works
            yield PlainProblem(
                problem, problem.explanation._replace(remedy=Message("plain_problems.wait-for-metadata"))
            )
        else:
            yield PlainProblem(problem, Explanation(*map(without_coding_terms, problem.explanation)))
    for (template, name), (first, *others) in same.items():
        text, risk = _REWORDED[template]
        _, own_risk, remedy = first.explanation
        explanation = Explanation(Message(text, **first.values, disk=name), Message(risk) if risk else own_risk, remedy)
        yield PlainProblem(first, explanation, tuple(others), name)
