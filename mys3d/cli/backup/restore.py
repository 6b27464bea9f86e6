"""`restore`.

Invariant: the plan is printed before anything is written; an interrupted run continues when the command is repeated.
"""

import json
import sys
import time
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

import click
import trio

from mys3d import limits
from mys3d.backup import restoring, sealing
from mys3d.backup.blob_list import Left
from mys3d.backup.catalog import Catalog
from mys3d.backup.contents import Contents
from mys3d.backup.format import Manifest
from mys3d.backup.manifests import backups_in
from mys3d.backup.places import Place
from mys3d.cli.backup.choosing import CHOOSE_ANOTHER, ID_CHARS, choose_backup, series_option
from mys3d.cli.backup.destinations import Telling, at_option, failing_plainly, place_to_salvage, say_plan
from mys3d.cli.backup.losses import list_file, list_option, losses_of
from mys3d.cli.backup.resume import say_paused
from mys3d.cli.calling import confirm
from mys3d.cli.configuration import config_of, node_options
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory, start_after_changes, start_command
from mys3d.cli.output import ask, echo, progress_display
from mys3d.cli.profiles import refuse_profile
from mys3d.cli.suggestions import with_data
from mys3d.config import NodeConfig
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.disks.local import LocalDisks
from mys3d.filesystem import modes
from mys3d.filesystem.durable import exists
from mys3d.messages import Message
from mys3d.messages.units import counted, span
from mys3d.node import bootstrap
from mys3d.node.identity import belongings
from mys3d.node.logs import set_up_logging
from mys3d.node.offline import refounding
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.placement.copies import default_survive

LOSSES_NAME: Final = "not-restored.jsonl"
_ACCEPT_LOSS: Final = "restore all that is readable, and list the rest: add --incomplete"
_NEW_SECRETS: Final = "give every key another secret: --new-secrets"
_NEEDS_EMPTY: Final = "a restore needs empty directories: name others, or move these away"
_CODED_LATER: Final = (
    "erasure coding stays on: objects begin as copies, which need more space, and are coded in the background once "
    "there are enough disks or machines"
)


@click.command()
@click.argument("source", metavar="FROM")
@node_options
@click.option("--backup", "which", metavar="NAME", help="Which backup, as `mys3d backup` named it [the newest].")
@series_option
@click.option("--new-secrets", is_flag=True, help="Root's secret key is lost: give every access key another secret.")
@click.option("--incomplete", is_flag=True, help="Restore all that is readable of a damaged backup, and list the rest.")
@at_option
@list_option
@click.option("--dry-run", is_flag=True, help="Check the metadata of the backup, print the plan and write nothing.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
def restore(
    source: str, which: str | None, series: str | None, new_secrets: bool, incomplete: bool, at: str | None,
    list_path: Path | None, dry_run: bool, yes: bool, as_json: bool, **flags: Any,
) -> None:  # fmt: skip
    """Make a new cluster from a backup: one node, which others can join.

    FROM is what `mys3d backup` was given. The node's directory must be new; start it afterwards, and join others.
    Root's secret key of the time of the backup is asked for, or taken from the configuration (MYS3D_SECRET_KEY).
    """
    refuse_profile(flags["data"])
    config = config_of(flags)
    set_up_logging("warning")  # on standard error, where it does not spoil JSON
    with failing_plainly(), ExitStack() as stack:
        place = place_to_salvage(source, at)
        manifest = choose_backup(place, source, which, series, skips_damaged=incomplete)
        contents, catalog = stack.enter_context(Contents(place, manifest)), Catalog(place)
        facts = _plan(contents, catalog, config.data, accepts_loss=incomplete)
        if dry_run:
            facts |= _report_losses(contents, list_path)
            echo("the contents of objects were not checked: `mys3d backup verify FROM --read-data` does that", err=True)
            if not new_secrets:
                echo("root's secret key was not checked: the restore does that before it writes", err=True)
            echo(json.dumps(facts) if as_json else "nothing was written")
            return
        if facts["missing_blobs"] and not incomplete:
            raise Failure("the backup is not complete", _ACCEPT_LOSS, Exit.REFUSED)
        _refuse_used(config)
        openers, secret = ([], "") if new_secrets else open_secrets(place, manifest, config.secret_key)
        if new_secrets:
            echo("without the secret key, objects that were encrypted with the key ring cannot be read", err=True)
        confirm(f"make a new cluster in {config.data}?", yes)
        modes.keep_private()
        work = restoring.Restore(config, contents, MachineClock(), MachineEntropy())
        with progress_display(limits.progress_shown_seconds) as show:
            trio.run(work.blobs, catalog, Telling(show, contents.blobs.bytes))
        facts["missing_blobs"] = missing_count = len(Left(contents.blobs))
        if missing_count and not incomplete:
            raise Failure(f"the backup is damaged: {contents.shortfall(missing_count)}", _ACCEPT_LOSS)
        has_losses = bool(missing_count or contents.lost_files)
        facts |= _report_losses(contents, list_path or (config.data / LOSSES_NAME if has_losses else None))
        facts["access_key"] = work.rows(openers, secret).access_key
        paused = refounding.paused_in(config)
    echo(json.dumps(facts) if as_json else f"start it: {start_after_changes(config.data)}")
    say_paused(paused, str(config.data))
    _advise_on_disks(config, work.settings.survive)
    if work.settings.erasure_coding is ErasureCoding.ON:
        echo(_CODED_LATER, err=True)
    if work.settings.minio_kms_fingerprint:
        echo(str(Message("minio_access.kms-secret-in-no-backup")), err=True)
    if manifest.region != config.region:
        echo(f"clients of that cluster sign for {manifest.region}: set s3.region, or MYS3D_REGION", err=True)


def _plan(contents: Contents, catalog: Catalog, data: Path, *, accepts_loss: bool) -> dict[str, Any]:
    """Print what would be restored, and return it for JSON. Ends the command when its rows are not good enough."""
    manifest, blobs = contents.manifest, contents.blobs
    if not contents.is_restorable:
        raise Failure(f"backup {manifest.name} cannot be restored: {contents.refusal()}", CHOOSE_ANOTHER)
    if contents.lost_files and not accepts_loss:
        raise Failure(f"backup {manifest.name} is damaged: {contents.shortfall(0)}", _ACCEPT_LOSS)
    missing_count = contents.find_missing(catalog)
    echo(f"backup {manifest.name}, {span(time.time() - manifest.taken_at / 1000)} old", err=True)
    say_plan(manifest.objects_count, blobs.bytes, blobs.bytes, f"write to {data}")
    if missing_count:
        echo(f"it lacks {counted(missing_count, 'blob')}, so not all objects can be read", err=True)
    facts = {"name": manifest.name, "taken_at": manifest.taken_at, "objects_count": manifest.objects_count}
    facts["cluster"] = manifest.cluster_id.hex()
    return facts | {"blobs_count": len(blobs), "blobs_bytes": blobs.bytes, "missing_blobs": missing_count}


def _report_losses(contents: Contents, path: Path | None) -> dict[str, Any]:
    """Print the objects that cannot be restored, write them to `path`, and return them for JSON."""
    with list_file(path) as file:
        losses = losses_of(contents, file)
    if losses.lost_count or losses.lost_ranges:
        known = "" if path is None else f" (listed in {path})"
        echo(f"cannot be restored: {counted(losses.lost_count, 'object version')}{known}", err=True)
        echo(*losses.lines("--list FILE names all" if path is None else "see that file"), err=True)
    return asdict(losses) | {"lost_list": None if path is None else str(path)}


def _refuse_used(config: NodeConfig) -> None:
    """Refuse before anything is written: what is left of a node may hold more than the backup."""
    data = config.data
    if data != config.named_data:
        message = f"the node of {config.named_data} still has its metadata in {data}"
        hint = f"start it, it needs no restore: {start_command(config.named_data)}; or restore to empty disks"
        raise Failure(message, hint, Exit.REFUSED)
    if exists(data / IDENTITY_NAME) or is_dev_directory(data):
        message = f"{data} belongs to a node already"
        raise Failure(message, "a restore goes into a new directory: --data DIR", Exit.REFUSED)
    if used := refounding.used_by_others(config):
        message = f"files of another node are in {', '.join(map(str, used))}"
        raise Failure(message, _NEEDS_EMPTY, Exit.REFUSED)
    if taken := belongings.in_the_way(config):
        raise Failure(f"a node would overwrite or delete {', '.join(map(str, taken))}", _NEEDS_EMPTY, Exit.REFUSED)


def _advise_on_disks(config: NodeConfig, survive: int) -> None:
    """A restore writes one copy, and keeps the `survive` of the backup whatever disks this machine has."""
    count = bootstrap.disks_count(config, LocalDisks(config.drives))
    if survive >= count:
        advice = f"the backup has survive {survive}, which needs more disks or machines: see `mys3d status`"
    elif survive:
        advice = f"each object is on one disk now; after its start the node copies it to {survive + 1} disks"
    elif count > 1:
        command = f"mys3d survive {default_survive(count)}"
        advice = f"each object is on only one of the {count} disks: after the start, join machines or run `{command}`"
    else:
        return
    echo(with_data(advice, str(config.data)), err=True)


def open_secrets(
    place: Place, manifest: Manifest, configured: str | None, if_lost: str = _NEW_SECRETS
) -> tuple[list[bytes], str]:
    """The key that opens the secrets of the backup, and root's secret key. `if_lost`: what to do without it."""
    secrets, secret = manifest.secrets, configured
    if secret is None:
        if not sys.stdin.isatty():
            hint = f"set MYS3D_ACCESS_KEY and MYS3D_SECRET_KEY; if it is lost, {if_lost}"
            raise Failure(f"the secret key of {secrets.access_key} is needed", hint, Exit.DENIED)
        secret = ask(f"secret key of {secrets.access_key}", is_secret=True)
    openers = sealing.unseal(secrets, secret)
    if openers is None:
        message = f"this is not the secret key that {secrets.access_key} had when the backup was made"
        hint = f"find that one, or {if_lost}"
        if any(each.cluster_id != manifest.cluster_id for each in backups_in(place).readable):
            hint = (
                f"this backup is of cluster {manifest.cluster_id.hex()[:ID_CHARS]}, and the destination has others: "
                f"check --series or --backup with `mys3d backup list FROM`. If the cluster is right, "
                f"find its key, or {if_lost}"
            )
        raise Failure(message, hint, Exit.DENIED)
    return openers, secret
