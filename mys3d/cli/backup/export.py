"""`export`: writes the objects of a backup, or of stopped nodes, as plain files.

Invariant: the plan is printed before anything is written, and the source is never written to. Exit code 0 means that
every selected object was exported, from metadata that is known to be complete.
"""

import base64
import errno
import json
import os
import shlex
import sqlite3
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, aclosing, closing, contextmanager
from dataclasses import asdict, dataclass
from itertools import islice
from pathlib import Path
from typing import Any, Final

import click
import msgspec
import trio

from mys3d import limits
from mys3d.auth.data_keys import KEY_BYTES
from mys3d.auth.transit import Transit
from mys3d.backup import format as form
from mys3d.backup.export import destination, job, sources
from mys3d.backup.export.destination import FAILURES, OBJECTS, STATE, Destination
from mys3d.backup.export.inventory import Inventory
from mys3d.backup.export.plan import NoSuchBucket, NoSuchSnapshot, OtherExport, Plan, Selection
from mys3d.backup.export.reading import Keys, ObjectReader
from mys3d.backup.export.sources import Source
from mys3d.backup.format import Manifest
from mys3d.backup.places import Place
from mys3d.cli.backup.choosing import choose_backup, series_option
from mys3d.cli.backup.destinations import Telling, at_option, failing_plainly, place_to_salvage, say_plan
from mys3d.cli.backup.restore import open_secrets
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory
from mys3d.cli.output import echo, progress_display
from mys3d.cli.subcommands import refuse_bare_word
from mys3d.config import NodeConfig
from mys3d.config.saved_text import decode
from mys3d.filesystem import modes
from mys3d.filesystem.durable import is_file, list_matching
from mys3d.messages.units import size
from mys3d.node.logs import set_up_logging
from mys3d.node.mirror_lists import finding
from mys3d.node.offline import cluster
from mys3d.registry.codec import RowDamaged
from mys3d.s3.dates import iso_date
from mys3d.web.client import HttpClient

_LISTED_MAX: Final = 20  # renamed objects, and failures, that are printed; the files list all
_SCAN_REPORT_SECONDS: Final = 5.0
_KEY_FILE_BYTES_MAX: Final = 100
_AGAIN: Final = "run the same command again to continue"


@dataclass(frozen=True, slots=True)
class _Options:
    which: str | None
    series: str | None
    at: str | None
    buckets: tuple[str, ...]
    prefix: str
    versions: bool
    snapshot: str | None
    portable: bool
    key_files: tuple[Path, ...]
    no_secret_key: bool
    config: str | None
    force: bool
    dry_run: bool
    as_json: bool


@dataclass(frozen=True, slots=True)
class _Input:
    """An open source."""

    source: Source
    config: NodeConfig
    backup: tuple[Place, Manifest] | None = None  # None: the disks of a cluster


@click.command()
@click.argument("source", nargs=-1, required=True)
@click.argument("to", type=click.Path(file_okay=False))
@click.option("--backup", "which", metavar="NAME", help="Which backup, as `mys3d backup` named it [the newest].")
@series_option
@at_option
@click.option("--bucket", "buckets", metavar="NAME", multiple=True, help="Only this bucket; may be repeated.")
@click.option("--prefix", metavar="TEXT", default="", help="Only keys that begin with this.")
@click.option("--versions", is_flag=True, help="Also write older versions, to TO/_versions.")
@click.option("--snapshot", metavar="NAME", help="Write this snapshot instead, of each bucket that has it.")
@click.option("--portable", is_flag=True, help="Use only names that Windows, macOS and exFAT accept.")
@click.option(
    "--sse-c-key", "key_files", metavar="FILE", multiple=True, type=click.Path(path_type=Path),
    help="A client's SSE-C key, 32 bytes or their Base64; may be repeated.",
)  # fmt: skip
@click.option("--no-secret-key", is_flag=True, help="Root's secret key is lost: skip the objects that need it.")
@click.option("--config", metavar="FILE", help="The configuration file [MYS3D_CONFIG, ./cluster.toml when it exists].")
@click.option("--force", is_flag=True, help="Start although TO seems to have too little free space.")
@click.option("--dry-run", is_flag=True, help="Print the plan and write nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.pass_context
def export(context: click.Context, /, source: tuple[str, ...], to: str, **flags: Any) -> None:
    """Write the objects of a backup, or of stopped nodes, as plain files: TO/BUCKET/KEY.

    SOURCE is what `mys3d backup` was given, or the directories of one or more stopped nodes of a cluster. It is only
    read. Run the command again to continue an interrupted export. Exit code 8: some objects were not exported, or the
    source may lack the latest writes.
    """
    refuse_bare_word(to)
    options, root = _Options(**flags), Path(to).expanduser().resolve()
    if Path(to).parts[:1] in (("http:",), ("https:",), ("s3:",)):
        raise Failure(f"expected a directory as the destination, found {to}", "mys3d help export", Exit.USAGE)
    if any(0xD800 <= ord(character) <= 0xDFFF for character in options.prefix):
        raise Failure("expected UTF-8 text after --prefix", code=Exit.USAGE)
    if options.snapshot is not None and options.versions:
        raise Failure("a snapshot has no older versions: expected either --snapshot or --versions", code=Exit.USAGE)
    modes.keep_private()
    set_up_logging("error")
    try:
        with failing_plainly(), _explaining(root), ExitStack() as stack:
            customer_keys = [_customer_key(path) for path in options.key_files]
            inventory = stack.enter_context(closing(Inventory()))
            opened = _open_source(stack, inventory, source, root, options)
            summary = trio.run(_export, inventory, opened, root, options, customer_keys)
    except KeyboardInterrupt:
        echo(f"interrupted: {_AGAIN}", err=True)
        context.exit(Exit.INTERRUPTED)
    echo(json.dumps(summary) if options.as_json else _conclusion(summary, root, options))
    context.exit(Exit.DEGRADED if summary["failed_count"] or summary["doubts"] else Exit.OK)


@contextmanager
def _explaining(root: Path) -> Iterator[None]:
    """Give each way in which an export ends early its message and exit code."""
    try:
        yield
    except cluster.Refused as error:
        raise Failure(str(error), error.remedy, Exit.REFUSED) from error
    except (cluster.NoNode, NoSuchBucket, NoSuchSnapshot) as error:
        raise Failure(str(error), code=Exit.NOT_FOUND) from error
    except OtherExport as error:
        hint = "choose an empty directory, or continue from the same source, with its --backup NAME and --snapshot NAME"
        raise Failure(f"{root} holds another export: {error}", hint, Exit.REFUSED) from error
    except destination.Busy as error:
        raise Failure(str(error), "wait until it has ended", Exit.REFUSED) from error
    except sources.SourceUnreachable as error:
        raise Failure(f"the backup cannot be reached: {error}", _AGAIN, Exit.UNREACHABLE) from error
    except RowDamaged as error:
        raise Failure(f"the metadata of the source cannot be read: {error}") from error
    except sqlite3.OperationalError as error:
        hint = "set TMPDIR to a directory with more free space"
        raise Failure(f"the temporary database of the export failed: {error}", hint) from error


def _open_source(stack: ExitStack, inventory: Inventory, texts: Sequence[str], root: Path, options: _Options) -> _Input:
    backups = [text for text in texts if "://" in text or _is_backup(Path(text).expanduser())]
    if backups and len(texts) > 1:
        raise Failure(f"{backups[0]} is a backup, and cannot be combined with other sources", code=Exit.USAGE)
    if backups:
        _refuse_overlap(root, [] if "://" in texts[0] else [Path(texts[0]).expanduser()])
        place, config = place_to_salvage(texts[0], options.at), config_of({"config": options.config})
        manifest = choose_backup(place, texts[0], options.which, options.series)
        return _Input(sources.load_backup(inventory, place, manifest, _warn), config, (place, manifest))
    paths = [Path(text).expanduser().absolute() for text in texts]
    disks = [(disk, config_of({"data": str(disk), "config": options.config})) for disk in _disks_in(paths)]
    nodes = stack.enter_context(closing(cluster.StoppedNodes(disks, _warn)))
    if options.which is not None or options.series is not None or options.at is not None:
        raise Failure(
            f"--backup, --series and --at choose among backups, but {texts[0]} belongs to a node", code=Exit.USAGE
        )
    _refuse_overlap(root, [*paths, *nodes.directories])
    return _Input(sources.load_nodes(inventory, nodes, _ScanProgress()), disks[0][1])


def _is_backup(path: Path) -> bool:
    """Either sign is enough, so one that cannot be looked up is no error."""
    return os.path.isfile(path / form.HEAD) or all(os.path.isdir(path / each) for each in (form.BACKUPS, form.ROWS))


def _disks_in(paths: Sequence[Path]) -> Iterator[Path]:
    """The directory of `mys3d dev` stands for all of its nodes."""
    for path in paths:
        nodes = list(filter(finding.node_in, list_matching(path, "n*"))) if is_dev_directory(path) else []
        yield from nodes or [path]


def _refuse_overlap(root: Path, directories: Sequence[Path]) -> None:
    """Also catches a forgotten destination, where the last source would be taken for it."""
    hint = "name a directory of its own as the last argument: mys3d export SOURCE... TO"
    disk_files = (IDENTITY_NAME, "directory.json", "blobs/directory.json")
    if _is_backup(root) or is_dev_directory(root) or any(is_file(root / name) for name in disk_files):
        raise Failure(f"the destination {root} holds a backup or the files of a node", hint, Exit.REFUSED)
    for directory in (each.resolve() for each in directories):
        if root.is_relative_to(directory) or directory.is_relative_to(root):
            raise Failure(f"the destination {root} overlaps with the source {directory}", hint, Exit.REFUSED)


def _customer_key(path: Path) -> bytes:
    """Raises OSError."""
    with path.expanduser().open("rb") as file:
        data = file.read(_KEY_FILE_BYTES_MAX)
    try:
        key = data if len(data) == KEY_BYTES else base64.b64decode(decode(data).strip(), validate=True)
    except ValueError:  # it is not text, or not Base64
        key = b""
    if len(key) != KEY_BYTES:
        raise Failure(f"expected a key of {KEY_BYTES} bytes or its Base64 in {path}", code=Exit.USAGE)
    return key


async def _export(
    inventory: Inventory, opened: _Input, root: Path, options: _Options, customer_keys: Sequence[bytes]
) -> dict[str, Any]:
    """Plan, and write unless it is a dry run. Return the summary."""
    source, kms = opened.source, opened.config.kms
    echo(f"source: {source.description}, as of {iso_date(source.changed_at)}", err=True)
    for doubt in source.doubts:
        _warn(doubt)
    plan = Plan(inventory, Selection(options.buckets, options.prefix, options.versions, options.snapshot))
    if options.snapshot is not None:
        echo(f"snapshot: {options.snapshot} of {', '.join(plan.buckets)}", err=True)
    plan.resume(destination.exported_earlier(root))
    async with aclosing(HttpClient()) as http:
        server = None if kms is None else Transit(http, kms)
        keys = Keys(_openers(opened, plan, options), server, customer_keys, opened.config.minio_kms_secret)
        reader = ObjectReader(inventory, source.read, keys)
        free_bytes, block_bytes = destination.space_at(root)
        plan.check(reader, block_bytes)
        _show_plan(plan, root, free_bytes, options)
        if options.dry_run:
            job.rehearse(plan, destination.assumed_rules(root, is_portable=options.portable))
        written = (0, 0) if options.dry_run else await _write(plan, reader, root, options)
    summary = {"source": source.description, "as_of": iso_date(source.changed_at), "doubts": list(source.doubts)}
    summary |= asdict(plan.totals) | {
        "free_bytes": free_bytes,
        "written_count": written[0],
        "written_bytes": written[1],
    }
    return summary | _report(plan, None if options.dry_run else root / STATE)


def _openers(opened: _Input, plan: Plan, options: _Options) -> Sequence[bytes] | None:
    """Root's secret key is asked for only if an object needs it."""
    if opened.backup is None or options.no_secret_key or not plan.needs_key_ring():
        return opened.source.openers
    place, manifest = opened.backup
    if options.dry_run and opened.config.secret_key is None:
        echo(f"encrypted objects will need the secret key of {manifest.secrets.access_key}", err=True)
        return ()
    return open_secrets(place, manifest, opened.config.secret_key, "skip the objects that need it: --no-secret-key")[0]


def _show_plan(plan: Plan, root: Path, free_bytes: int, options: _Options) -> None:
    """Ends the command if the destination is too small."""
    totals = plan.totals
    say_plan(
        totals.objects_count,
        totals.objects_bytes,
        totals.pending_bytes,
        f"write to {root} ({size(free_bytes)} free)",
    )
    if totals.earlier_count:
        echo(f"{totals.earlier_count:,} of them were exported earlier", err=True)
    if unreadable_count := totals.objects_count - totals.earlier_count - totals.pending_count:
        echo(f"{unreadable_count:,} of them cannot be exported", err=True)
    if totals.needed_bytes > free_bytes:
        problem = f"{root} has {size(free_bytes)} free, and the export needs about {size(totals.needed_bytes)}"
        if not options.dry_run and not options.force:
            raise Failure(
                problem, "free some space, select less with --bucket or --prefix, or add --force", Exit.REFUSED
            )
        _warn(problem)


async def _write(plan: Plan, reader: ObjectReader, root: Path, options: _Options) -> tuple[int, int]:
    """Return the objects and bytes that were written."""
    try:
        with closing(Destination(root, is_portable=options.portable)) as opened:
            if not opened.is_private:
                _warn(f"{root} does not keep file modes: other accounts may be able to read the files")
            if not opened.keeps_times:
                _warn(f"modification times cannot be set in {root}: they are only in {OBJECTS}")
            with progress_display(limits.progress_shown_seconds) as show:
                run = job.Job(plan, reader, opened, Telling(show, plan.totals.pending_bytes, "objects"))
                await run.run()
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            raise Failure(f"the destination {root} is full", f"free some space, and {_AGAIN}") from error
        raise Failure(f"cannot write to {root}: {error.strerror or error}", f"correct that, and {_AGAIN}") from error
    return run.written_count, run.written_bytes


def _report(plan: Plan, state: Path | None) -> dict[str, Any]:
    """Print the first renamed objects and failures; return them with their counts."""
    renamed, failures = list(islice(plan.renamed(), _LISTED_MAX)), list(islice(plan.failures(), _LISTED_MAX))
    renamed_count, failed_count = plan.counts()
    echo(*(f"renamed: {each.bucket}/{each.key} -> {each.path}" for each in renamed), err=True)
    if renamed_count > len(renamed):
        where = "" if state is None else f"; all are in {state / OBJECTS}"
        echo(f"{renamed_count - len(renamed):,} more are renamed{where}", err=True)
    for each in failures:
        version = "" if each.version_id == "null" else f" (version {each.version_id})"
        echo(f"not exported: {each.bucket}/{each.key}{version}: {each.reason}", err=True)
    if failed_count > len(failures):
        where = "" if state is None else f"; all are in {state / FAILURES}"
        echo(f"{failed_count - len(failures):,} more are not exported{where}", err=True)
    return {
        "renamed_count": renamed_count,
        "renamed": [{"bucket": each.bucket, "key": each.key, "path": each.path} for each in renamed],
        "failed_count": failed_count,
        "failures": msgspec.to_builtins(failures),
    }


def _conclusion(summary: dict[str, Any], root: Path, options: _Options) -> str:
    if options.dry_run:
        return "nothing was written"
    exported_count = summary["objects_count"] - summary["failed_count"]
    doubt = "; the source may lack objects, see the warning above" if summary["doubts"] else ""
    return f"{exported_count:,} of {summary['objects_count']:,} objects are in {shlex.quote(str(root))}{doubt}"


def _warn(text: str) -> None:
    echo(f"warning: {text}", err=True)


class _ScanProgress:
    """Says every few seconds how many volumes were searched for blobs."""

    def __init__(self) -> None:
        self._last = time.monotonic()

    def __call__(self, done: int, total: int) -> None:
        if time.monotonic() - self._last >= _SCAN_REPORT_SECONDS:
            self._last = time.monotonic()
            echo(f"listing blobs: {done:,} of {total:,} volumes", err=True)
