"""`backup` and `restore`.        Floor: top. Called by: root.

Law: the plan is printed before anything is written; an interrupted run continues when the command is repeated.
"""

import json
import os
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

import click
import trio

from mys3d import limits, modes
from mys3d.admin import calls
from mys3d.backup import pruning, restoring, sealing, taking
from mys3d.backup.format import BackupDamaged, Manifest, Secrets
from mys3d.backup.places import Bucket, Folder, Place
from mys3d.backup.pruning import Removal
from mys3d.bench.sign import Keys
from mys3d.cli import admin_client
from mys3d.cli.access import root_key
from mys3d.cli.calling import confirm, data_option, wire_of
from mys3d.cli.configuration import config_of, data_directory, node_options
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory, running_nodes
from mys3d.cli.output import ask, echo
from mys3d.cli.suggestions import data_words, with_data
from mys3d.engine.keychain import openers_of
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.units import size, span
from mys3d.node import stopped
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.registry import queries

_READ_SECONDS: Final = 120.0
_NAMES_SHOWN: Final = 20


@click.command()
@click.argument("target", metavar="TO")
@data_option
@click.option("--metadata", is_flag=True, help="Leave the bytes of the objects away.")
@click.option("--keep", type=click.IntRange(min=1), metavar="N", help="Remove all backups older than the newest N.")
@click.option("--dry-run", is_flag=True, help="Print the plan and write nothing.")
@click.option("--yes", is_flag=True, help="Not needed: a backup asks nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.pass_context
def backup(
    context: click.Context, target: str, data: str | None, metadata: bool, keep: int | None, dry_run: bool, yes: bool,
    as_json: bool,
) -> None:  # fmt: skip
    """Copy the whole cluster elsewhere while it serves, as it is at one moment.

    TO is a directory, or http[s]://HOST[:PORT]/BUCKET[/PREFIX] of any S3 store. What an earlier backup left there is
    not copied again. A restore needs root's secret key as it is now: keep it. Exit code 8: blobs without a good copy.
    """
    directory = data_directory(data)
    source, root, place = Source(directory), root_key(directory), place_of(target)
    with failing_plainly(), ExitStack() as stack:
        taking.look(place)
        going = taking.Going(source, None if dry_run else stack.enter_context(taking.working_in(place, say_waiting)))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-backup-")))
        taking.fetch_rows(source, folder, going)
        rows = stack.enter_context(stopped.opened(folder))
        plan, blobs = taking.plan(rows, place, going, has_blobs=not metadata)
        say_plan(plan.objects_count, plan.blobs_bytes, plan.new_bytes, f"to copy to {target}")
        if dry_run:
            gone = said_removal(pruning.foresee(place, rows, keep, has_blobs=not metadata), "to remove") if keep else {}
            echo(json.dumps(asdict(plan) | gone) if as_json else "nothing was written")
            return
        openers = openers_of(queries.keyring(rows), admin_client.cluster_key(source.node.data))
        secrets = sealing.seal(openers, root.access_key, root.secret_key)
        lost = [] if metadata else taking.copy_blobs(source, blobs.left(), place, going, Telling(plan.new_bytes))
        made = taking.write_down(rows, place, going, plan, secrets, lost, has_blobs=not metadata)
    echo(f"backup {made.name} is complete", err=as_json)
    gone = {}
    if keep and not lost:
        with failing_plainly():
            gone = said_removal(pruning.keep_newest(place, made, keep), "removed")
    if as_json:
        echo(json.dumps({"name": made.name, "lost_blobs": len(lost), **asdict(plan), **gone}))
    if lost:
        stay = "; old backups stay, for they may hold earlier versions" if keep else ""
        echo(with_data(f"{len(lost)} blobs have no good copy: `mys3d doctor` names what is damaged{stay}"), err=True)
    context.exit(Exit.DEGRADED if lost else Exit.OK)


class Source:
    """The running node that a backup is read from. Implements backup.taking.Source."""

    def __init__(self, data: Path) -> None:
        self.node: Final = running_nodes(data)[0]

    def hold(self, *, freezes: bool) -> dict[str, Any]:
        answer: dict[str, Any] = json.loads(self._call(calls.HoldBackup(freezes)))
        return answer

    def piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        return self._call(calls.ReadRows(snapshot, file, start, stop))

    def blobs(self, blobs: Sequence[BlobRef]) -> bytes:
        return self._call(calls.ReadBlobs(tuple((blob.digest.hex(), blob.length) for blob in blobs)))

    def _call(self, request: calls.Request) -> bytes:
        try:
            return admin_client.ask_bytes(self.node, *wire_of(request), _READ_SECONDS)
        except Failure as failure:
            if failure.code in (Exit.UNREACHABLE, Exit.TIMEOUT):
                raise Unavailable(failure.message) from failure
            raise


@click.command()
@click.argument("source", metavar="FROM")
@node_options
@click.option("--backup", "which", metavar="NAME", help="Which one, as `mys3d backup` named it [the newest].")
@click.option("--new-secrets", is_flag=True, help="Root's secret key is lost: give every access key another secret.")
@click.option("--incomplete", is_flag=True, help="Restore although bytes of some objects are missing in the backup.")
@click.option("--dry-run", is_flag=True, help="Check the backup, print the plan and write nothing.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
def restore(
    source: str, which: str | None, new_secrets: bool, incomplete: bool, dry_run: bool, yes: bool, as_json: bool,
    **flags: Any,
) -> None:  # fmt: skip
    """Make a new cluster from a backup: one node, which others can join.

    FROM is what `mys3d backup` was given. The node's directory must be new; start it afterwards, and join others.
    Root's secret key of the time of the backup is asked for, or taken from the configuration (MYS3D_SECRET_KEY).
    """
    config = config_of(flags)
    with failing_plainly():
        place = place_of(source)
        manifest = _chosen(place, source, which)
        found = restoring.look(place, manifest)
        absent = sum(1 for _ in found.left())
        facts = {"name": manifest.name, "taken_at": manifest.taken_at, "objects_count": manifest.objects_count}
        facts |= {"blobs_count": len(found), "blobs_bytes": found.bytes, "missing_blobs": absent}
        echo(f"backup {manifest.name}, {span(time.time() - manifest.taken_at / 1000)} old", err=True)
        say_plan(manifest.objects_count, found.bytes, found.bytes, f"to write to {config.data}")
        if absent:
            echo(f"{absent} blobs are missing in it: objects with them cannot be read", err=True)
        if dry_run:
            echo(json.dumps(facts) if as_json else "nothing was written")
            return
        if absent and not incomplete:
            raise Failure("the backup is not complete", "restore it all the same: --incomplete", Exit.REFUSED)
        _refuse_used(config.data)
        openers, secret = ([], "") if new_secrets else _opened(manifest.secrets, config.secret_key)
        if new_secrets:
            echo("without the secret key, objects that were encrypted with the key ring cannot be read", err=True)
        confirm(f"make a new cluster in {config.data}?", yes)
        modes.keep_private()
        work = restoring.Restore(config, place, manifest, MachineClock(), MachineEntropy())
        trio.run(work.blobs, found, Telling(found.bytes))
        root = work.rows(openers, secret)
    echo(
        json.dumps(facts | {"access_key": root.access_key})
        if as_json
        else f"start it: mys3d start {data_words(config.data)}"
    )
    if manifest.region != config.region:
        echo(f"clients of that cluster sign for {manifest.region}: set s3.region, or MYS3D_REGION", err=True)


def _chosen(place: Place, source: str, name: str | None) -> Manifest:
    """The backup of this name, else the newest."""
    names = restoring.manifests_in(place)
    if not names:
        raise Failure(f"there is no complete backup in {source}", code=Exit.NOT_FOUND)
    if name is not None and name not in names:
        raise Failure(f"there is no backup {name}", f"the newest: {', '.join(names[-_NAMES_SHOWN:])}", Exit.NOT_FOUND)
    return restoring.manifest_of(place, name or names[-1])


def _refuse_used(data: Path) -> None:
    if (data / IDENTITY_NAME).exists() or is_dev_directory(data):
        message = f"{data} belongs to a node already"
        raise Failure(message, "a restore goes into a new directory: --data DIR", Exit.REFUSED)


def _opened(secrets: Secrets, configured: str | None) -> tuple[list[bytes], str]:
    """The key that opens the secrets of the backup, and root's secret key."""
    secret = configured
    if secret is None:
        if not sys.stdin.isatty():
            hint = "set MYS3D_ACCESS_KEY and MYS3D_SECRET_KEY, or --new-secrets if it is lost"
            raise Failure(f"the secret key of {secrets.access_key} is needed", hint, Exit.DENIED)
        secret = ask(f"secret key of {secrets.access_key}", is_secret=True)
    openers = sealing.unseal(secrets, secret)
    if openers is None:
        message = f"this is not the secret key that {secrets.access_key} had when the backup was made"
        raise Failure(message, "find that one, or give every key another secret: --new-secrets", Exit.DENIED)
    return openers, secret


_BYTES_PER_SECOND: Final = 50_000_000  # the first estimate; a running backup measures it
_TELL_SECONDS: Final = 5.0


def place_of(text: str) -> Place:
    """A directory, or a URL whose keys are in the environment. Ends the command when they are missing."""
    if "://" not in text:
        return Folder(Path(text).expanduser().absolute())
    pair = os.environ.get("BACKUP_KEYS", "")
    if not pair:
        pair = ":".join(os.environ.get(f"AWS_{name}", "") for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY"))
    access, _, secret = pair.partition(":")
    if not access or not secret:
        hint = "set BACKUP_KEYS=ACCESS:SECRET, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        raise Failure(f"{text} has no keys", hint, Exit.USAGE)
    region = os.environ.get("BACKUP_REGION") or os.environ.get("AWS_DEFAULT_REGION", "us-east-1")
    try:
        return Bucket(text, Keys(access, secret, region))
    except ValueError as error:
        raise Failure(str(error), "", Exit.USAGE) from error


@contextmanager
def failing_plainly() -> Iterator[None]:
    """Errors of a backup end the command with one sentence."""
    with as_failures(Unavailable, OSError, ExceptionGroup):
        try:
            yield
        except BackupDamaged as error:
            raise Failure(str(error)) from error


def say_plan(objects: int, total: int, moved: int, where: str) -> None:
    about = span(moved / _BYTES_PER_SECOND)
    echo(f"{objects:,} objects, {size(total)}; {size(moved)} {where}, about {about}", err=True)


def say_waiting(other: str) -> None:
    most = span(limits.backup_lock_seconds)
    echo(f"{other} removes old backups there: waiting for it, {most} at most if it has died", err=True)


def said_removal(found: Removal, what: str) -> dict[str, object]:
    """Print it, and return it for JSON."""
    names = ", ".join(found.removed) or "no backup"
    if found.waits_for:
        echo(f"{what}: {names}; room comes back with the next run: {found.waits_for} is at work there", err=True)
    else:
        echo(f"{what}: {names}, and {size(found.removed_bytes)} that no other backup needs", err=True)
    return {"removed": found.removed, "removed_bytes": found.removed_bytes}


class Telling:
    """Prints the progress every few seconds."""

    def __init__(self, total: int) -> None:
        self._total: Final = max(total, 1)
        self._began = self._last = time.monotonic()

    def __call__(self, count: int, done: int) -> None:
        now = time.monotonic()
        if now - self._last < _TELL_SECONDS or not done:
            return
        self._last = now
        left = (self._total - done) * (now - self._began) / done
        echo(f"{100 * done / self._total:.0f} %, {count:,} blobs, {size(done)}; {span(left)} left", err=True)
