"""Finds objects by name, size, date, content type, metadata and tags.

Invariant: an object is a result only if the caller may list it, and may read what the search asks about it. Nothing
else counts towards a limit or a figure of the response.
Source: docs/decisions/0126-searches-scan-the-registry.md.
"""

import math
from collections.abc import Callable, Sequence
from functools import partial
from heapq import heappush, heappushpop
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.scans import Scan
from mys3d.admin.buckets.visibility import Listable, Place, may_with
from mys3d.admin.calls.search import FoundPage
from mys3d.admin.handlers import handles
from mys3d.auth.descriptions import may_read_metadata, may_read_tags
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.search import Found, Order
from mys3d.policy.wildcards import MANY, ONE, marked, matches
from mys3d.ports import Ports
from mys3d.registry import keys, versions
from mys3d.registry.searching import Criteria, Match, Pairs, Selection, select

_NUMBER_STOP: Final = 2**64


@handles(calls.FindObjects)
async def find_objects(
    ports: Ports, vault: Vault, request: calls.FindObjects, caller: Author | None = None
) -> FoundPage:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), S3Error AccessDenied, Unavailable."""
    scan = Scan(ports, vault, caller, request)
    search = _Search(ports, caller, request, scan)
    after = await scan.run(search.visit)
    return FoundPage(await search.results(), scan.searched_count, scan.expected_count, after)


class _Result(NamedTuple):
    """Of two results, the lesser one comes later in the response."""

    merit: int  # its rank, negated
    earliness: int
    bucket: str
    key: str
    row: bytes
    shows_metadata: bool
    shows_tags: bool


class _Search:
    """The results of one call: a heap, with the one on top that a better one would replace."""

    def __init__(self, ports: Ports, caller: Author | None, request: calls.FindObjects, scan: Scan) -> None:
        self._ports: Final = ports
        self._caller: Final = caller
        self._request: Final = request
        self._scan: Final = scan
        self._criteria: Final = _criteria_of(request)
        self._heap: Final[list[_Result]] = []
        self._offered_count = 0

    async def visit(self, place: Place, listable: Listable, after: bytes) -> bytes | None:
        criteria = self._criteria
        takes_all = listable.is_whole and not criteria.asks_for_metadata and not criteria.tags
        count_max = self._request.limit if takes_all and criteria.order is not Order.KEY else None
        while True:
            read = partial(
                select, criteria=criteria, below=self._below(), count_max=count_max, by_folder=not listable.is_whole
            )
            selection = await self._scan.step(place, after, read)
            stop = await self._take(place, listable, selection)
            if stop < len(selection.keys):
                return keys.name(place.bucket.id, selection.keys[stop - 1])
            after = selection.last
            if not after or self._scan.is_over:
                return after or None

    async def results(self) -> list[Found]:
        found = []
        for each in sorted(self._heap, reverse=True):
            await self._scan.pause()
            version = versions.decode_version(each.row)
            content = version.content
            kind, metadata = (content.content_type, dict(content.metadata)) if each.shows_metadata else (None, None)
            tags = dict(content.tags) if each.shows_tags else None
            found.append(Found(each.bucket, each.key, version.length, version.modified_at, kind, metadata, tags))
        return found

    def _below(self) -> float:
        """The rank that a further result has to beat."""
        return -self._heap[0].merit if len(self._heap) == self._request.limit else math.inf

    async def _take(self, place: Place, listable: Listable, selection: Selection) -> int:
        """Keep what the caller may see. Returns how many of the keys are dealt with: at least one, if there is any."""
        scan, waiting, start = self._scan, selection.matches[::-1], 0
        for folder, stop in selection.folders:
            await scan.pause()
            is_visible = await listable.has(folder)
            while waiting and waiting[-1].position < stop:
                match = waiting.pop()
                if is_visible and match.rank < self._below():
                    await self._offer(place, selection.keys[match.position], match)
                    if scan.is_over:
                        scan.searched_count += match.position + 1 - start
                        return match.position + 1
            scan.searched_count += stop - start if is_visible else 0
            start = stop
            if scan.is_over:
                break
        return start

    async def _offer(self, place: Place, key: str, match: Match) -> None:
        await self._scan.pause()
        criteria, details = self._criteria, self._request.with_details
        has_metadata = has_tags = False
        if details or criteria.asks_for_metadata or criteria.tags:
            version = versions.decode_version(match.row)
            may = may_with(self._ports, self._caller, place, key, version)
            has_metadata = (details or criteria.asks_for_metadata) and await may_read_metadata(version, may)
            has_tags = (details or bool(criteria.tags)) and await may_read_tags(may)
            if (criteria.asks_for_metadata and not has_metadata) or (criteria.tags and not has_tags):
                return
        self._offered_count += 1
        shown = (details and has_metadata, details and has_tags)
        result = _Result(-match.rank, -self._offered_count, place.name, key, match.row, *shown)
        if len(self._heap) < self._request.limit:
            heappush(self._heap, result)
        else:
            heappushpop(self._heap, result)
        self._scan.is_full = criteria.order is Order.KEY and len(self._heap) == self._request.limit


def _criteria_of(request: calls.FindObjects) -> Criteria:
    """Raises Rejected INVALID_COMMAND."""
    has_names = request.name or request.contains or request.skips_subfolders
    name = _pattern(request.name.lower() if request.ignores_case else request.name, "name")
    kind = _pattern(request.content_type.lower(), "content_type")
    metadata = [(key.lower().removeprefix("x-amz-meta-"), text) for key, text in _pairs(request.metadata, "metadata")]
    return Criteria(
        _test_of_names(request, name) if has_names else None,
        _range(request.bytes_min, None if request.bytes_max is None else request.bytes_max + 1),
        _range(request.since, request.before),
        partial(_is_of_type, kind) if kind else None,
        metadata,
        _pairs(request.tags, "tags"),
        request.order,
    )


def _pattern(text: str, field: str) -> str:
    """Raises Rejected INVALID_COMMAND."""
    if text.count("*") + text.count("?") > limits.search_wildcards_max:
        refusal = Message("buckets.too-many-wildcards", most=limits.search_wildcards_max)
        raise Rejected(Reason.INVALID_COMMAND, refusal.about(field))
    return marked(text)


def _pairs(texts: Sequence[str], field: str) -> Pairs:
    """Raises Rejected INVALID_COMMAND."""
    parts = [text.partition("=") for text in texts]
    if not all(name for name, _, _ in parts):
        raise Rejected(Reason.INVALID_COMMAND, Message("buckets.pair-without-name").about(field))
    return [(name, value if sign else None) for name, sign, value in parts]


def _range(start: int | None, stop: int | None) -> range | None:
    return None if start is None and stop is None else range(start or 0, _NUMBER_STOP if stop is None else stop)


def _test_of_names(request: calls.FindObjects, pattern: str) -> Callable[[Sequence[str]], list[int]]:
    fold: Callable[[str], str] = str.casefold if request.ignores_case else str
    start, text, is_path = len(request.prefix), fold(request.contains), "/" in pattern
    literal = max(pattern.replace(ONE, MANY).split(MANY), key=len)  # most keys are ruled out by this alone

    def matching(names: Sequence[str]) -> list[int]:
        chosen: Sequence[int] = range(len(names))
        if request.skips_subfolders:
            chosen = [at for at in chosen if names[at].find("/", start) < 0]
        if text:
            chosen = [at for at in chosen if text in fold(names[at][start:])]
        if pattern:
            names = list(map(str.lower, names)) if request.ignores_case else names
            chosen = [at for at in chosen if literal in names[at]]
            chosen = [at for at in chosen if matches(pattern, names[at] if is_path else names[at].rpartition("/")[2])]
        return list(chosen)

    return matching


def _is_of_type(pattern: str, content_type: str) -> bool:
    """Parameters such as the charset are ignored. RFC 6838, 4.2: a type has at most 255 characters."""
    return matches(pattern, content_type[: limits.search_pattern_chars_max].partition(";")[0].strip().lower())
