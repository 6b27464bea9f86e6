"""Answers from the files of the audit log.        Floor: driver. Called by: log, in a thread.

Law: a search holds no more lines than it returns, and reads no file that ends before the oldest of them.
"""

import heapq
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.audit import trail
from mys3d.audit.lines import time_text
from mys3d.audit.series import Series, Snapshot
from mys3d.audit.trail import File
from mys3d.model.audit import REFUSED_KEY, Answer, Question, decode_line
from mys3d.model.redaction import hide_secrets

_KEYS_SHOWN_MAX: Final = 10  # of a request that removed many, unless one of them is looked for
_REFUSED_KEY: Final = b'"code":"%s"' % REFUSED_KEY.encode()

_Rank = tuple[str, bool, bool]  # of the lines of one request, the refusal with the reasons comes first


def verify(snapshots: Sequence[tuple[Series, Snapshot]]) -> Answer:
    """Check all lines, and say which time they cover. Raises OSError."""
    found = [series.check(snapshot) for series, snapshot in snapshots]
    removed = sorted((each for _, snapshot in snapshots for each in snapshot.removed), key=lambda each: each.until)
    oldest = min((each.oldest for each in found if each.oldest), default="")
    return Answer(
        faults=tuple(fault for each in found for fault in each.faults),
        count=sum(each.lines_count for each in found),
        newest=" ".join(snapshot.newest for _, snapshot in snapshots),
        oldest=oldest,
        complete_since=max([oldest, *(each.until for each in removed)]),
        removed=tuple(reversed(removed)),
        left_out_count=sum(each.left_out_count for each in found),
    )


def search(folder: Path, question: Question, refusals: Sequence[File], changes: Sequence[File]) -> Answer:
    """Return the newest lines that fit, of all these files together. Raises OSError."""
    limit, since = min(question.limit, limits.audit_answer_lines_max), time_text(question.since)
    files = [(file, True) for file in refusals] + [(file, False) for file in changes]
    newest: list[tuple[_Rank, str]] = []  # a heap
    for file, has_refusals in sorted(files, key=lambda each: each[0].until, reverse=True):
        if file.until < since or (len(newest) > limit and file.until < newest[0][0][0]):
            break
        for text in _lines(folder, file, question, only_refused_keys=question.only_refused and not has_refusals):
            rank = (trail.time_of(text), b',"why":{' in text, has_refusals)
            if rank[0] >= since and (len(newest) <= limit or rank > newest[0][0]) and _fits(question, text):
                keep = heapq.heappush if len(newest) <= limit else heapq.heappushpop
                keep(newest, (rank, _shortened(question, text)))
    taken: list[str] = []
    room = limits.audit_answer_bytes_max
    for _, line in sorted(newest, reverse=True)[:limit]:
        room -= len(line.encode())
        if room < 0:
            break
        taken.append(line)
    return Answer(tuple(taken), is_cut=len(taken) < len(newest))


def _lines(folder: Path, file: File, question: Question, *, only_refused_keys: bool) -> Iterator[bytes]:
    """Yield the lines of a file that may fit, by their bytes alone."""
    named = {"request": question.request, "bucket": question.bucket, "key": question.key}
    needles = [
        b'"%s":%s' % (name.encode(), msgspec.json.encode(word))
        for name, word in named.items()
        if word and hide_secrets(word) == word
    ]
    needles += [msgspec.json.encode(question.user)] if question.user else []
    needles += [_REFUSED_KEY] if only_refused_keys else []
    with suppress(FileNotFoundError):  # it has made room since
        yield from trail.lines_of(folder, file, needles)


def _fits(question: Question, text: bytes) -> bool:
    try:
        line = decode_line(text)
    except (msgspec.DecodeError, UnicodeDecodeError):  # somebody changed it, which a check reveals
        return False
    keys = [each for each in line.keys if not question.only_refused or each.code == REFUSED_KEY]
    return (
        bool(line.operation)
        and question.request in ("", line.request)
        and question.bucket in ("", line.bucket)
        and (
            question.key in ("", line.key)
            or hide_secrets(question.key) == line.key
            or any(each.key == question.key for each in keys)
        )
        and question.user in ("", line.user, line.access_key)
    )


def _shortened(question: Question, text: bytes) -> str:
    """A line for an answer: of a thousand keys those that were looked for."""
    line: dict[str, Any] = msgspec.json.decode(text)
    if not question.request:  # lists do not show reasons
        line.pop("records", None)
    keys = line.get("keys", ())
    if len(keys) > _KEYS_SHOWN_MAX:
        wanted = (each for each in keys if not question.only_refused or each.get("code") == REFUSED_KEY)
        line["keys"] = [each for each in wanted if question.key in ("", each["key"])][:_KEYS_SHOWN_MAX]
        line.setdefault("keys_count", len(keys))
    return msgspec.json.encode(line).decode()
