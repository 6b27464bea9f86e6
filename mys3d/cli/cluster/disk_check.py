"""`doctor --disks`: measures the disks of a node, or those of some directories, and prints what that shows.

Invariant: one disk is measured at a time, and each only once, unless it seems to be slow. A disk that a running node
has taken out of service is left alone.
"""

import os
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

import click
from msgspec.structs import asdict, replace

from mys3d.admin import calls
from mys3d.cli.client import call
from mys3d.cli.cluster import disk_findings
from mys3d.cli.configuration import config_of, data_directory
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory, read_node
from mys3d.cli.output import echo, json_of
from mys3d.cli.profiles import refuse_profile
from mys3d.cli.suggestions import with_data
from mys3d.cli.tables import print_table
from mys3d.config.minio_server import expanded
from mys3d.disks.devices import Declared
from mys3d.errors import Unavailable
from mys3d.messages.units import size
from mys3d.node.offline.disk_speed import Measurement, Outcome, Target, measure
from mys3d.node.offline.doctor import marked_directories


class _Subject(NamedTuple):
    """The directories to measure, and what their node says about them."""

    targets: Sequence[Target]
    name: str = "this machine"
    failed: Collection[str] = ()  # the paths of those that are out of service
    acknowledged: Declared = ()


def check_disks(data: str | None, patterns: Sequence[str], as_json: bool) -> Exit:
    """Measure the directories of `patterns`, or else the disks of the node, and print the result."""
    with as_failures(Unavailable, OSError):
        subject = _Subject(_named(data, patterns)) if patterns else _of_node(data_directory(data))
        results = _measure_all(subject)
        real_paths = {path: each.real_path for path, each in results.items()}
        warnings = disk_findings.host_warnings(subject.name, subject.acknowledged, real_paths)
    found = {path: each for path, each in results.items() if each.outcome is not Outcome.SAME_DISK}
    sentences = list(disk_findings.sentences(found))
    warnings += disk_findings.warnings(found)
    if as_json:
        disks = [{"path": path, **_fields(each)} for path, each in found.items()]
        echo(
            json_of({"sentences": sentences, "warnings": warnings, "disks": disks, "unproven": disk_findings.UNPROVEN})
        )
    else:
        print_table([("PATH", "DISK", "CLASS", "WRITE", "READ", "SYNCS"), *(_row(*each) for each in found.items())])
        echo(*(f"not checked: {each}" for each in disk_findings.UNPROVEN), err=True)
        echo(*(f"warning: {each}" for each in warnings), err=True)
        echo(*map(with_data, sentences or [disk_findings.conclusion(found, has_warnings=bool(warnings))]))
    return Exit.FAILED if sentences else Exit.OK


def _named(data: str | None, patterns: Sequence[str]) -> list[Target]:
    if data is not None:
        raise click.UsageError("name either a node with --data, or directories")
    if not all(patterns):
        raise click.UsageError("expected the path of a directory, found an empty argument")
    refuse_profile(data)
    try:
        paths = [os.path.abspath(path) for pattern in patterns for path in expanded(pattern)]
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    return [Target(os.fsencode(path)) for path in dict.fromkeys(paths)]


def _of_node(directory: Path) -> _Subject:
    if is_dev_directory(directory):
        return _Subject([Target(os.fsencode(directory))])
    if not (directory / IDENTITY_NAME).exists():
        hint = "name the node's directory with --data DIR, or the directories to measure: mys3d doctor --disks PATH..."
        raise Failure(f"{directory} belongs to no node", hint, Exit.NOT_FOUND)
    config, failed = config_of({"data": str(directory)}), dict[str, str]()
    if (running := read_node(directory)) is not None:
        disks = (
            disk
            for node in call(directory, calls.ListDisks()).nodes
            if node.name == running.name
            for disk in node.disks
        )
        out = (disk for disk in disks if disk.state in ("offline", "leaving") and not disk.reason.is_empty)
        failed = {disk.path: disk.mount_point for disk in out}
    classes = tuple((os.fsencode(path), name) for path, name in config.disk_classes)
    points = tuple(os.fsencode(point) for point in failed.values() if point)
    targets = [Target(os.fsencode(path), markers, classes, points) for path, markers in marked_directories(config)]
    return _Subject(targets, config.name if running is None else running.name, set(failed), config.acknowledged)


def _measure_all(subject: _Subject) -> dict[str, Measurement]:
    """Only the measuring process may touch a directory, so its disk is known only afterwards."""
    echo("measuring one disk after the other, each for several seconds", err=True)
    by_path, found = {os.fsdecode(target.path): target for target in subject.targets}, dict[str, Measurement]()
    for path, target in by_path.items():
        if path in subject.failed:
            found[path] = Measurement(Outcome.OUT_OF_SERVICE)
            continue
        known = tuple(each.disk for each in found.values() if each.outcome is not Outcome.SAME_DISK)
        found[path] = measure(replace(target, known_disks=known))
        if found[path].outcome is Outcome.MEASURED:
            echo(f"measured {path}", err=True)
    for path in [path for path in found if any(disk_findings.slow_actions(found, path))]:
        echo(f"measuring {path} again, because other work may have slowed it", err=True)
        found[path] = _better(found[path], measure(by_path[path]))
    return found


def _better(first: Measurement, second: Measurement) -> Measurement:
    if second.outcome is not Outcome.MEASURED:
        return second
    return replace(
        second,
        write_bytes_per_second=max(first.write_bytes_per_second, second.write_bytes_per_second),
        read_bytes_per_second=max(first.read_bytes_per_second, second.read_bytes_per_second),
    )


def _fields(found: Measurement) -> dict[str, object]:
    return {name: value for name, value in asdict(found).items() if name != "real_path"}


def _row(path: str, found: Measurement) -> tuple[str, ...]:
    speeds = (f"{size(each)}/s" for each in (found.write_bytes_per_second, found.read_bytes_per_second))
    figures = (*speeds, f"{found.syncs_per_second:,.0f}/s") if found.outcome is Outcome.MEASURED else ("-", "-", "-")
    return path, found.disk or "-", found.disk_class or "-", *figures
