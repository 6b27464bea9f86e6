"""The command line of mys3d, counting the calls of all its threads. `bench.blob_budget` starts it.

python counted_node.py COUNTS_FILE server ...

The process writes its id to COUNTS_FILE.pid. On SIGUSR2 it replaces the file with the counts so far, as JSON.
"""

import json
import os
import signal
import sys
import threading
from collections import Counter
from pathlib import Path
from types import CodeType, FrameType
from typing import Any

_python: Counter[CodeType] = Counter()
_native: Counter[tuple[str | None, str]] = Counter()


def _count(frame: FrameType, event: str, called: Any) -> None:
    if event == "call":
        _python[frame.f_code] += 1
    elif event == "c_call":
        _native[called.__module__, called.__qualname__] += 1


def _write(path: Path) -> None:
    counts = Counter[str]()
    for code, count in dict(_python).items():
        counts[f"{code.co_filename}:{code.co_qualname}"] += count
    for (module, name), count in dict(_native).items():
        counts[f"native:{module}.{name}" if module else f"native:{name}"] += count
    path.with_suffix(".new").write_text(json.dumps(counts))
    path.with_suffix(".new").replace(path)


def run() -> None:
    from mys3d.cli import main  # of the checkout in PYTHONPATH

    path = Path(sys.argv.pop(1))
    signal.signal(signal.SIGUSR2, lambda *_: _write(path))
    path.with_suffix(".pid").write_text(str(os.getpid()))
    threading.setprofile(_count)
    sys.setprofile(_count)
    main()


if __name__ == "__main__":
    run()
