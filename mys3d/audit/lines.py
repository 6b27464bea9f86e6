"""The lines of an event, and whose share they take.

Invariant: a line is one JSON object of bounded size, without credentials. Whatever a client sent is a value in it, and
can neither end it nor keep it from naming the caller. The keys of a DeleteObjects take as many lines as they need.
"""

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, Final

import msgspec
import structlog
from msgspec.structs import replace

from mys3d import limits
from mys3d.audit.trail import TAIL_BYTES
from mys3d.messages import verbatim
from mys3d.messages.wire import as_sentence
from mys3d.model.audit import Key, Line, decode_line
from mys3d.model.names import Instant
from mys3d.model.redaction import claimed_key, hide_secrets
from mys3d.policy.reasons import explain
from mys3d.ports import ADMIN, Event
from mys3d.runtime.connection_slots import origin_of

log = structlog.get_logger("mys3d.audit")

READS: Final = frozenset(("GET", "HEAD", "OPTIONS"))
REFUSALS: Final = "refusals"
UNSIGNED: Final = "unsigned"
_OPERATOR: Final = "cluster.key"  # who signs calls of the admin API has it
_SMALL_BYTES: Final = 2048  # a line of this size needs no closer look
_BODY_BYTES_MAX: Final = limits.audit_line_bytes_max - TAIL_BYTES - len(b',"keys":[],"keys_count":1000000')
_HEAD_BYTES_MAX: Final = _BODY_BYTES_MAX * 3 // 4  # of a line without its keys: the longest key has room beside it

Owner = tuple[str, str, str, str]
"""Account, user or role, access key, and kind of request. Lines give way in this order of `model.shares`."""


_encode: Final = msgspec.json.Encoder(enc_hook=as_sentence).encode
_agent: Final = lru_cache(maxsize=64)(hide_secrets)


def is_refused(event: Event) -> bool:
    return event.status in (401, 403) and event.code != "InvalidObjectState"


def owner_of(event: Event, *, is_refusal: bool) -> Owner:
    """Sessions count as the key that began them, and what a bucket lets strangers do counts as its owner's account."""
    caller, method = event.caller, event.method
    if is_refusal:
        kind = REFUSALS
    elif event.is_read or method in READS:
        kind = "reads"
    elif method == "DELETE" or event.keys:
        kind = "deletions"
    else:
        kind = "writes" if event.key else "others"
    if caller.user:
        return caller.user, caller.member, caller.access_key if caller.via is None else caller.via.key, kind
    if method == ADMIN and not is_refusal:
        return _OPERATOR, "", _OPERATOR, kind
    if event.bucket_row is not None and not is_refusal:
        return event.bucket_row.owner, UNSIGNED, event.bucket_row.name, kind
    return UNSIGNED, origin_of(event.remote), "", kind


def lines_of(at: Instant, event: Event, names: Mapping[str, str]) -> list[bytes]:
    """`names`: of users, by their ids. A fault in the details of an event costs these details, but not its line."""
    line = _line(at, event, names)
    try:
        if event.refusal is not None:
            then = replace(event.refusal.context, now=lambda: at)
            line.why = explain(replace(event.refusal, context=then), names)
            line.records = line.why.records()
        return _encoded(line, event.keys)
    except Exception as error:
        log.error("audit.line_incomplete", request=event.request, exc_info=error)
        return _encoded(
            replace(_with_short_texts(line), fields={}, why=None, records=(), is_shortened=True), event.keys
        )


def left_out_line(at: Instant, owner: Owner, count: int) -> bytes:
    """Say how many events of an owner have no line."""
    account, member, key, _ = owner
    line = Line(time_text(at), remote=member if account == UNSIGNED else "", left_out=count)
    return _encode(line if member == UNSIGNED else replace(line, access_key=key))


def time_text(at: Instant) -> str:
    return f"{_second(at // 1000)}.{at % 1000:03}Z"


@lru_cache(maxsize=8)  # the lines of one write share it
def _second(seconds: int) -> str:
    return datetime.fromtimestamp(seconds, UTC).replace(tzinfo=None).isoformat()


def _line(at: Instant, event: Event, names: Mapping[str, str]) -> Line:
    version = ""
    for name, value in event.headers:
        if name == b"x-amz-version-id":
            version = value.decode("latin-1")
    line = Line(
        time_text(at),
        event.operation,
        event.request,
        names.get(event.caller.actor, ""),
        event.caller.access_key,
        event.remote,
        event.bucket or _field(event, "bucket"),
        event.key or _field(event, "prefix"),
        version,
        event.status,
        event.code,
        verbatim(_cut(event.message)) if event.message else None,
        _agent(event.agent),
        (),
        event.fields,
    )
    if not event.caller.user:
        is_operator = event.method == ADMIN
        line.access_key = _OPERATOR if is_operator else claimed_key(event.claimed_key, event.code)
        line.is_claimed = bool(line.access_key) and (not is_operator or is_refused(event))
    return line


def _field(event: Event, name: str) -> str:
    """What a call of the admin API is about, so that it is found with the other lines of a bucket."""
    value = event.fields.get(name, "")
    return value if isinstance(value, str) else ""


def _encoded(line: Line, keys: Sequence[tuple[str, str, str]]) -> list[bytes]:
    text = _without_secrets(line)
    if len(text) <= _SMALL_BYTES and not keys:
        return [text]
    text = next(each for each in map(_without_secrets, _shorter(line)) if len(each) <= _HEAD_BYTES_MAX)
    if not keys:
        return [text]
    # The reasons are in the first line only, so the lines of a request are hardly longer than its keys.
    rest = _without_secrets(replace(decode_line(text), why=None, records=()))
    batches = list(_batches(keys, _BODY_BYTES_MAX - len(text), _BODY_BYTES_MAX - len(rest)))
    count = b',"keys_count":%d' % len(keys) if len(batches) > 1 else b""
    return [
        b'%s,"keys":[%s]%s}' % ((rest if index else text)[:-1], b",".join(batch), count)
        for index, batch in enumerate(batches)
    ]


def _without_secrets(line: Line) -> bytes:
    """The key of an object that exists is its name and stays. That of a failed request may be a mangled URL."""
    text = _encode(line)
    is_plain = 200 <= line.status < 400 and not line.message and not line.fields
    if is_plain:
        return text
    # A user may be called `token=x`: the fields that name the caller come first, and stay as they are.
    who = Line(line.at, line.operation, line.request, line.user, "" if line.is_claimed else line.access_key)
    start = len(_encode(who)) - 1
    return text[:start] + hide_secrets(text[start:].decode()).encode()


def _shorter(line: Line) -> Iterator[Line]:
    """Yield ever shorter forms of a line. The last one always fits."""
    line = _with_short_texts(line)
    yield line
    line = replace(line, records=())  # they only repeat `why`
    yield line
    line = replace(line, fields={_cut(name): _short(value) for name, value in line.fields.items()}, is_shortened=True)
    yield line
    if line.why is not None:
        why = replace(line.why, statements=(), own_statements=())
        yield replace(line, why=why)
        yield replace(line, why=replace(why, document=None, commands=()))  # half a command would do harm
    yield replace(line, fields={}, why=None)


def _with_short_texts(line: Line) -> Line:
    texts = {name: _cut(value) for name in line.__struct_fields__ if isinstance(value := getattr(line, name), str)}
    shortened: dict[str, Any] = texts | {"key": _cut(line.key, limits.key_bytes_max)}
    return replace(line, **shortened)


def _short(value: object) -> object:
    if isinstance(value, int | float | None):
        return value
    return _cut(value if isinstance(value, str) else _encode(value).decode())


def _cut(text: str, chars_max: int = limits.audit_text_chars_max) -> str:
    """A lone surrogate, which JSON cannot hold, becomes a question mark."""
    return text[:chars_max].encode(errors="replace").decode()


def _batches(keys: Sequence[tuple[str, str, str]], first_bytes: int, later_bytes: int) -> Iterator[list[bytes]]:
    """Yield the encoded keys of each line."""
    batch: list[bytes] = []
    room = first_bytes
    for key, version, code in keys:
        text = _encode(Key(_cut(key, limits.key_bytes_max), version and _cut(version), code))
        if len(text) >= room:
            yield batch
            batch, room = [], later_bytes
        batch.append(text)
        room -= len(text) + 1
    yield batch
