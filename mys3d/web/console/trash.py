"""The trash of a bucket: list, restore, empty.        Floor: web. Called by: frame.

Law: everything is a call of the admin API, with the visitor's rights. Long work is done a part with each request, so
the page shows how far it is, and closing it stops the work.
"""

import re
from typing import Final
from urllib.parse import unquote

from quart import Response

from mys3d.admin import calls
from mys3d.errors import S3Error
from mys3d.web.console.frame import Visit, page

_SHOWN: Final = 100  # objects of one page
_NUMBER: Final = re.compile(r"[0-9]{1,18}")


@page("/trash")
async def show(visit: Visit) -> Response:
    prefix = visit.given.get("prefix", "")
    found = await visit.visitor.ask(calls.ListTrash(visit.given["name"], prefix, visit.given.get("after", ""), _SHOWN))
    return visit.show("trash.html", found=found, prefix=prefix)


@page("/set-trash", "POST")
async def set_days(visit: Visit) -> Response:
    used = await visit.visitor.ask(calls.SetTrash(visit.given["name"], _number(visit, "days")))
    return visit.go("bucket", visit.t("Saved."), name=used.name)


@page("/undo-object", "POST")
async def undo_object(visit: Visit) -> Response:
    name, key = visit.given["name"], unquote(visit.given["key"])  # a browser changes line ends in a field
    await visit.visitor.ask(calls.UndoObject(name, key, _number(visit, "id")))
    return visit.go("trash", visit.t("{name} is back.", name=key), name=name, prefix=visit.given.get("prefix", ""))


@page("/undo-bucket", "POST")
async def undo_bucket(visit: Visit) -> Response:
    used = await visit.visitor.ask(calls.UndoBucket(visit.given["name"], visit.given.get("as", "").strip()))
    return visit.go(
        "trash", visit.t("{name} is back. Its objects are still in the trash.", name=used.name), name=used.name
    )


@page("/undo-objects", "POST")
async def undo_objects(visit: Visit) -> Response:
    name, prefix, after = (visit.given.get(each, "") for each in ("name", "prefix", "after"))
    done = await visit.visitor.ask(calls.UndoObjects(name, prefix, after=after))
    count = _number(visit, "count") + len(done.objects)
    said = visit.t("Objects restored: {count}.", count=count)
    refused = visit.given.get("refused", "") or next(iter(done.refused), "")  # it keeps no later object from its turn
    if done.after:
        return _go_on(visit, "undo-objects", said, done.after, count, refused)
    if refused:
        raise S3Error("OperationAborted", f"{said} {refused}")
    return visit.go("trash", said, name=name, prefix=prefix)


@page("/empty-trash", "POST")
async def empty(visit: Visit) -> Response:
    name, prefix, after = (visit.given.get(each, "") for each in ("name", "prefix", "after"))
    done = await visit.visitor.ask(calls.EmptyTrash(name, _number(visit, "until"), prefix, after))
    count = _number(visit, "count") + done.removed_count
    said = visit.t("Objects removed for good: {count}.", count=count)
    if done.after:
        return _go_on(visit, "empty-trash", said, done.after, count)
    return visit.go("buckets", said) if done.is_bucket_removed else visit.go("trash", said, name=name)


def _go_on(visit: Visit, action: str, sentence: str, after: str, count: int, refused: str = "") -> Response:
    """A form that sends itself."""
    fields = {name: visit.given.get(name, "") for name in ("name", "prefix", "until")} | {"refused": refused}
    return visit.show(
        "trash_progress.html", action=action, sentence=sentence, fields={**fields, "after": after, "count": count}
    )


def _number(visit: Visit, name: str) -> int:
    """Raises S3Error InvalidArgument."""
    text = visit.given[name].strip()
    if _NUMBER.fullmatch(text) is None:
        raise S3Error("InvalidArgument", visit.t("Expected a whole number, found “{found}”.", found=text))
    return int(text)
