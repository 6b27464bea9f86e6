"""`make released-records`: record what the last release does in the scenarios, and with log entries. Needs root.

Arguments choose some records, such as `access`, `earlier-0.2` or `entries`.
"""

import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from tests.harness.software import RELEASES, ROOT, Software, released
from tests.released import entries, records
from tests.released.playing import SCENARIOS, Pairing, Terminal, play

EARLIER: Final = "earlier"  # the scenario for nodes of the releases before the last
NAMES: Final = sorted(path.stem for path in SCENARIOS.glob("*.txt") if path.stem != EARLIER)
ENTRIES_FILE: Final = records.RECORDS / "entries.jsonl.xz"
_TESTS_WITH_ENTRIES: Final = (
    "tests/registry",
    "tests/importer/test_keys.py",
    "tests/operations/test_replicas.py",
    "tests/duties/membership/test_key_rotation.py",
    "tests/admin/integrity/test_damage.py",
    *(f"tests/duties/monitoring/test_{name}.py" for name in ("key_uses", "registry_warnings")),
    *(f"tests/duties/buckets/test_{name}.py" for name in ("backups", "restores", "snapshot_schedules")),
    *(f"tests/admin/buckets/test_{name}.py" for name in ("restores", "snapshots")),
    *(f"tests/admin/transfer/test_{name}.py" for name in ("schedules", "targets", "imports", "import_control")),
    *(f"tests/admin/transfer/test_{name}.py" for name in ("replication", "replica_verification")),
)


def main(names: list[str]) -> None:
    earlier = {f"{EARLIER}-{release}": release for release in RELEASES[:-1]}
    known = [*NAMES, *earlier, "entries"]
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"expected records among {', '.join(known)}, found {', '.join(unknown)}")
    with ExitStack() as ending:
        place = Path(ending.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-released-")))
        last = released(RELEASES[-1], place / "software")
        terminal = Terminal(last, place, ending)
        for name in names or known:
            if name == "entries":
                _record_entries(last)
                continue
            (place / name).mkdir()
            nodes = released(earlier[name], place / f"software-{name}") if name in earlier else last
            pairing = Pairing(terminal, terminal, nodes)
            records.write(name, play(EARLIER if name in earlier else name, pairing, place / name, lambda *_: True))


def _record_entries(last: Software) -> None:
    tests = subprocess.check_output(["git", "archive", last.release.commit, "tests", "pyproject.toml"], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=tests, cwd=last.root, check=True)
    (last.root / "entries.py").write_text(Path(entries.__file__).read_text())
    subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "entries", "-m", "not campaign", *_TESTS_WITH_ENTRIES],
        cwd=last.root, env=last.environment(**{entries.FILE_VARIABLE: str(ENTRIES_FILE)}), check=True,
    )  # fmt: skip


if __name__ == "__main__":
    main(sys.argv[1:])
