"""What conditions and variables of policies may ask about a request.        Floor: policy (pure). Called by: decide.

Law: a fact is found when a condition asks for it, and costs nothing before. What a client did not say has no value, nor
has a key that speaks of networks and organisations of Amazon.
Source: Service Authorization Reference, "Condition keys for Amazon S3"; IAM User Guide, "AWS global condition context
keys"; S3 User Guide, "Bucket policy examples using condition keys".
"""

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from functools import lru_cache
from typing import Final
from urllib.parse import parse_qsl

import msgspec

from mys3d.model.access import ROOT_ACCOUNT, account_number, bare, member_id
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.model.sessions import Session
from mys3d.policy import minio_facts
from mys3d.policy.language import CLAIMED, Policy
from mys3d.policy.origins import Origin
from mys3d.policy.wildcards import Facts


class Identity(msgspec.Struct, frozen=True):
    """What is attached to a user, its groups and its access key: policies, each with where it is from."""

    name: str  # of the user, as in `${aws:username}`; of a role, with its session: role/session
    rights: tuple[tuple[Origin, Policy], ...] = ()
    limits: tuple[tuple[Origin, Policy], ...] = ()  # what one of them does not allow is refused
    path: str = "/"  # before its name in ARNs
    tags: tuple[tuple[str, str], ...] = ()


class Principal(msgspec.Struct, frozen=True):
    """Who sent a request, after the signature was verified."""

    access_key: AccessKey  # empty: the request was not signed
    user: UserId  # the head of its account, which owns what it makes; empty: the request was not signed
    is_root: bool
    identity: Identity | None = None  # None: nothing is attached, or it was not looked up yet
    member: str = ""  # who acts in the account, as a holder of rights; empty: its head
    session: str = ""  # of a role that was assumed
    via: Session | None = None  # the temporary credentials that signed the request; None: a lasting access key did
    has_former_secret: bool = False  # signed with the secret that its access key had before
    sealed: bytes = b""  # the secrets that were accepted, as the row of its access key had them; empty: none was asked
    verified_at: Instant = Instant(0)  # when `sealed` was read; for a session, of the access key that asked for it
    key_generation: int | None = None  # of the cluster key that opened its session token; None: none did

    @property
    def account(self) -> str:
        """The number of its account."""
        return account_number(self.user)

    @property
    def actor(self) -> str:
        """Who acts: the id of a user, or the ARN of the session of a role."""
        if self.session:
            role = bare(self.member[1:]) if self.via is None else self.via.role
            return f"arn:aws:sts::{self.account}:assumed-role/{role}/{self.session}"
        return self.member[1:] or self.user


def _beginning() -> Instant:
    return Instant(0)


class Context(msgspec.Struct, frozen=True):
    """The facts of a request that a decision may depend on. What costs something is found when it is read."""

    address: str = ""  # of the client, as this node sees it
    is_encrypted: bool = False  # sent over TLS
    headers: Mapping[str, str] = {}  # names in lower case; a header in a signed query counts as one
    query: Mapping[str, str] = {}
    now: Callable[[], Instant] = _beginning
    tls_version: str = ""  # such as 1.3; empty: sent without TLS, or not known
    said: Mapping[str, str] = {}  # condition keys that neither headers nor query answer
    implied_by: str = ""  # as in `language.Request`
    minio_action: str = ""  # as in `language.Request`
    tag_keys: tuple[str, ...] = ()  # of the tags that the request gives to a bucket or removes from it
    operation: str = ""  # of S3, such as CopyObject; empty: the decision is for something else


def facts_of(
    principal: Principal,
    name: str,
    tags: tuple[tuple[str, str], ...],
    context: Context,
    owner: UserId | None = None,
    action: str = "",
    bucket_tags: tuple[tuple[str, str], ...] = (),
) -> Facts:
    """The facts of one request.

    `name` is that of the caller, `tags` are those of the object as it is. `owner`: of the bucket; None: the caller.
    `action`: what is decided, on which some of MinIO's keys depend. `bucket_tags`: those that policies may see.
    """
    known: dict[str, tuple[str, ...] | None] = {}  # a policy may ask thousands of times

    def remembered(key: str) -> tuple[str, ...] | None:
        if key not in known:
            known[key] = values(key)
        return known[key]

    def values(key: str) -> tuple[str, ...] | None:
        if key in context.said:
            return (context.said[key],)
        found = _OF_CONTEXT.get(key)
        if found is not None:
            return _one(found(context))
        if key.startswith(minio_facts.PREFIX):
            asked = _asked(principal, name, tags, context, action)
            return minio_facts.value_of(key.removeprefix(minio_facts.PREFIX), asked, remembered)
        if key in _OF_QUERY:
            return _one(context.query.get(key.removeprefix("s3:")))
        if key.startswith("s3:x-amz-"):
            return _one(context.headers.get(key.removeprefix("s3:")))
        start, slash, rest = key.partition("/")
        said = _said(principal, key)
        if said is not None:
            return said
        if start == "s3:requestobjecttag" and slash:
            return _one(_tags_sent(context.headers.get(_TAGGING, ""))[1].get(rest))
        if slash and start in _OF_BUCKET_TAGS:
            return _tag(bucket_tags, rest)
        if slash:
            return _tag(tags, rest) if start == "s3:existingobjecttag" else None
        return _of_request(key, principal, name, context, owner)

    return remembered


def _of_request(
    key: str, principal: Principal, name: str, context: Context, owner: UserId | None
) -> tuple[str, ...] | None:
    """The values of the remaining keys: who sent the request, to whom, and with which tag keys."""
    match key:
        case "aws:username":
            return None if principal.is_root or principal.session else _one(name or None)
        case "aws:userid":
            return _one((member_id(UserId(principal.member[1:])) if principal.member else principal.user) or None)
        case "aws:principalarn":
            return _one(arn_of(principal, name))
        case "aws:principalaccount":
            return _one(principal.account or None)
        case "aws:resourceaccount" | "s3:resourceaccount":
            return _one(account_number(owner or principal.user) or None)
        case "aws:principaltype":
            return (_kind(principal),)
        case "s3:requestobjecttagkeys":
            return _tags_sent(context.headers.get(_TAGGING, ""))[0] or None
        case "aws:tagkeys":
            return context.tag_keys or None
    return None


def _asked(
    principal: Principal, name: str, tags: tuple[tuple[str, str], ...], context: Context, action: str
) -> minio_facts.Asked:
    user = principal.user if principal.is_root else "" if principal.session else name
    is_derived = principal.via is not None or principal.access_key not in ("", name)
    return minio_facts.Asked(action, context.operation, context.headers, context.query, tags, user, is_derived)


def unclaimed(facts: Facts) -> Facts:
    """The same facts without the name and the tags that the caller's own account has given it."""
    return lambda key: None if key.partition("/")[0] in CLAIMED else facts(key)


def work_of(context: Context) -> int:
    """The work of finding the facts of one request, which grows with what its client has sent."""
    return 10 + sum(map(len, context.headers.values())) // 16 + len(context.headers.get(_TAGGING, "")) // 4


def _said(principal: Principal, key: str) -> tuple[str, ...] | None:
    """What the temporary credentials of a caller say, and the tags of the caller."""
    session = principal.via
    if session is not None:
        if key == "aws:tokenissuetime":
            issued = datetime.fromtimestamp(session.issued_at / 1000, UTC)
            return (issued.isoformat(timespec="milliseconds").replace("+00:00", "Z"),)
        if key == "aws:multifactorauthpresent":
            return ("false",)
        found = tuple(value for name, value in session.facts if name.lower() == key)
        if found:
            return found
    if principal.identity is None or not key.startswith(_PRINCIPAL_TAG):
        return None
    return _tag(principal.identity.tags, key.removeprefix(_PRINCIPAL_TAG))


def arn_of(principal: Principal, name: str) -> str | None:
    """What policies call the sender of a signed request. `name`: as in `facts_of`."""
    if not principal.user:
        return None
    if principal.session:  # as in AWS the role, and not its session
        path = "/" if principal.identity is None else principal.identity.path
        return f"arn:aws:iam::{principal.account}:role{path}{name.partition('/')[0]}"
    path = "/" if principal.identity is None else principal.identity.path
    if principal.member:
        return f"arn:aws:iam::{principal.account}:user{path}{name}"
    # For an operator heads are users of root's.
    return f"arn:aws:iam::{ROOT_ACCOUNT}:{'root' if principal.is_root else f'user{path}{name_in_arn(name)}'}"


def name_in_arn(name: str) -> str:
    """The name of an operator's user, which may have a slash, as no path that IAM could give to another user."""
    return name.replace("%", "%25").replace("/", "%2F") if "/" in name or "%" in name else name


def names_of(principal: Principal, head: str, name: str) -> tuple[frozenset[str], frozenset[str]]:
    """What policies may call the sender of a signed request, and its whole account.

    `head` and `name` are the canonical id and the name of the account's head.
    """
    number = principal.account
    account = frozenset((head, number, f"arn:aws:iam::{number}:root"))
    found = principal.identity
    if not principal.member or found is None:
        user = "root" if principal.is_root else f"user/{name_in_arn(name)}"
        return frozenset((f"arn:aws:iam::{ROOT_ACCOUNT}:{user}", f"arn:aws:iam:::{user}")), account
    if principal.session:
        role = found.name.partition("/")[0]
        session = f"arn:aws:sts::{number}:assumed-role/{found.name}"
        return frozenset((session, f"arn:aws:iam::{number}:role{found.path}{role}")), account
    own = f"user{found.path}{found.name}"
    short = (f"arn:aws:iam:::{own}",) if number == ROOT_ACCOUNT else ()
    return frozenset((f"arn:aws:iam::{number}:{own}", *short)), account


def _kind(principal: Principal) -> str:
    if not principal.user:
        return "Anonymous"
    return "Account" if principal.is_root else "AssumedRole" if principal.session else "User"


def _one(value: str | None) -> tuple[str, ...] | None:
    return None if value is None else (value,)


def _tag(tags: tuple[tuple[str, str], ...], name: str) -> tuple[str, ...] | None:
    """Names of condition keys have no case, so neither have names of tags in them."""
    return next(((value,) for tag, value in tags if tag.lower() == name), None)


@lru_cache(maxsize=16)  # each key of a condition asks again
def _tags_sent(header: str) -> tuple[tuple[str, ...], Mapping[str, str]]:
    """The names of the tags that a request wants an object to have, and the first value for each in lower case.

    Those of a document or a form are put into the header.
    """
    tags = parse_qsl(header, keep_blank_values=True)
    return tuple(name for name, _ in tags), {name.lower(): value for name, value in reversed(tags)}


def _date(context: Context) -> str:
    return datetime.fromtimestamp(context.now() / 1000, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _signature(context: Context) -> str | None:
    """How a request is signed, in the words of S3's condition keys."""
    if "authorization" in context.headers:
        return _V4 if context.headers["authorization"].startswith("AWS4") else "AWS"
    return _V4 if "X-Amz-Signature" in context.query else "AWS" if "Signature" in context.query else None


def _way(context: Context) -> str | None:
    if "authorization" in context.headers:
        return "REST-HEADER"
    return None if _signature(context) is None else "REST-QUERY-STRING"


def _age(context: Context) -> str | None:
    """Milliseconds since a request was signed. S3 API, "Policy keys": always 0 in Version 2."""
    signature = _signature(context)
    if signature != _V4:
        return None if signature is None else "0"
    return age_of(context.query.get("X-Amz-Date") or context.headers.get("x-amz-date", ""), context)


def age_of(date: str, context: Context) -> str | None:
    """Milliseconds since `date`, which a signature has; empty: since the header Date."""
    signed = _parse_date(date or context.headers.get("date", ""))
    return None if signed is None else str(max(0, context.now() - int(signed.timestamp() * 1000)))


def _retained_until(context: Context) -> datetime | None:
    """The end of the retention that a request sets. What is not a date with a zone counts as the latest one."""
    text = context.headers.get("x-amz-object-lock-retain-until-date")
    return None if text is None else _parse_date(text) or _LATEST


def _parse_date(text: str) -> datetime | None:
    """Accept every form that operations do, so that no spelling of a date evades a condition."""
    try:
        date = datetime.fromisoformat(text.strip().upper())
    except ValueError:
        try:
            date = parsedate_to_datetime(text)
        except (ValueError, OverflowError):
            return None
        return date if date.tzinfo else date.replace(tzinfo=UTC)
    return date if date.tzinfo else None


def _retention_date(context: Context) -> str | None:
    until = _retained_until(context)
    return None if until is None else until.isoformat()


def _retention_days(context: Context) -> str | None:
    """A day that has begun counts."""
    until = _retained_until(context)
    return None if until is None else str(-((datetime.fromtimestamp(context.now() / 1000, UTC) - until).days))


def _digest(context: Context) -> str | None:
    """S3 API, "Policy keys": the header counts, and not the query of a link."""
    is_hoisted = any(name.lower() == _DIGEST for name in context.query)
    return None if is_hoisted else context.headers.get(_DIGEST)


_TAGGING: Final = "x-amz-tagging"
_LATEST: Final = datetime(9999, 1, 1, tzinfo=UTC)
_PRINCIPAL_TAG: Final = "aws:principaltag/"
_V4: Final = "AWS4-HMAC-SHA256"
_DIGEST: Final = "x-amz-content-sha256"
_OF_BUCKET_TAGS: Final = frozenset(("aws:resourcetag", "s3:buckettag"))
_OF_QUERY: Final = frozenset(("s3:prefix", "s3:delimiter", "s3:max-keys"))
_OF_CONTEXT: Final[Mapping[str, Callable[[Context], str | None]]] = {
    "aws:sourceip": lambda context: context.address or None,
    "aws:securetransport": lambda context: "true" if context.is_encrypted else "false",
    "aws:referer": lambda context: context.headers.get("referer"),
    "aws:useragent": lambda context: context.headers.get("user-agent"),
    "aws:currenttime": _date,
    "aws:epochtime": lambda context: str(context.now() // 1000),
    "s3:versionid": lambda context: context.query.get("versionId"),
    "s3:if-match": lambda context: context.headers.get("if-match"),
    "s3:if-none-match": lambda context: context.headers.get("if-none-match"),
    "s3:signatureversion": _signature,
    "s3:authtype": _way,
    "s3:object-lock-mode": lambda context: context.headers.get("x-amz-object-lock-mode"),
    "s3:object-lock-legal-hold": lambda context: context.headers.get("x-amz-object-lock-legal-hold"),
    "s3:object-lock-retain-until-date": _retention_date,
    "s3:object-lock-remaining-retention-days": _retention_days,
    "s3:signatureage": _age,
    "s3:tlsversion": lambda context: context.tls_version or None,
    "s3:x-amz-content-sha256": _digest,
}
