"""What a release answered to the steps of a scenario, as files, and how other results differ from it.

A record has each step on a line of its own, followed by its result as indented JSON. `<int>`, `<str>` and so on stand
for any value of that type, and `<any>` for any value.

Invariant: only what differs between two runs of the release itself, or between two machines, is left out.
"""

import json
import math
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any, Final

from tests.harness.software import RELEASES
from tests.released.playing import Result

RECORDS: Final = Path(__file__).with_name(f"{RELEASES[-1].commit}.records")

_WIDTH: Final = 160
_IN_TEXTS: Final = {
    r"(?<=127\.0\.0\.1:)\d+|(?<=port is )\d+": "PORT",
    r"\b([0-9a-f]{32}){1,2}\b|\b[0-9A-F]{16}\b|(?<=[a-z]@)\d+$": "ID",
    r"\bMY[A-Z2-7]{18}\b|\b[a-z2-7]{40}\b|(?<=sign-in#)\S+": "KEY",
    r"\d{4}-\d\d-\d\d([T ][\d:.]+Z?|-\d{6}(-\d+)?)|\d{8}T\d{6}Z(-\d+)?": "TIME",
    r"\d+ (s|min)(?= ago)|(?<=for )\d+ (s|min)\b|^\d+ (s|min)$": "SPAN",
    r"(?<=tmpfs-)\d+:\d+": "DEVICE",
    r"(?<=there are )n\d ID(, n\d ID)+": "NODES",  # in the order of their ids
}
_INSTANTS: Final = range(10**12, 10**13)  # milliseconds since 1970
_ABOUT_THIS_PYTHON: Final = "this Python "  # warnings of the doctor

# The patterns below are searched in "STEP /PATH/TO/FIELD", where the items of a list are `*`.
_TYPE_ONLY: Final = (
    r"/(id|snapshot_id|index|applied_index|term|lag|epoch|sealed|rows_compared|version)$",  # positions in the log
    r"/(up_seconds|age_seconds|known_seconds|used_at|looked_at|since|\w*_since|ms)$",
    r"/(agent|python|device|confirm|next|number|port|peers_received|peers_sent)$",
    r"/(lines_count|reclaimable_bytes)$",
    r"/(disks|directories|shards)/\*/(blobs_count|held_bytes|shards_count|shard_bytes|directory)$",  # by random ids
    r"status.*/disks/\*/metadata$",  # also which mirror a lower `survive` gives up
    r"(disk|survive).*/copied_bytes$",
    r"(call history.* /json/(?!nodes|away|step)\w+|bucket-trend.*/points)$",  # sampled in the background
    r"snapshot schedule json .*/snapshots$",  # the schedule takes its first one in the background
    r"snapshot (schedule|release) locked .* /json/snapshots$",  # one more at midnight, and named by the date
    r"status.* /json/nodes/\*/role$",  # any voter may win an election
    r"backup-hold.*/(snapshot|files)$",
)
_ANY: Final = (r"/(walked_ago_seconds|share|parts)$", r"/duties/(?!scrub)[\w-]+$")  # all duties have one type
_ORDERED_BY_RANDOM_IDS: Final = (r"(user|key) list.* /json$", r"usage.*users.* /json$", r"/(nodes|members|problems)$")
_SORTED_BY: Final = ("name", "user", "access_key", "template", "subject")
# Free space depends on the size of the journal and of the registry's files.
_APPROXIMATE: Final = re.compile(r"/(free|room|used|usable|spare)\w*_bytes$")
_TOLERANCE_BYTES: Final = 32 << 20


def normalised(result: Result) -> Result:
    step, value = result
    return step, _normalised(value, f"{step} ")


def _normalised(value: Any, place: str) -> Any:
    if _pattern(_ANY).search(place):
        return "<any>"
    if value is not None and _pattern(_TYPE_ONLY).search(place):
        return f"<{type(value).__name__}>"
    match value:
        case dict():
            return {name: _normalised(each, f"{place}/{name}") for name, each in value.items()}
        case list():
            items = [_normalised(each, f"{place}/*") for each in value if not str(each).startswith(_ABOUT_THIS_PYTHON)]
            return sorted(items, key=_name_of) if _pattern(_ORDERED_BY_RANDOM_IDS).search(place) else items
        case str():
            for pattern, replacement in _IN_TEXTS.items():
                value = re.sub(pattern, replacement, value)
        case int() if value in _INSTANTS:
            return "<time>"
    return value


@cache
def _pattern(alternatives: tuple[str, ...]) -> re.Pattern[str]:
    return re.compile("|".join(alternatives))


def _name_of(item: Any) -> str:
    return str([item.get(name) for name in _SORTED_BY] if isinstance(item, dict) else item)


def differences(recorded: Result, result: Result) -> list[str]:
    """What is missing from `result` or has changed. Fields that were added are no difference."""
    step, value = normalised(result)
    assert step == recorded[0], "the scenario has changed: make released-records"
    if "exit" in value:  # a command may refuse by itself what it used to ask its node
        value = {name: each for name, each in recorded[1].items() if name in ("status", "error")} | value
    crashes = [f"{step} crashed: {value['crash']}"] if "crash" in value else []
    return crashes or list(_differences(recorded[1], value, f"{step} "))


def _differences(before: Any, now: Any, place: str) -> Iterator[str]:
    if isinstance(before, dict) and isinstance(now, dict):
        for name, value in before.items():
            yield from _differences(value, now.get(name, "<missing>"), f"{place}/{name}")
    elif isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        for pair in zip(before, now, strict=True):
            yield from _differences(*pair, f"{place}/*")
    elif type(before) is not type(now) or not (before == now or _is_close(before, now, place)):
        yield f"{place}: was {json.dumps(before)}, is {json.dumps(now)}"


def _is_close(before: Any, now: Any, place: str) -> bool:
    if place.endswith("_chance"):  # computed from the free space
        return math.isclose(before, now, rel_tol=0.05)
    if "/repair_seconds_" in place:  # an estimate, to which 0.14 adds the CPU time of coded blobs
        return bool(0 < before < now < 20 * before)
    return isinstance(now, int) and bool(_APPROXIMATE.search(place)) and abs(before - now) <= _TOLERANCE_BYTES


def read(name: str) -> list[Result]:
    text = (RECORDS / f"{name}.txt").read_text()
    return [(step, json.loads(value)) for step, value in re.findall(r"(?m)^(\S.*)\n((?: .*\n)+)", text)]


def write(name: str, results: list[Result]) -> None:
    RECORDS.mkdir(exist_ok=True)
    parts = (f"{step}\n  {_folded(value, '  ')}\n" for step, value in map(normalised, results))
    (RECORDS / f"{name}.txt").write_text("".join(parts))


def _folded(value: Any, indent: str) -> str:
    """JSON with as many fields on a line as fit."""
    text, inner = json.dumps(value, ensure_ascii=False), f"{indent}  "
    if len(text) <= _WIDTH or not isinstance(value, dict | list):
        return text
    names = [f"{json.dumps(name)}: " if isinstance(value, dict) else "" for name in value]
    lines: list[str] = []
    for name, each in zip(names, value.values() if isinstance(value, dict) else value, strict=True):
        item = name + _folded(each, inner)
        if lines and len(lines[-1] + item) < _WIDTH:
            lines[-1] += f", {item}"
        else:
            lines.append(item)
    return f"{text[0]}\n{inner}" + f",\n{inner}".join(lines) + text[-1]
