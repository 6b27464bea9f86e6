"""The English wordings of all releases, as ids with hashes. Run this module to add those of the current catalogue."""

import zlib
from pathlib import Path

from mys3d.messages.catalogue import all_entries

PINNED = Path(__file__).with_name("wordings.txt")


def pinned() -> set[str]:
    return set(PINNED.read_text().splitlines())


def current() -> set[str]:
    return {
        f"{name} {zlib.crc32(wording.encode()):08x}"
        for name, entry in all_entries().items()
        for wording in (entry.line, *entry.legacy)
    }


if __name__ == "__main__":
    PINNED.write_text("".join(f"{line}\n" for line in sorted(pinned() | current())))
