"""Rename an object, and move a folder, inside a bucket.        Floor: web. Called by: the pages of objects.

Law: every step is one RenameObject of the visitor that replaces nothing, so an object is always there under exactly one
of its names, and nothing in the way is lost. A folder is moved a part with each call; after an interruption the same
call goes on. In a bucket that keeps versions the old key keeps its older ones, below a delete marker.
Source: S3 API, RenameObject, ListObjectsV2.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final
from urllib.parse import unquote

import trio

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.s3.uri import encode
from mys3d.web.console.replies import Refusal, Reply
from mys3d.web.console.slices import pause

S3 = Callable[..., Awaitable[Reply]]  # Visitor.s3
IN_THE_WAY: Final = "PreconditionFailed"  # there is an object of the new name
_GONE: Final = ("NoSuchKey", "NoSuchVersion")
_WITHIN: Final = "InvalidRequest"


@dataclass(frozen=True, slots=True)
class Kept:
    """An object that was not moved. `code`: of S3, such as IN_THE_WAY or AccessDenied. `request`: its id."""

    key: str
    target: str
    code: str
    request: str = ""


@dataclass(frozen=True, slots=True)
class Moved:
    """What one call did. `after`: give it to the next call; empty: that was all."""

    moved_count: int
    kept: tuple[Kept, ...]
    after: str


async def rename(s3: S3, bucket: str, key: str, target: str, etag: str = "") -> None:
    """Give an object another key. `etag`: only if the object is still this one. Raises Refusal, IN_THE_WAY if there is
    an object with that key."""
    headers = {"x-amz-rename-source": encode(key.encode(), safe="/"), "if-none-match": "*"}
    if etag:
        headers["x-amz-rename-source-if-match"] = etag
    await s3("PUT", bucket, target, {"renameObject": ""}, headers)


async def move_folder(s3: S3, bucket: str, folder: str, target: str, after: str = "") -> Moved:
    """Move some of the objects whose keys begin with `folder`, so that they begin with `target`. Both end with `/`.

    Raises Rejected INVALID_COMMAND when a folder would be moved into itself, Refusal when it may not be listed or S3 is
    overloaded: what was moved is moved, and the same call goes on.
    """
    _check(folder, target)
    found, following = await _page(s3, bucket, folder, after)
    kept: list[Kept] = []
    moved_count = 0
    places = trio.CapacityLimiter(limits.moves_together_max)

    async def move(key: str, etag: str) -> None:
        nonlocal moved_count
        new = target + key.removeprefix(folder)
        if new.startswith(folder):  # a later call would find it there and move it once more
            kept.append(Kept(key, new, _WITHIN))
            return
        async with places:
            await pause()  # a rename that is refused at once waits for nothing
            try:
                await rename(s3, bucket, key, new, etag)
                moved_count += 1
            except Refusal as refusal:
                if refusal.status >= 500:
                    raise
                if refusal.code not in _GONE:  # someone else was faster
                    kept.append(Kept(key, new, await _why(s3, bucket, new, refusal), refusal.request))

    try:
        async with trio.open_nursery() as nursery:
            for key, etag in found.items():
                nursery.start_soon(move, key, etag)
    except* Refusal as refusals:
        raise refusals.exceptions[0] from None
    return Moved(moved_count, tuple(sorted(kept, key=lambda each: each.key)), following)


async def _why(s3: S3, bucket: str, target: str, refusal: Refusal) -> str:
    """A failed condition speaks of the new key or of the old one, which may have changed since it was listed."""
    if refusal.code != IN_THE_WAY:
        return refusal.code
    try:
        await s3("HEAD", bucket, target)
    except Refusal as missing:
        return "OperationAborted" if missing.status == 404 else IN_THE_WAY
    return IN_THE_WAY


def _check(folder: str, target: str) -> None:
    if not (folder.endswith("/") and (target.endswith("/") or not target)):
        raise Rejected(Reason.INVALID_COMMAND, "the name of a folder ends with a slash")
    if target.startswith(folder):
        raise Rejected(Reason.INVALID_COMMAND, f"{folder} cannot be moved into itself")


async def _page(s3: S3, bucket: str, prefix: str, after: str) -> tuple[dict[str, str], str]:
    """Some keys with their entity tags, and where the next page begins; empty: this is the last one."""
    limit = str(limits.moves_at_once_max)
    query = {"list-type": "2", "prefix": prefix, "max-keys": limit, "encoding-type": "url", "start-after": after}
    found = (await s3("GET", bucket, "", query)).tree
    keys = {unquote(each["Key"]): each["ETag"] for each in found.get("Contents", ())}
    return keys, max(keys) if found.get("IsTruncated") == "true" else ""
