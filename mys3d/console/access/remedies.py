"""The remedies that the button of the page "why" carries out.

Invariant: a remedy comes back from the browser, so it proves nothing. Only the kinds of change that `policy.remedies`
proposes are accepted, and each runs with the permissions of the visitor. Any other one stays a command to paste.
"""

from typing import Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.admin.calls import ChangeKey, ChangeRights, KeyState
from mys3d.messages import Remedy
from mys3d.s3.xml import write

_BLOCK: Final = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")


class S3Change(NamedTuple):
    """A request to S3 that replaces or deletes a configuration of a bucket."""

    operation: str
    method: str
    bucket: str
    subresource: str  # the part of the query that says which configuration
    body: bytes = b""


Change = ChangeKey | ChangeRights | S3Change


def form_value(remedy: Remedy) -> str:
    return msgspec.json.encode(remedy).decode()


def change_in(value: str) -> Change | None:
    """The request for a `form_value`. None: the console does not make this change."""
    if len(value) > limits.console_remedy_chars_max:
        return None
    try:
        return _change_for(*msgspec.json.decode(value, type=tuple[str, dict[str, object]]))
    except (msgspec.DecodeError, RecursionError):
        return None


def _change_for(call: str, fields: dict[str, object]) -> Change | None:
    """Raises msgspec.ValidationError."""
    match call, fields:
        case "key-change", _:
            key = msgspec.convert(fields, ChangeKey)
            proposed = ChangeKey(key.access_key, drop_limits=True), ChangeKey(key.access_key, KeyState.ENABLED)
            return key if key in proposed else None
        case "rights", _:
            rights = msgspec.convert(fields, ChangeRights)
            return rights if _is_proposed(rights) else None
        case "PutBucketPolicy", {"Bucket": str(bucket), "Policy": str(text)}:
            return S3Change(call, "PUT", bucket, "policy", text.encode())
        case "DeleteBucketPolicy", {"Bucket": str(bucket)}:
            return S3Change(call, "DELETE", bucket, "policy")
        case "PutPublicAccessBlock", {"Bucket": str(bucket), "PublicAccessBlockConfiguration": dict(block)}:
            settings = {name: "true" if block.get(name) else "false" for name in _BLOCK}
            return S3Change(call, "PUT", bucket, "publicAccessBlock", write("PublicAccessBlockConfiguration", settings))
    return None


def _is_proposed(change: ChangeRights) -> bool:
    """Other changes, such as an access level for all buckets, have pages with their own warnings."""
    user = change.user
    if change.attach:
        is_narrow = bool(change.text) != bool(change.buckets)
        return is_narrow and change == ChangeRights(user, "", change.attach[:1], (), change.buckets[:1], change.text)
    if change.detach:
        return change == ChangeRights(user, change.group, detach=change.detach[:1])
    return change == ChangeRights(user, boundary="")
