"""Commands that allow what was refused, as calls of a page.        Floor: web (pure). Called by: why.

Law: what a button does is what the command beside it does. A command that is not known here stays text to paste.
"""

import shlex
from collections.abc import Mapping
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.admin.calls import ChangeKey, ChangeRights, KeyState, Request
from mys3d.s3.xml import write


class S3Change(NamedTuple):
    """A request to S3 about a bucket."""

    permission: str
    method: str
    bucket: str
    about: str  # the part of the query that says which document
    body: bytes = b""


_BLOCK: Final = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")


def deed_of(command: str) -> Request[object] | S3Change | None:
    """What a command of `policy.remedies` does. None: no single call does it."""
    if len(command) > limits.console_command_chars_max:
        return None
    try:
        words = shlex.split(command)
    except ValueError:
        return None
    match words:
        case ["mys3d", "key", "change", key, "--drop-limits"]:
            return ChangeKey(key, drop_limits=True)
        case ["mys3d", "key", "enable", key]:
            return ChangeKey(key, KeyState.ENABLED)
        case ["mys3d", "user", "limit", user, "--none"]:
            return ChangeRights(user=user, boundary="")
        case ["mys3d", "user", "detach", user, policy]:
            return ChangeRights(user=user, detach=(policy,))
        case ["mys3d", "group", "detach", group, policy]:
            return ChangeRights(group=group, detach=(policy,))
        case ["mys3d", "user", "attach", user, policy, "--bucket", bucket]:
            return ChangeRights(user=user, attach=(policy,), buckets=(bucket,))
        case ["echo", text, "|", "mys3d", "user", "attach", user, policy, "--file", "-"]:
            return ChangeRights(user=user, attach=(policy,), text=text)
        case ["aws", "s3api", "put-bucket-policy", "--bucket", bucket, "--policy", text]:
            return S3Change("s3:PutBucketPolicy", "PUT", bucket, "policy", text.encode())
        case ["aws", "s3api", "delete-bucket-policy", "--bucket", bucket]:
            return S3Change("s3:DeleteBucketPolicy", "DELETE", bucket, "policy")
        case ["aws", "s3api", "put-public-access-block", "--bucket", bucket, _, fields]:
            said = dict(each.split("=", 1) for each in fields.split(",") if "=" in each)
            return S3Change("s3:PutBucketPublicAccessBlock", "PUT", bucket, "publicAccessBlock", _block_of(said))
    return None


def _block_of(said: Mapping[str, str]) -> bytes:
    fields = {name: said[name] for name in _BLOCK if said.get(name) in ("true", "false")}
    return write("PublicAccessBlockConfiguration", fields)
