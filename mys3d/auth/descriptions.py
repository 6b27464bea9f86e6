"""Which parts of the description of an object a caller may learn without requesting the object itself.

Invariant: listings and searches reveal only what HeadObject and GetObjectTagging would tell the same caller.
"""

from collections.abc import Awaitable, Callable

from mys3d.model.encryption import Method
from mys3d.model.objects import Version

May = Callable[[str], Awaitable[bool]]  # decides whether the caller may do an action with the version


async def may_read_metadata(version: Version, may: May) -> bool:
    """Its content type, other headers and user metadata."""
    needs_key = version.sealing is not None and version.sealing.method == Method.CUSTOMER  # so does HeadObject
    return not version.is_marker and not needs_key and await may("s3:GetObject")


async def may_read_tags(may: May) -> bool:
    return await may("s3:GetObjectTagging")
