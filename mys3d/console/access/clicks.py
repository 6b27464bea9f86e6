"""Policies that can be clicked together.

Invariant: a document is only shown as clicks when the same clicks write it again, statement by statement. So nothing
that someone wrote by hand is lost.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from mys3d.policy.language import VERSIONS

LIST: Final = "list"
MANAGE: Final = "manage"
RIGHTS: Final = (LIST, "read", "write", "delete", MANAGE)
_ARN: Final = "arn:aws:s3:::"
_LISTS: Final = ("s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads")
_SETTINGS: Final = ("s3:GetBucket*", "s3:PutBucket*", "s3:DeleteBucket*", "s3:*Configuration")
_LOCATION: Final = "s3:GetBucketLocation"  # clients ask for the region first
_OF_OBJECTS: Final[Mapping[str, tuple[str, ...]]] = {
    "read": ("s3:GetObject*",),
    "write": ("s3:PutObject", "s3:PutObjectTagging", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"),
    "delete": ("s3:DeleteObject*",),
}
Statement = dict[str, Any]


class Clicks(NamedTuple):
    """What one row of boxes says."""

    may: tuple[str, ...] = ()  # of `RIGHTS`
    buckets: tuple[str, ...] = ()  # empty: all
    prefix: str = ""  # of the keys; settings belong to the whole bucket


def text_of(rows: Sequence[Clicks]) -> str:
    """The policy that allows all rows, to be read by people."""
    statements = [each for row in rows if row.may for each in _statements(row)]
    return json.dumps({"Version": VERSIONS[0], "Statement": statements}, indent=2, ensure_ascii=False)


def _statements(row: Clicks) -> list[Statement]:
    """First what is about the buckets, then their lists below a prefix, then their objects."""
    buckets = [f"{_ARN}{name}" for name in row.buckets or ("*",)]
    actions = [_LOCATION]
    if LIST in row.may and not row.prefix:
        actions += _LISTS
    if MANAGE in row.may:
        actions += _SETTINGS
    found = [_allow(actions, buckets)]
    if LIST in row.may and row.prefix:
        found.append(_allow(_LISTS, buckets) | {"Condition": {"StringLike": {"s3:prefix": f"{row.prefix}*"}}})
    of_objects = [action for name, actions in _OF_OBJECTS.items() if name in row.may for action in actions]
    if of_objects:
        found.append(_allow(of_objects, [f"{bucket}/{row.prefix}*" for bucket in buckets]))
    return found


def _allow(actions: Sequence[str], resources: Sequence[str]) -> Statement:
    return {"Effect": "Allow", "Action": list(actions), "Resource": list(resources)}


def rows_of(text: str) -> list[Clicks] | None:
    """The clicks that write a policy. None: it says more than clicks can, or is not valid."""
    try:
        found = json.loads(text)
        rows = _read(found["Statement"])
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return None
    return rows if rows and json.loads(text_of(rows)) == found else None


def _read(statements: list[Statement]) -> list[Clicks]:
    """A guess, which `rows_of` compares with the whole."""
    rows: list[Clicks] = []
    for each in statements:
        actions, places = each["Action"], [str(place).removeprefix(_ARN) for place in each["Resource"]]
        if actions[0] == _LOCATION:
            may = [name for name, sign in ((LIST, _LISTS[0]), (MANAGE, _SETTINGS[0])) if sign in actions]
            rows.append(Clicks(tuple(may), () if places == ["*"] else tuple(places)))
        elif "Condition" in each:
            prefix = each["Condition"]["StringLike"]["s3:prefix"][:-1]
            rows[-1] = rows[-1]._replace(may=(*rows[-1].may, LIST), prefix=prefix)
        else:
            more = [name for name, signs in _OF_OBJECTS.items() if signs[0] in actions]
            prefix = places[0].partition("/")[2][:-1]
            rows[-1] = rows[-1]._replace(may=(*rows[-1].may, *more), prefix=prefix)
    return [row._replace(may=tuple(name for name in RIGHTS if name in row.may)) for row in rows]
