"""Calls that find objects and measure folders."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Prefix, Request, Right, call
from mys3d.model.search import Folder, Found, Order

_Bucket = Annotated[str, Meta(description="A bucket, or the bucket name of a snapshot. Default: all buckets.")]
_After = Annotated[str, Meta(description="Continue: `after` of the previous response.")]
_Number = Annotated[int, Meta(ge=0, le=2**63 - 1)]
_CHARS_MAX = limits.search_pattern_chars_max
_PAIRS_MAX = limits.search_pairs_max


class FoundPage(msgspec.Struct, frozen=True):
    """The results among the objects that one call has searched. `after` is empty once those were the last."""

    objects: list[Found]
    searched_count: int  # objects that this call has looked at, of those that the caller may list
    expected_count: int = 0  # objects that all calls will look at; 0: not known
    after: str = ""


class FolderPage(msgspec.Struct, frozen=True):
    """What one call has measured. A path may come again, and the figures of its subfolders are not included in it."""

    folders: list[Folder]
    searched_count: int  # as in a search
    expected_count: int = 0
    after: str = ""


@call("object-find", Right.READ, needs_permission=False)
class FindObjects(Request[FoundPage], frozen=True):
    """Search the current objects that the caller may list, a part of them with each call."""

    bucket: _Bucket = ""
    prefix: Prefix = ""
    skips_subfolders: Annotated[bool, Meta(description="Only keys without a slash after the prefix.")] = False
    name: Annotated[
        str,
        Meta(
            max_length=_CHARS_MAX,
            description="A pattern with * and ? for the last part of the key; if it has a slash, for the whole key.",
        ),
    ] = ""
    contains: Annotated[
        str, Meta(max_length=limits.key_bytes_max, description="A text that the key has after the prefix.")
    ] = ""
    ignores_case: Annotated[bool, Meta(description="For `name` and `contains`.")] = False
    bytes_min: Annotated[_Number | None, Meta(description="The smallest size.")] = None
    bytes_max: Annotated[_Number | None, Meta(description="The largest size.")] = None
    since: Annotated[_Number | None, Meta(description="Modified at or after this millisecond since 1970.")] = None
    before: Annotated[_Number | None, Meta(description="Modified before this millisecond since 1970.")] = None
    content_type: Annotated[
        str, Meta(max_length=_CHARS_MAX, description="A pattern for the content type, such as image/*.")
    ] = ""
    tags: Annotated[
        tuple[str, ...], Meta(max_length=_PAIRS_MAX, description="Tags as KEY=VALUE, or as KEY for any value.")
    ] = ()
    metadata: Annotated[
        tuple[str, ...], Meta(max_length=_PAIRS_MAX, description="User metadata as NAME=VALUE, or as NAME.")
    ] = ()
    order: Annotated[
        Order,
        Meta(
            description="Other than by key, each call returns the first objects of its part, for the client to merge."
        ),
    ] = Order.KEY
    limit: Annotated[
        int, Meta(ge=1, le=limits.search_results_max, description="The most objects that this call returns.")
    ] = limits.search_results_max
    with_details: Annotated[bool, Meta(description="Also return content types, metadata and tags.")] = False
    after: _After = ""


@call("folder-sizes", Right.READ, needs_permission=False)
class MeasureFolders(Request[FolderPage], frozen=True):
    """Add up the versions and the trash that the caller may list by folder, a part of them with each call."""

    bucket: _Bucket = ""
    prefix: Prefix = ""
    depth: Annotated[
        int, Meta(ge=0, le=limits.search_depth_max, description="Deeper folders count towards those at this level.")
    ] = 1
    after: _After = ""
