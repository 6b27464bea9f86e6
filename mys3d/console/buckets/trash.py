"""The trash of a bucket: list, restore, empty.

Everything is a call of the admin API, with the visitor's permissions. Long work is done a part with each request, so
the page shows how far it is, and closing it stops the work.
"""

from collections.abc import Sequence
from typing import Final
from urllib.parse import unquote

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.forms import CONFIRMED, FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.model.names import ObjectKey, parse_bucket_name
from mys3d.registry import queries

_HOUR_MS: Final = 3_600_000
_CARRIED: Final = ("name", "prefix", "until", "since", CONFIRMED)  # from one part of long work to the next


@page("/trash")
async def show(visit: Visit) -> Response:
    name, prefix, after = visit.given["name"], visit.given.get("prefix", ""), visit.given.get("after", "")
    trash = await visit.visitor.ask(calls.ListTrash(name, prefix, after, limits.console_trash_rows))
    return await visit.show_list("trash.html", trash=trash, prefix=prefix, is_continued=bool(after))


@page("/set-trash", "POST")
async def set_days(visit: Visit) -> Response:
    """Fewer days delete nothing: an object keeps the date that it got when it went in."""
    name, days = visit.given["name"], visit.whole_in("days", 0, limits.trash_days_max)
    if days is None:
        raise FieldError("days", visit.t("Enter a number of days."))
    if days == 0 and visit.visitor.has_trash(name):
        visit.confirm(
            visit.t("Turn off the trash of {name}?", name=name),
            visit.t("What is deleted or overwritten from now on cannot be restored from the trash."),
            visit.t("Objects that are in the trash already stay until they expire."),
            button=visit.t("Turn off the trash"),
        )
    with visit.field("days"):
        used = await visit.visitor.ask(calls.SetTrash(name, days))
    kept = visit.tn(days, "The trash keeps objects for {count} day.", "The trash keeps objects for {count} days.")
    back = "trash" if visit.given.get("back") == "trash" else "bucket-protection"
    return visit.go(back, kept if days else visit.t("The trash is off."), name=used.name)


@page("/undo-object", "POST")
async def undo_object(visit: Visit) -> Response:
    key = unquote(visit.given["key"])  # a browser changes line ends in a field
    await _undo(visit, [(int(visit.given["id"]), key)])
    return _back(visit, visit.t("{name} was restored.", name=key))


@page("/undo-selected", "POST")
async def undo_selected(visit: Visit) -> Response:
    """Each `item` is ID:KEY. The oldest come first, so that the newest version of a key is the one that stays."""
    chosen = [item.partition(":") for item in visit.listed("item")[: limits.console_trash_rows]]
    if not chosen:
        raise FieldError("", visit.t("Select the objects that you want to restore."))
    await _undo(visit, sorted((int(version), unquote(key)) for version, _, key in chosen))
    return _back(visit, _restored(visit, len(chosen)))


async def _undo(visit: Visit, items: Sequence[tuple[int, str]]) -> None:
    """Restore versions, each given by its id and key. Raises Question if a key holds an object now."""
    visitor, name = visit.visitor, visit.given["name"]
    bucket, sizes = visitor.bucket(name), dict[str, int]()
    if bucket is not None and not visit.is_confirmed():
        await visitor.ports.registry.barrier()
        for version, key in items:
            if (present := queries.live(visitor.ports.registry.view(), bucket.id, ObjectKey(key))) is not None:
                await visitor.ask(calls.UndoObject(name, key, version, only_list=True))  # the visitor may know of it
                sizes[key] = present.length
    if sizes:
        visit.confirm(
            visit.t("Replace existing objects?"),
            visit.t("This replaces {amount}.", amount=visit.amount(len(sizes), sum(sizes.values()))),
            visit.t("What these keys hold now goes into the trash, or stays as an older version."),
            button=visit.t("Replace"),
        )
    for version, key in items:
        await visitor.ask(calls.UndoObject(name, key, version))


@page("/undo-bucket", "POST")
async def undo_bucket(visit: Visit) -> Response:
    wanted = visit.given.get("as", "").strip()
    try:
        name = parse_bucket_name(wanted) if wanted else ""
    except ValueError as error:
        rule = visit.t("A bucket name has 3 to 63 lower-case letters, digits, dots and hyphens.")
        raise FieldError("as", rule) from error
    with visit.field("as"):
        used = await visit.visitor.ask(calls.UndoBucket(visit.given["name"], name))
    if "with_objects" in visit.given:
        return _go_on(visit, "undo-objects", visit.t("{name} was restored.", name=used.name), name=used.name)
    said = visit.t("{name} was restored. Its objects are still in the trash.", name=used.name)
    return visit.go("trash", said, name=used.name)


@page("/undo-objects", "POST")
async def undo_objects(visit: Visit) -> Response:
    """`hours`: also undo the overwrites of this time. The parts that follow get it as the moment `since`."""
    name, prefix, after = (visit.given.get(each, "") for each in ("name", "prefix", "after"))
    since = int(visit.given["since"]) if visit.given.get("since") else None
    if hours := visit.whole_in("hours", 1, 24 * limits.trash_days_max):
        since = visit.visitor.ports.clock.now() - hours * _HOUR_MS
        await _confirm_rollback(visit, calls.UndoObjects(name, prefix, since, only_list=True))
    done = await visit.visitor.ask(calls.UndoObjects(name, prefix, since, after))
    count = _count(visit, "count") + len(done.objects)
    refused_count = _count(visit, "refused_count") + len(done.refused)
    reason = visit.given.get("reason", "") or next(map(visit.say, done.refused), "")
    said = _restored(visit, count)
    if done.after:
        refusals = {"refused_count": refused_count, "reason": reason}
        return _go_on(visit, "undo-objects", said, after=done.after, count=count, since=since or "", **refusals)
    if refused_count:
        left = visit.tn(refused_count, "{count} object stays in the trash:", "{count} objects stay in the trash:")
        said = f"{said} {left} {reason}"
        return _show_progress(visit, "", said, {"name": name})
    return _back(visit, said)


async def _confirm_rollback(visit: Visit, request: calls.UndoObjects) -> None:
    if visit.is_confirmed():
        return
    listed = await visit.visitor.ask(request)
    if not listed.objects and not listed.after and not listed.refused:
        raise FieldError("hours", visit.t("The trash has nothing to restore from this time."))
    amount = _amount(visit, len(listed.objects), sum(each.size for each in listed.objects), not listed.after)
    visit.confirm(
        visit.t("Undo these changes?"),
        visit.t("This restores {amount}.", amount=amount),
        visit.t("What these keys hold now goes into the trash, or stays as an older version."),
        button=visit.t("Restore"),
        is_dangerous=False,
    )


@page("/empty-trash", "POST")
async def empty(visit: Visit) -> Response:
    """`until`: when the page listed the trash. What was deleted later stays."""
    name, prefix, after = (visit.given.get(each, "") for each in ("name", "prefix", "after"))
    until = int(visit.given["until"])
    await _confirm_emptying(visit, name, prefix, until)
    done = await visit.visitor.ask(calls.EmptyTrash(name, until, prefix, after))
    count = _count(visit, "count") + done.removed_count
    said = visit.tn(count, "{count} object was deleted permanently.", "{count} objects were deleted permanently.")
    if done.after:
        return _go_on(visit, "empty-trash", said, after=done.after, count=count)
    return visit.go("buckets", said) if done.is_bucket_removed else visit.go("trash", said, name=name)


async def _confirm_emptying(visit: Visit, name: str, prefix: str, until: int) -> None:
    """A deleted bucket, which is named NAME@ID, goes with its trash: its name has to be typed."""
    typed = name.partition("@")[0] if "@" in name and not prefix else ""
    if visit.is_confirmed(typed):
        return
    trash = await visit.visitor.ask(calls.ListTrash(name, prefix, limit=limits.trash_listed_max))
    due = [each.size for each in trash.objects if each.deleted_at <= until]
    amount = _amount(visit, len(due), sum(due), not trash.after)
    if trash.after and not prefix:
        amount = _amount(visit, trash.trash_count, trash.trash_bytes, True)
    effects = [visit.t("This permanently deletes {amount}. It cannot be undone.", amount=amount)]
    if prefix:
        effects.append(visit.t("Only keys that begin with {prefix} are deleted.", prefix=prefix))
    elif trash.is_deleted:
        effects.append(visit.t("The bucket and its settings can no longer be restored."))
    title = visit.t("Empty the trash of {name}?", name=name.partition("@")[0])
    visit.confirm(title, *effects, button=visit.t("Delete permanently"), name=typed)


def _amount(visit: Visit, count: int, bytes_count: int, is_all: bool) -> str:
    amount = visit.amount(count, bytes_count)
    return amount if is_all else visit.t("at least {amount}", amount=amount)


def _restored(visit: Visit, count: int) -> str:
    return visit.tn(count, "{count} object was restored.", "{count} objects were restored.")


def _count(visit: Visit, name: str) -> int:
    return int(visit.given.get(name, "0"))


def _back(visit: Visit, said: str) -> Response:
    return visit.go("trash", said, name=visit.given["name"], prefix=visit.given.get("prefix", ""))


def _go_on(visit: Visit, action: str, sentence: str, **changed: object) -> Response:
    """A form that sends itself."""
    return _show_progress(visit, action, sentence, {name: visit.given.get(name, "") for name in _CARRIED} | changed)


def _show_progress(visit: Visit, action: str, sentence: str, fields: dict[str, object]) -> Response:
    """Without an `action`, the work has ended with refusals."""
    return visit.show("trash_progress.html", action=action, sentence=sentence, fields=fields)
