"""`bucket`: list, create, compress, count, empty and delete buckets.

Invariant: nothing is deleted that was not counted and confirmed before. An interrupted command may be typed again.
"""

import click
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_result, json_of, json_option, progress_display
from mys3d.cli.pager import pages
from mys3d.cli.profiles import AdminAccess
from mys3d.cli.suggestions import with_data
from mys3d.cli.tables import print_table
from mys3d.messages.units import size


@click.group()
def bucket() -> None:
    """List, create, compress, count, empty and delete buckets."""


@bucket.command("list")
@data_option
@json_option
def bucket_list(data: str | None, as_json: bool) -> None:
    """List all buckets.

    SIZE is that of all versions. PUBLIC is what everyone may do by the bucket's policy or ACL; objects can have ACLs of
    their own. A question mark stands for what the node does not know or say.
    """
    access = admin_access(data)
    buckets = page = call(access, calls.ListBuckets())
    while page:
        page = call(access, calls.ListBuckets(buckets[-1].name))
        buckets += page
    if as_json:
        echo(json_of(buckets))
        return
    print_table([["BUCKET", "OWNER", "OBJECTS", "SIZE", "VERSIONING", "OBJECT LOCK", "PUBLIC"], *map(_cells, buckets)])


def _cells(info: calls.BucketInfo) -> list[str]:
    count = "?" if info.objects_count is None else str(info.objects_count)
    length = "?" if info.bytes_count is None else size(info.bytes_count)
    versioning = {"": "off", "Enabled": "on"}.get(info.versioning, info.versioning.lower())
    lock = "?" if info.has_object_lock is None else "on" if info.has_object_lock else "off"
    public = {"": "?", "private": "no"}.get(info.public, info.public)
    if info.public == "partly" and info.public_prefixes:
        public += f": {', '.join(info.public_prefixes)}"
    return [info.name, info.owner, count, length, versioning, lock, public]


@bucket.command("create")
@click.option("--owner", metavar="USER", default="", help="The user who owns the bucket [root].")
@data_option
@json_option
@click.argument("name")
def bucket_create(owner: str, data: str | None, as_json: bool, name: str) -> None:
    """Create a bucket."""
    made = call(admin_access(data), calls.CreateBucket(name, owner))
    echo_result(made, as_json, f"created {made.name} for {made.owner}")
    if not as_json:
        note = f"note: it has no trash, unlike a bucket that the console creates: `mys3d trash on {made.name}`"
        echo(with_data(note), err=True)


@bucket.command("compression")
@data_option
@json_option
@click.argument("name")
@click.argument("state", type=click.Choice(["on", "off"]), required=False)
def bucket_compression(data: str | None, as_json: bool, name: str, state: str | None) -> None:
    """Show whether a bucket compresses new objects, or turn that on or off.

    Objects that are stored already stay as they are. Encrypted objects are never compressed.
    """
    access = admin_access(data)
    used = _usage_of(access, name) if state is None else call(access, calls.SetCompression(name, state == "on"))
    saved = used.saved_bytes
    savings = f"; {size(saved)} of {size(used.bytes_count)} saved" if saved > 0 else ""
    setting = "on" if used.compression else "off"
    echo(json_of(used) if as_json else f"{name}: compression is {setting}{savings}")


@bucket.command("drop-leading-slash")
@data_option
@json_option
@click.argument("name")
@click.argument("state", type=click.Choice(["on", "off"]), required=False)
def bucket_drop_leading_slash(data: str | None, as_json: bool, name: str, state: str | None) -> None:
    """Show whether a bucket reads the key /a as a, like MinIO, or turn that on or off.

    Turning it on is refused while a version, upload, trash entry, snapshot, rule or policy has such a key.
    """
    access = admin_access(data)
    used = _usage_of(access, name) if state is None else call(access, calls.SetLeadingSlash(name, state == "on"))
    treatment = "dropped" if used.drops_leading_slash else "kept"
    echo(json_of(used) if as_json else f"{name}: leading slashes are {treatment}")


def _usage_of(access: AdminAccess, name: str) -> calls.Used:
    if not name:  # the call would answer for all buckets
        raise Failure("expected the name of a bucket", "mys3d bucket list", Exit.USAGE)
    (used,) = call(access, calls.BucketUsage(name))
    return used


@bucket.command("count")
@data_option
@json_option
@click.argument("place", metavar="BUCKET[/PREFIX]")
def bucket_count(data: str | None, as_json: bool, place: str) -> None:
    """Count objects, versions, delete markers, unfinished uploads and bytes."""
    contents = _counted(admin_access(data), *place_of(place))
    echo_result(_counts(contents), as_json, _sentence(contents))


@bucket.command("empty")
@click.option("--dry-run", is_flag=True, help="Only count what would be deleted.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@click.argument("place", metavar="BUCKET[/PREFIX]")
def bucket_empty(dry_run: bool, yes: bool, data: str | None, as_json: bool, place: str) -> None:
    """Delete everything in a bucket, or all whose keys begin with PREFIX, after confirmation.

    Versions, delete markers and unfinished uploads go as well. What comes after the count stays.
    """
    _empty(admin_access(data), *place_of(place), dry_run=dry_run, yes=yes, as_json=as_json)


@bucket.command("delete")
@click.option("--dry-run", is_flag=True, help="Only count what would be deleted.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@click.argument("name")
def bucket_delete(dry_run: bool, yes: bool, data: str | None, as_json: bool, name: str) -> None:
    """Delete a bucket with everything in it, after confirmation."""
    _empty(admin_access(data), name, dry_run=dry_run, yes=yes, as_json=as_json, with_bucket=True)


def place_of(text: str) -> tuple[str, str]:
    """`BUCKET/KEY` or `s3://BUCKET/KEY`: the bucket and the key, which may be empty."""
    name, _, key = text.removeprefix("s3://").partition("/")
    return name, key


def _counted(access: AdminAccess, name: str, prefix: str) -> calls.Contents:
    with progress_display(0) as show:
        for contents in pages(access, calls.CountContents(name, prefix)):
            if contents.after:
                show(f"{contents.versions_count} versions so far")
    return contents


def _counts(contents: calls.Contents) -> dict[str, object]:
    """The JSON of a count, which leaves out the cursors."""
    return {
        "bucket": contents.bucket,
        "prefix": contents.prefix,
        "objects_count": contents.objects_count,
        "versions_count": contents.versions_count,
        "markers_count": contents.markers_count,
        "uploads_count": contents.uploads_count,
        "bytes_count": contents.bytes_count,
        "has_snapshots": contents.has_snapshots,
    }


def _sentence(contents: calls.Contents) -> str:
    place = f"{contents.bucket}/{contents.prefix}" if contents.prefix else contents.bucket
    counts = [f"{contents.objects_count} objects"]
    more = {
        "older versions": contents.versions_count - contents.objects_count,
        "delete markers": contents.markers_count,
        "unfinished uploads": contents.uploads_count,
    }
    counts += [f"{count} {what}" for what, count in more.items() if count]
    return f"{place}: {', '.join(counts)}, {size(contents.bytes_count)}"


def _empty(
    access: AdminAccess,
    name: str,
    prefix: str = "",
    *,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    with_bucket: bool = False,
) -> None:
    contents = _counted(access, name, prefix)
    lines = [_sentence(contents)]
    if contents.has_snapshots:
        deleted = "are deleted with it, for good; if any is locked or held, nothing is deleted"
        fate = deleted if with_bucket else "stay, and keep the space of their objects"
        lines.append(f"{name} has snapshots, which {fate}")
    if dry_run:
        echo_result(_counts(contents), as_json, *lines)
        return
    echo(*lines, err=True)
    what = "the bucket with all this" if with_bucket else "all this"
    days = contents.trash_days
    confirm(f"Move {what} to the trash for {days} days?" if days else f"Delete {what} for good?", yes)
    done = calls.Emptied(0, 0, contents.confirm)
    removed_count = 0
    with progress_display(0) as show:
        while done.confirm:
            done = call(access, calls.EmptyBucket(name, done.confirm, prefix, with_bucket=with_bucket))
            removed_count += done.removed_count
            if done.confirm:
                share = removed_count / max(1, removed_count + done.left_count)
                show(f"{removed_count} deleted, {done.left_count} left", share)
    if as_json:
        echo(json_of(replace(done, removed_count=removed_count)))
    else:
        echo(f"{removed_count} deleted{', and the bucket' if done.is_bucket_deleted else ''}")
    if not done.kept_because.is_empty:
        raise Failure(f"not everything was deleted: {done.kept_because}", "look again, and repeat this", Exit.REFUSED)
