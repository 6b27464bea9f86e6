"""Policies that every cluster has.        Floor: policy (pure). Called by: engine, admin.

Law: a ready-made policy keeps its meaning: users have it by its name. What a later release adds has another name.
"""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Final

from mys3d.messages import Message
from mys3d.model.access import ReadyMade
from mys3d.policy.claims import void_key_in
from mys3d.policy.language import VERSIONS, Policy, PolicyFault
from mys3d.policy.minio import parse_policy

_READ: Final = ("s3:Get*", "s3:List*")
_READ_IAM: Final = ("iam:Get*", "iam:List*", "iam:Simulate*")
_WRITE: Final = ("s3:PutObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts")
_CHANGE: Final = ("s3:PutObjectTagging", "s3:PutObjectVersionTagging", "s3:DeleteObject*")
_TITLE: Final = re.compile(r'\{"Version": "[0-9-]+", "Id": "([\w-]+)(?: in ([^"]+))?"')

ACTIONS: Final[Mapping[str, tuple[str, ...]]] = {
    ReadyMade.READ_ONLY: _READ,
    ReadyMade.READ_WRITE: (*_READ, *_WRITE, *_CHANGE),
    ReadyMade.WRITE_ONLY: (*_WRITE, "s3:GetBucketLocation"),  # clients ask for the region first
    ReadyMade.ADMINISTRATOR: ("*",),
    # Those of AWS that people attach most, as far as there is something here that they allow.
    "AdministratorAccess": ("*",),
    "AmazonS3FullAccess": ("s3:*",),
    "AmazonS3ReadOnlyAccess": _READ,
    "IAMFullAccess": ("iam:*",),
    "IAMReadOnlyAccess": _READ_IAM,
    "PowerUserAccess": ("s3:*", "sts:*", "iam:ListRoles", "iam:GetRole"),
    "ReadOnlyAccess": (*_READ, *_READ_IAM),
    # Those that MinIO has from the beginning, with the rights that they have there.
    "consoleAdmin": ("s3:*", "admin:*", "kms:*"),
    "diagnostics": (
        "admin:BandwidthMonitor",
        "admin:ConsoleLog",
        "admin:OBDInfo",
        "admin:Profiling",
        "admin:Prometheus",
        "admin:ServerInfo",
        "admin:ServerTrace",
        "admin:TopLocksInfo",
    ),
    "readonly": ("s3:GetBucketLocation", "s3:GetObject"),
    "readwrite": ("s3:*",),
    "writeonly": ("s3:PutObject",),
}
# The text of the inline policy `model.access.DISABLED`.
DENIAL: Final = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "*", "Resource": "*"}]})


def text_of(name: str, buckets: Sequence[str] = ()) -> str:
    """A ready-made policy as a document. `buckets`: about these alone."""
    places = [f"arn:aws:s3:::{bucket}{rest}" for bucket in buckets for rest in ("", "/*")]
    statement = {"Effect": "Allow", "Action": list(ACTIONS[name]), "Resource": places or ["*"]}
    title = f"{name} in {', '.join(buckets)}" if buckets else name
    return json.dumps({"Version": VERSIONS[0], "Id": title, "Statement": [statement]})


def origin_of(text: str) -> tuple[ReadyMade, tuple[str, ...]] | None:
    """What `text_of` made a policy of: a name, and buckets. None: someone else wrote it."""
    name, _, places = str(json.loads(text).get("Id")).partition(" in ")
    buckets = tuple(places.split(", ")) if places else ()
    return (ReadyMade(name), buckets) if name in list(ReadyMade) and text_of(name, buckets) == text else None


def is_ready_made(text: str) -> bool:
    """True for a text that `text_of` makes. Looks no further than the beginning of most others."""
    found = _TITLE.match(text)
    if found is None or found[1] not in ACTIONS:
        return False
    return text == text_of(found[1], found[2].split(", ") if found[2] else ())


def title_of(text: str) -> str:
    """What a policy is called in lists: its Id, if it has one."""
    return str(json.loads(text).get("Id") or "a policy of its own").removeprefix(f"{ReadyMade.ADMINISTRATOR} ")


def parsed(text: str) -> Policy:
    """Parse a policy for a user, group or access key. `policy.stored` caches stored ones. Raises PolicyFault."""
    policy = parse_policy(text, has_principals=False)
    for statement in policy.statements:
        if not statement.is_minio and (void := void_key_in(statement.keys, allows_claims=True)):
            raise PolicyFault(Message("policy.key-only-at-minio", place=statement.name, key=void))
    return policy
