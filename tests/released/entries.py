"""Log entries of a release, each with the rows that it found and the rows that it wrote.

As a plugin of pytest, this collects them from the release's own tests: one entry for each combination of
a command, its outcome and the tables that it writes. To reach more refusals, every command is also applied to the rows
of other entries.
"""

import json
import lzma
import os
import re
from collections.abc import Iterator
from contextlib import nullcontext
from itertools import product
from typing import Any, Final
from unittest import mock

from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Rejected
from mys3d.registry import apply
from mys3d.registry.commands import decode_proposal, encode_proposal
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay

FILE_VARIABLE: Final = "RELEASED_ENTRIES"
Entry = dict[str, Any]

_BYTES_MAX: Final = 100_000  # of an entry with its rows
_LIMITS: Final = {name: value for name, value in vars(limits).items() if isinstance(value, int)}
_apply_command: Final = apply.apply_command
_entries: dict[tuple[str, str, bytes], Entry] = {}


def replay(entry: Entry) -> Entry:
    """What the software on the path makes of an entry. Bytes are in Latin-1, which keeps stored texts readable."""
    rows = Overlay(_rows_of(entry))
    with mock.patch.multiple(limits, **entry["limits"]) if entry["limits"] else nullcontext():
        command, outcome = _apply_command(rows, entry["index"], 1, entry["payload"].encode("latin-1"))
    return {
        "command": type(command).__name__,
        "refusal": str(outcome) if isinstance(outcome, Rejected) else "",
        "writes": _as_text(rows.writes()),
    }


def _rows_of(entry: Entry) -> MemoryRows:
    return MemoryRows((key.encode("latin-1"), row.encode("latin-1")) for key, row in entry["rows"].items())


def _as_text(rows: Any) -> dict[str, str | None]:
    return {key.decode("latin-1"): None if row is None else row.decode("latin-1") for key, row in rows}


def _apply_and_collect(tx: Overlay, index: int, term: int, payload: Any, effects: Any = None) -> Any:
    earlier_writes = tx.writes()
    command, outcome = _apply_command(tx, index, term, payload, effects)
    wording = re.sub(r"(?<= )\S*[^a-z :,-]\S*", "", str(outcome))[:60] if isinstance(outcome, Rejected) else ""
    kind = type(command).__name__, wording, b"" if wording else bytes(sorted({key[0] for key, _ in tx.writes()}))
    if command is not None and kind not in _entries:
        reader = tx._reader._rows if type(tx._reader).__name__ == "Counted" else tx._reader  # tests count the reads
        rows = MemoryRows(reader.scan(b"", b"\xff"))
        rows.commit(earlier_writes)
        text = (payload if isinstance(payload, bytes) else encode_proposal(payload)).decode("latin-1")
        if len(text) + sum(len(key) + len(row) for key, row in rows.rows()) <= _BYTES_MAX:
            changed = {name: getattr(limits, name) for name, value in _LIMITS.items() if getattr(limits, name) != value}
            _entries[kind] = {"index": index, "payload": text, "limits": changed, "rows": _as_text(rows.rows())}
    return command, outcome


def _on_other_rows(entries: list[Entry]) -> Iterator[Entry]:
    """One accepted entry of each command on the rows of all the others, wherever that gives a new refusal."""
    accepted = {each["result"]["command"]: each for each in reversed(entries) if not each["result"]["refusal"]}
    seen = {(each["result"]["command"], each["result"]["refusal"]) for each in entries}
    for entry, other in product(accepted.values(), repeat=2):
        proposal = decode_proposal(entry["payload"].encode("latin-1"))
        payload = encode_proposal(replace(proposal, operation=b"on other rows...", expires_at=other["index"]))
        result = replay(moved := other | {"payload": payload.decode("latin-1")})
        if (kind := (result["command"], re.sub(r"\d+", "", result["refusal"]))) not in seen:
            seen.add(kind)
            yield moved | {"result": result}


def pytest_load_initial_conftests() -> None:
    apply.apply_command = _apply_and_collect


def pytest_sessionfinish() -> None:
    with lzma.open(os.environ[FILE_VARIABLE], "wt") as file:
        entries = [{"result": replay(entry)} | entry for entry in _entries.values()]
        for entry in [*entries, *_on_other_rows(entries)]:
            print(json.dumps(entry), file=file)
