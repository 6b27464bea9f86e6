"""`usage` and `quota`: what buckets and users hold, and how much they may."""

from typing import Final

import click

from mys3d.admin import calls
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_result, json_of, json_option
from mys3d.cli.suggestions import with_data
from mys3d.cli.tables import print_table
from mys3d.config.values import read_size
from mys3d.messages.units import size

_NONE: Final = "none"
_user_option = click.option("--user", metavar="USER", default="", help="Apply to all buckets of this user together.")


@click.command()
@click.option("--users", is_flag=True, help="A line for each user instead of each bucket.")
@_user_option
@data_option
@json_option
@click.argument("bucket", default="")
def usage(users: bool, user: str, data: str | None, as_json: bool, bucket: str) -> None:
    """Show exactly what buckets or users hold, and their quotas.

    SIZE is that of all versions, and SAVED the part of it that compression saves.
    SNAPSHOTS is what only they still hold. A quota counts that, unfinished uploads and the trash as well.
    """
    access, of_users = admin_access(data), users or bool(user)
    if bucket and of_users:
        raise Failure("expected either a bucket or users", "mys3d usage --help", Exit.USAGE)
    found = page = call(access, calls.UserUsage(user) if of_users else calls.BucketUsage(bucket))
    while page and not (bucket or of_users):
        page = call(access, calls.BucketUsage(after=found[-1].name))
        found += page
    if as_json:
        echo(json_of(found))
        return
    head = ["USER" if of_users else "BUCKET", "OBJECTS", "OLD VERSIONS", "SIZE", "UPLOADS", "TRASH", "QUOTA"]
    rows = [head, *map(_cells, found)]
    if any(each.compression or each.saved_bytes for each in found):
        for row, saved in zip(rows, ["SAVED", *map(_saved, found)], strict=True):
            row.insert(head.index("SIZE") + 1, saved)
    if any(each.snapshot_count for each in found):
        snapshots = (held_cell(each.snapshot_count, each.snapshot_bytes) for each in found)
        for row, held in zip(rows, ["SNAPSHOTS", *snapshots], strict=True):
            row.insert(-1, held)
    print_table(rows)
    if not all(each.is_counted for each in found):
        echo("buckets of an earlier release are still being counted: some figures are too low", err=True)
    if not (bucket or of_users) and (deleted := call(access, calls.ListDeletedBuckets())):
        held = size(sum(each.trash_bytes for each in deleted))
        echo(with_data(f"deleted buckets hold {held} more: mys3d trash list"))


def _cells(used: calls.Used) -> list[str]:
    others = [held_cell(used.uploads_count, used.uploads_bytes), held_cell(used.trash_count, used.trash_bytes)]
    counts = (used.objects_count, used.versions_count - used.objects_count)
    return [used.name, *map(str, counts), size(used.bytes_count), *others, _limits(used) or "-"]


def held_cell(count: int, bytes_count: int) -> str:
    return f"{count} ({size(bytes_count)})" if count else "-"


def _saved(used: calls.Used) -> str:
    saved = used.saved_bytes
    return f"{size(saved)} ({100 * saved // used.bytes_count} %)" if saved > 0 else "-"


def _limits(used: calls.Used) -> str:
    words = [f"{size(used.total_bytes)} of {size(used.bytes_max)}"] if used.bytes_max else []
    words += [f"{used.total_count} of {used.objects_max} objects"] if used.objects_max else []
    return ", ".join(words)


@click.command()
@click.option("--size", "size_text", metavar="SIZE", help="The size limit, such as 500GB or 2TiB; none removes it.")
@click.option("--objects", metavar="COUNT", help="The limit of objects; none removes it.")
@_user_option
@data_option
@json_option
@click.argument("bucket", default="")
def quota(size_text: str | None, objects: str | None, user: str, data: str | None, as_json: bool, bucket: str) -> None:
    """Show or change the limits of a bucket or a user.

    A limit that you omit is kept. Writes beyond a limit are refused with QuotaExceeded; nothing is deleted.
    """
    if bool(bucket) == bool(user):
        raise Failure("expected either a bucket or --user", "mys3d quota --help", Exit.USAGE)
    bytes_max = None if size_text is None else _limit(size_text, is_size=True)
    objects_max = None if objects is None else _limit(objects, is_size=False)
    access = admin_access(data)
    (used,) = call(access, calls.UserUsage(user) if user else calls.BucketUsage(bucket))
    if size_text is not None or objects is not None:
        bytes_max = used.bytes_max if size_text is None else bytes_max
        objects_max = used.objects_max if objects is None else objects_max
        used = call(access, calls.SetQuota(bucket, user, bytes_max, objects_max))
    echo_result(used, as_json, f"{used.name}: {_limits(used) or 'no quota'}")
    pairs = ((used.total_bytes, used.bytes_max), (used.total_count, used.objects_max))
    if any(limit and total > limit for total, limit in pairs):
        echo("it holds more than its quota: writes that add to it are refused", err=True)


def _limit(text: str, *, is_size: bool) -> int | None:
    if text.lower() == _NONE:
        return None
    try:
        return read_size(text, strict=False) if is_size else click.IntRange(1).convert(int(text), None, None)
    except (ValueError, OverflowError, click.BadParameter) as error:
        expected = "a size above 0, such as 500GB" if is_size else "a number of objects above 0"
        raise Failure(f"expected {expected}, found {text!r}", f"{_NONE} removes a limit", Exit.USAGE) from error
