"""`replicate`: keeps a copy of a bucket in another store.

Invariant: a secret is typed or read from a file, never given as an argument. A target in trouble shows in the exit
code.
"""

import shlex
import sys
from collections.abc import Iterator
from typing import Any, Final

import click
import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import ask, echo, echo_result, json_of, json_option, progress_display
from mys3d.cli.suggestions import with_data
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.messages.units import size, span
from mys3d.model.capabilities import KEY_SHAPES, OPTIONAL, Feature, Support

_name_option: Final = click.option("--name", default="", help="The name of the target [that of the bucket].")
_yes_option: Final = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
_TITLES: Final = {Support.YES: "supported", Support.NO: "not supported", Support.UNPROVEN: "not proven"}
_EFFECTS: Final = {
    Feature.VERSIONS: "only the current version of each key is maintained there",
    Feature.ENCRYPTION: "encrypted objects fail, and are not sent (--allow-without encryption sends them)",
    Feature.TAGS: "objects with tags are copied, and count as failed (--allow-without tags accepts them)",
    Feature.LOCKS: "locked objects are copied, and count as failed (--allow-without locks accepts them)",
}
_NEWER: Final = (
    "replica_differences.newer-version",
    "replica_differences.newer-marker",
    "replica_differences.may-be-newer",
    "replication.held-back",
)
_KEEP_NEWER: Final = (
    "to keep what is newer at the target, upload it here, or delete here what is deleted there; "
    'see "Fetch newer replicas" in `mys3d help reference/replication`'
)


class _Totals(msgspec.Struct):
    """The sum of the pages of a comparison, which is the last line of its JSON."""

    bucket: str
    target: str
    compared_count: int = 0
    read_bytes: int = 0
    uncompared_count: int = 0
    retained_count: int = 0
    differences_count: int = 0
    queued_count: int = 0

    def add(self, page: calls.VerifiedPage) -> None:
        self.compared_count += page.compared_count
        self.read_bytes += page.read_bytes
        self.uncompared_count += page.uncompared_count
        self.retained_count += page.retained_count
        self.differences_count += len(page.differences)
        self.queued_count += page.queued_count


@click.group()
def replicate() -> None:
    """Keep a copy of a bucket in another store."""


@replicate.command("add")
@click.option("--access-key", required=True, metavar="KEY", help="An access key of the other store.")
@click.option(
    "--secret-file",
    type=TEXT_FILE,
    metavar="FILE",
    help="A file with the secret key, or - for standard input [a prompt].",
)
@click.option("--region", default="us-east-1", help="The region of the other bucket [us-east-1].")
@click.option("--ca-file", type=TEXT_FILE, metavar="FILE", help="PEM certificates to trust [those of the system].")
@click.option("--prefix", default="", help="Only keys that begin with it.")
@click.option("--deletes", is_flag=True, help="Delete the copy of a version that a client deletes permanently.")
@click.option(
    "--allow-without",
    type=click.Choice([each.value for each in OPTIONAL]),
    multiple=True,
    help="Replicate without this feature if the target does not support it.",
)
@_name_option
@data_option
@json_option
@click.argument("bucket")
@click.argument("url")
def replicate_add(
    secret_file: TextFile | None, ca_file: TextFile | None, data: str | None, as_json: bool, **given: Any
) -> None:
    """Copy BUCKET to URL, such as https://s3.example.com/photos.

    Existing objects are copied first, then each change. This enables versioning, creates the other bucket if it is
    missing, and finds out what it supports. For both directions, run it at both sites.
    """
    if "@" in given["url"]:  # as `mc` takes it; the audit log would keep the secret
        raise Failure("expected an address without credentials", "--access-key KEY --secret-file FILE", Exit.USAGE)
    if secret_file is None and not sys.stdin.isatty():
        raise Failure("there is no terminal to type the secret", "--secret-file FILE", Exit.USAGE)
    secret = secret_file.read_secret() if secret_file else ask("Secret", is_secret=True)
    request = calls.AddReplication(secret=secret, authority=ca_file.read_pem() if ca_file else "", **given)
    made = call(admin_access(data), request, limits.replication_call_seconds)
    done = f"{made.bucket} is replicated to the target {made.target}; to follow it: mys3d replicate status"
    notes = [with_data(str(each)) for each in made.notes]
    echo(*[json_of(made)] if as_json else [*notes, *_capability_lines(made, ""), with_data(done)])


@replicate.command("status")
@click.option("--after", type=click.IntRange(0), default=0, help="List the failures after this number.")
@data_option
@json_option
@click.argument("bucket", default="")
@click.pass_context
def replicate_status(context: click.Context, after: int, data: str | None, as_json: bool, bucket: str) -> None:
    """Show how far each target is behind; with BUCKET, also each failure.

    Exit code 8: a target cannot be reached or has lost its copies, or copies have failed or are held back.
    """
    links = call(admin_access(data), calls.ReplicationStatus(bucket, after))
    lines = [line for each in links for line in lines_of(each)] or ["nothing is replicated"]
    echo(*[json_of(links)] if as_json else lines)
    context.exit(Exit.DEGRADED if any(each.is_failing for each in links) else Exit.OK)


def lines_of(link: calls.LinkProgress) -> Iterator[str]:
    waiting = link.pending_count + link.failed_count
    behind = f"{waiting} waiting ({size(link.waiting_bytes)}), {span(link.lag_seconds)} behind"
    words = [] if link.is_enabled and not link.awaits_resume else ["paused"]
    words += ["COPIES MISSING"] if link.has_lost_copies else []
    words += ["listing existing objects"] if link.is_listing else []
    words = [*words, behind] if waiting else words or ["up to date" if link.trouble.is_empty else "stopped"]
    words += [f"{link.failed_count} FAILED"] if link.failed_count else []
    words.append(f"{link.copied_count} copied ({size(link.copied_bytes)})")
    words += [f"{link.skipped_count} skipped for a later version"] if link.skipped_count else []
    yield f"{link.bucket} -> {link.target}: {'; '.join(words)}"
    yield from _capability_lines(link, "  ")
    if not link.trouble.is_empty:
        yield f"  cannot send: {link.trouble}"
    if link.has_lost_copies:
        yield with_data(f"  to send everything again: {_command('resync', link)}")
    if link.awaits_resume:
        yield with_data(f"  if this cluster replaces its original: mys3d resume {link.target}")
    for each in link.failures:
        yield f"  {each.sequence}  {each.key!r}  {each.version}  {each.reason}"
    failed = [each for each in link.failures if not each.reason.is_a("replication.held-back")]
    if len(failed) < len(link.failures):
        overwrite = f"{_command('retry', link)} --overwrite"
        yield with_data(f"  held back: upload the replicas here that you want to keep, then: {overwrite}")
    if count := sum(each.is_permanent for each in failed):
        yield with_data(f"  not retried: {count} of these; after correcting the cause: {_command('retry', link)}")
    if len(link.failures) < link.failed_count:
        rest = "".join(f" --after {each.sequence}" for each in link.failures[-1:])
        yield with_data(f"  more: mys3d replicate status {link.bucket}{rest}")


def _command(verb: str, link: calls.ReplicationLink) -> str:
    name = [] if link.target == link.bucket else ["--name", link.target]
    return shlex.join(["mys3d", "replicate", verb, link.bucket, *name])


def _capability_lines(link: calls.ProbedLink, indent: str) -> Iterator[str]:
    """A node of an earlier release reports none."""
    capabilities = link.capabilities
    if capabilities is None:
        return
    if capabilities.is_mys3d:
        yield f"{indent}the target is a mys3d"
        return
    features, allowed = capabilities.features, capabilities.allowed_without
    for support, title in _TITLES.items():
        if names := [name for name, result in features.items() if result == support]:
            yield f"{indent}{title}: {', '.join(names)}"
    for name in (each for each in _EFFECTS if features.get(each, Support.YES) != Support.YES):
        effect = f"copies may lack {name}, as allowed" if name in allowed else _EFFECTS[name]
        yield f"{indent}  {effect}"
    if features[Feature.METADATA] == Support.NO and Feature.METADATA not in allowed:
        yield f"{indent}  objects with user metadata fail, and are not sent (--allow-without metadata sends them)"
    if any(features.get(each, Support.YES) != Support.YES for each in (*KEY_SHAPES, Feature.NESTED_KEYS)):
        yield f"{indent}  keys of a form that is not listed as supported fail, and are not sent"
    if not capabilities.note.is_empty:
        yield f"{indent}{capabilities.note}"


@replicate.command("retry")
@_name_option
@click.option("--overwrite", is_flag=True, help="From now on, replace replicas that may be newer than this cluster.")
@click.option("--accept-missing", is_flag=True, help="From now on, continue if the target has removed all its copies.")
@data_option
@json_option
@click.argument("bucket")
def replicate_retry(
    name: str, overwrite: bool, accept_missing: bool, data: str | None, as_json: bool, bucket: str
) -> None:
    """Find out again what a target supports, and retry all failed copies."""
    request = calls.RetryReplication(bucket, name or bucket, overwrite, accept_missing)
    probed = call(admin_access(data), request, limits.replication_call_seconds)
    done = with_data(f"failed copies are retried now; to follow them: mys3d replicate status {bucket}")
    echo(*[json_of(probed)] if as_json else [*_capability_lines(probed, ""), done])


@replicate.command("verify")
@_name_option
@click.option("--read-data", is_flag=True, help="Download every copy, and compare its bytes.")
@click.option("--repair", is_flag=True, help="Send the versions that differ again.")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print a line of JSON for each difference, then one with totals.")
@click.argument("bucket")
@click.pass_context
def replicate_verify(
    context: click.Context, name: str, read_data: bool, repair: bool, data: str | None, as_json: bool, bucket: str
) -> None:
    """Compare BUCKET with its copy, and print every difference.

    Exit code 8: there are differences. Without --repair, no object is changed on either side.
    """
    totals = _Totals(bucket, name or bucket)
    cursor, can_repair, has_newer = "", False, False
    with progress_display(limits.progress_shown_seconds) as show:
        while True:
            request = calls.VerifyReplication(bucket, name or bucket, read_data, repair, cursor)
            page = call(admin_access(data), request, limits.replication_call_seconds)
            differences = page.differences
            for each in differences:
                echo(json_of(each) if as_json else _difference_line(each))
            totals.add(page)
            can_repair |= any(each.can_repair for each in differences)
            has_newer |= any(each.detail.is_a(*_NEWER) for each in differences)
            show(f"{totals.compared_count:,} versions compared")
            if not (cursor := page.cursor):
                break
    lines = [*_total_lines(totals, can_repair and not repair), *([_KEEP_NEWER] if has_newer else [])]
    if page.awaits_resume and totals.differences_count:
        paused = "nothing is sent while the target is paused; if this cluster replaces its original"
        lines.append(with_data(f"{paused}: mys3d resume {totals.target}"))
    echo(*[json_of(totals)] if as_json else lines)
    context.exit(Exit.DEGRADED if totals.differences_count else Exit.OK)


def _difference_line(each: calls.ReplicaDifference) -> str:
    queued = "; queued again" if each.is_queued else ""
    return f"{each.kind:10}  {each.key!r}  {each.version or '-'}  {each.detail}{queued}"


def _total_lines(totals: _Totals, suggests_repair: bool) -> Iterator[str]:
    words = [f"differences: {totals.differences_count}", f"versions compared: {totals.compared_count}"]
    words += [f"read: {size(totals.read_bytes)}"] if totals.read_bytes else []
    further = {
        "versions that cannot be compared": totals.uncompared_count,
        "objects that only the target retains": totals.retained_count,
        "versions queued again": totals.queued_count,
    }
    words += [f"{title}: {count}" for title, count in further.items() if count]
    link = calls.ReplicationLink(totals.bucket, totals.target)
    yield f"{link.bucket} -> {link.target}: {'; '.join(words)}"
    if suggests_repair:
        yield with_data(f"to send the differing versions again: {_command('verify', link)} --repair")


@replicate.command("resync")
@_name_option
@_yes_option
@data_option
@json_option
@click.argument("bucket")
def replicate_resync(name: str, yes: bool, data: str | None, as_json: bool, bucket: str) -> None:
    """Send everything again, after the target has lost its copies."""
    access = admin_access(data)
    effects = (
        "A store that is not a mys3d keeps what it still has twice if it has versions. Without versions, its objects "
        "are replaced: download first what you have lost here."
    )
    confirm(f"Send all of {bucket} again? {effects}", yes)
    response = call(access, calls.ResyncReplication(bucket, name or bucket))
    echo_result(response, as_json, f"sending {bucket} to {name or bucket} again")


@replicate.command("remove")
@_name_option
@_yes_option
@data_option
@json_option
@click.argument("bucket")
def replicate_remove(name: str, yes: bool, data: str | None, as_json: bool, bucket: str) -> None:
    """Stop copying BUCKET to a target. The copies stay there."""
    name = name or bucket
    access = admin_access(data)
    confirm(f"Stop copying {bucket} to {name}, and discard the changes that wait?", yes)
    response = call(access, calls.RemoveReplication(bucket, name))
    done = f"{bucket} is no longer replicated to {name}; to forget its secret: mys3d target remove {name}"
    echo_result(response, as_json, with_data(done))
