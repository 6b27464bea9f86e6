"""Copy, move and rename objects and folders.

Nothing at the destination is replaced unless the reader has confirmed that. A move within a bucket is a RenameObject,
so the object always has exactly one of its names. A move to another bucket deletes only what it has copied.
In a bucket with versioning, the old key keeps its versions below a delete marker.
Source: S3 API, CopyObject, RenameObject, DeleteObject.
"""

from dataclasses import dataclass, replace
from http import HTTPStatus
from urllib.parse import quote, unquote, urlencode

from quart import Response

from mys3d import limits
from mys3d.admin.buckets.exposure import Level, exposure_of
from mys3d.console.frame import drawing
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.batches import Batch, for_each
from mys3d.console.objects.described import describe, exists
from mys3d.console.objects.listing import Row
from mys3d.console.objects.named import Named, as_stored
from mys3d.console.objects.public_effects import confirm_public
from mys3d.console.objects.selection import Counted, Selection, Walk, count, selected
from mys3d.errors import S3Error
from mys3d.model.buckets import Versioning
from mys3d.registry import queries
from mys3d.s3.uri import encode


@dataclass(frozen=True, slots=True)
class Destination:
    bucket: str
    prefix: str  # takes the place of the prefix of the selection
    is_move: bool
    replaces: bool = False
    is_rename: bool = False  # a move that only gives a folder another name

    @property
    def fields(self) -> dict[str, str]:
        """As the form of the next part has it."""
        named = (("moves", self.is_move), ("replaces", self.replaces), ("renames", self.is_rename))
        flags = {name: "on" for name, is_set in named if is_set}
        return {"to_bucket": self.bucket, "to_prefix": quote(self.prefix), **flags}

    def of(self, selection: Selection, key: str) -> Named:
        return Named(self.bucket, self.prefix + key.removeprefix(selection.prefix))


@page("/copy-form", "POST")
async def show_form(visit: Visit) -> Response:
    """Ask for the destination of a copy or, with `moves`, of a move."""
    visitor, selection = visit.visitor, selected(visit)
    snapshot = visitor.snapshot(selection.bucket)
    own = snapshot[0].name if snapshot else selection.bucket
    buckets = await visitor.ports.registry.scan(lambda reader: queries.buckets(reader, "", limits.buckets_listed_max))
    names = {own, *(each.name for each in await visitor.listable(buckets, limits.buckets_listed_max))}
    is_move = "moves" in visit.given
    public = _left_behind(visitor, selection) if is_move else []
    return visit.show(
        "objects_copy.html", selection=selection, is_move=is_move, buckets=sorted(names), own=own, public=public
    )


@page("/copy-selected", "POST")
async def start(visit: Visit) -> Response:
    """Check the destination, and copy or move the first part."""
    selection, typed = selected(visit), visit.given["to"]
    if not typed.endswith("/"):  # a folder that was chosen from the list may have spaces at its ends, or no name
        typed = typed.strip().rstrip("/") + "/"
    flags = ("moves" in visit.given, "replaces" in visit.given)
    to = Destination(visit.given["to_bucket"], typed.lstrip("/"), *flags)
    if visit.visitor.bucket(to.bucket) is None:
        raise FieldError("to_bucket", visit.t("This bucket does not exist."), status=HTTPStatus.NOT_FOUND)
    if (to.bucket, to.prefix) == (selection.bucket, selection.prefix):
        raise FieldError("to", visit.t("The selection is in this folder already. Choose another folder or bucket."))
    return await _begin(visit, selection, to, "to")


@page("/copy-next", "POST")
async def resume(visit: Visit) -> Response:
    given = visit.given
    flags = ("moves" in given, "replaces" in given, "renames" in given)
    to = Destination(given["to_bucket"], unquote(given["to_prefix"]), *flags)
    return await _step(Batch.resume(visit, selected(visit)), to)


@page("/rename-form", "POST")
async def show_rename_form(visit: Visit) -> Response:
    selection = selected(visit)
    named, public = Named(selection.bucket, selection.keys[0]), _left_behind(visit.visitor, selection)
    return visit.show("objects_rename.html", selection=selection, named=named, public=public)


@page("/rename-selected", "POST")
async def rename(visit: Visit) -> Response:
    """Give one object or folder a name that is not taken. With `opens`, go to the page of the object."""
    selection, name = selected(visit), visit.given["name"].strip().strip("/")
    (key,) = selection.keys
    old = Named(selection.bucket, key)
    new = Named(old.bucket, old.folder + name + ("/" if selection.folders else ""))
    if not name or new == old:
        raise FieldError("name", visit.t("Enter a new name."))
    whole, to = replace(selection, prefix=key), Destination(new.bucket, new.key, True, is_rename=True)
    if selection.folders:
        return await _begin(visit, whole, to, "name")
    _confirm(visit, to, await count(visit.visitor, whole), publishes=_publishes(visit.visitor, whole, to))
    with visit.field("name"):
        if reason := await _transfer(visit, old, new, "", to):
            raise FieldError("name", reason, status=HTTPStatus.CONFLICT)
    said = visit.t("Renamed to {name}.", name=name)
    if "opens" in visit.given:
        return visit.go("object", said, **new.query)
    return Batch(visit, Walk(selection), done_count=1).show_outcome(said)


async def _begin(visit: Visit, selection: Selection, to: Destination, field: str) -> Response:
    if to.bucket == selection.bucket and to.prefix.startswith(selection.folders):
        raise FieldError(field, visit.t("A folder cannot be put into itself."))
    counted = await count(visit.visitor, selection)
    _confirm(visit, to, counted, publishes=_publishes(visit.visitor, selection, to))
    return await _step(Batch(visit, Walk(selection), counted.count if counted.is_all else 0), to)


def _publishes(visitor: Visitor, selection: Selection, to: Destination) -> bool:
    """True when something of the selection goes into a public bucket or folder, and is in none now."""
    before, after = _public_prefixes(visitor, selection.bucket), _public_prefixes(visitor, to.bucket)
    if any(to.of(selection, key).key.startswith(after) and not key.startswith(before) for key in selection.keys):
        return True
    folders = tuple(to.of(selection, key).key for key in selection.folders if not key.startswith(before))
    return any(prefix.startswith(folders) for prefix in after)


def _public_prefixes(visitor: Visitor, name: str) -> tuple[str, ...]:
    """Those below which anyone is known to read every object."""
    bucket = visitor.bucket(name)
    exposure = None if bucket is None else exposure_of(visitor.ports, bucket, visitor.page_budget(bucket))
    if exposure is None:
        return ()
    return ("",) if exposure.level in (Level.READ, Level.WRITE) else tuple(exposure.folders(name))


def _left_behind(visitor: Visitor, selection: Selection) -> list[str]:
    """The public folders in a selection. The bucket policy names them, and a move does not change it."""
    return [each for each in _public_prefixes(visitor, selection.bucket) if each.startswith(selection.folders)]


def _confirm(visit: Visit, to: Destination, counted: Counted, *, publishes: bool) -> None:
    """Raises Question."""
    bucket = visit.visitor.bucket(to.bucket)
    replaces = to.replaces and (bucket is None or bucket.versioning is not Versioning.ENABLED)
    values = {"size": drawing.size(counted.size, visit.language), "place": f"{to.bucket}/{to.prefix}"}
    exactly, at_least = (
        visit.tn(
            counted.count,
            "{count} object ({size}) is written to {place}.",
            "{count} objects ({size}) are written to {place}.",
            **values,
        ),
        visit.tn(
            counted.count,
            "At least {count} object ({size}) is written to {place}.",
            "At least {count} objects ({size}) are written to {place}.",
            **values,
        ),
    )
    effects = [exactly if counted.is_all else at_least]
    if publishes:
        effects.insert(0, visit.t("The destination is public, at least in part: anyone can download what is there."))
    if replaces:
        if visit.visitor.has_trash(to.bucket):
            effect = visit.t("Objects with the same names there go to the trash.")
        else:
            effect = visit.t("Objects with the same names there are replaced permanently.")
        visit.confirm(visit.t("Replace existing objects?"), effect, *effects, button=visit.t("Replace"))
    if publishes:
        confirm_public(visit, effects)


async def _step(batch: Batch, to: Destination) -> Response:
    visit, selection = batch.visit, batch.walk.selection
    is_within = to.bucket == selection.bucket
    keys = {row.key for row in selection.rows}

    async def transfer(row: Row) -> None:
        new = to.of(selection, row.key)
        if not new.key:  # it has the name of the open folder
            return batch.fail(row.key, visit.t("It needs a destination folder."))
        if as_stored(visit, new) != new:  # it could replace another selected object, or become public unannounced
            return batch.fail(row.key, visit.t("Its new name begins with a slash, which the destination bucket drops."))
        if is_within and (new.key in keys or new.key.startswith(selection.folders)):  # it would be taken a second time
            return batch.fail(row.key, visit.t("Its new name is part of the selection."))
        try:
            reason = await _transfer(visit, Named(selection.bucket, row.key), new, row.etag, to)
        except S3Error as refusal:
            status, reason = visit.explain(refusal)
            if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                raise
        if reason:
            return batch.fail(row.key, reason)
        batch.done_count += 1
        return None

    with batch.step():
        bytes_max = None if is_within and to.is_move else limits.copied_bytes_at_once_max
        await for_each(await batch.walk.take(visit.visitor, limits.moves_at_once_max, bytes_max), transfer)
    if not batch.is_over:
        return batch.show_progress("copy-next", visit.t("Moving") if to.is_move else visit.t("Copying"), to.fields)
    if to.is_rename and not (batch.failed_count or batch.error):
        sentence = visit.t("Renamed to {name}.", name=Named(to.bucket, to.prefix).name.removesuffix("/"))
    elif to.is_rename:
        sentence = visit.tn(batch.done_count, "Renamed {count} object.", "Renamed {count} objects.")
    elif to.is_move:
        sentence = visit.tn(batch.done_count, "Moved {count} object.", "Moved {count} objects.")
    else:
        sentence = visit.tn(batch.done_count, "Copied {count} object.", "Copied {count} objects.")
    address = f"objects?{urlencode({'bucket': to.bucket, 'prefix': to.prefix})}"
    return batch.show_outcome(sentence, link=(address, visit.t("Open the destination")))


async def _transfer(visit: Visit, old: Named, new: Named, etag: str, to: Destination) -> str:
    """Copy or move one object. Returns why not; empty: it is done. `etag`: as listed, if it was. Raises Refusal."""
    headers = {} if to.replaces else {"if-none-match": "*"}
    try:
        if not to.is_move or old.bucket != new.bucket:
            return await _copy(visit, old, new, headers, is_move=to.is_move)
        headers["x-amz-rename-source"] = encode(old.key.encode(), safe="/")
        headers |= {"x-amz-rename-source-if-match": f'"{etag}"'} if etag else {}
        await visit.visitor.s3("PUT", new.bucket, new.key, {"renameObject": ""}, headers)
    except Refusal as refusal:  # a failed condition speaks of the new key, or of the old one
        if refusal.status != HTTPStatus.PRECONDITION_FAILED or to.replaces or not await _is_taken(visit, new):
            raise
        return visit.t("An object with this name already exists.")
    return ""


async def _is_taken(visit: Visit, named: Named) -> bool:
    """Someone may write where they may not read. Then the name is the likely reason."""
    return bool(visit.visitor.lacks("s3:GetObject", named.bucket, named.key)) or await exists(visit.visitor, named)


async def _copy(visit: Visit, old: Named, new: Named, headers: dict[str, str], *, is_move: bool) -> str:
    """As `_transfer`."""
    try:
        found = await describe(visit.visitor, old)
    except Refusal as refusal:
        if refusal.status != HTTPStatus.BAD_REQUEST:
            raise
        return visit.t("It is encrypted with a customer key (SSE-C). Use an S3 client with that key.")
    if found.size > limits.put_bytes_max:
        return visit.t("It is larger than 5 GiB. Use an S3 client, which copies it in parts.")
    etag = f'"{found.etag}"'
    source = {"x-amz-copy-source": old.copy_source(), "x-amz-copy-source-if-match": etag}
    await visit.visitor.s3("PUT", new.bucket, new.key, headers=headers | source | found.kept_by_copy)
    if is_move:
        try:
            await visit.visitor.s3("DELETE", old.bucket, old.key, headers={"if-match": etag})
        except Refusal as refusal:
            if refusal.code != "NoSuchKey":  # otherwise someone else has deleted it
                return visit.t("It was copied, but not deleted here. {reason}", reason=visit.explain(refusal)[1])
    return ""
