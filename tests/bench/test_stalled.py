"""Clients that never read: what is reported, and what makes a run fail."""

import json
import os
from pathlib import Path

import pytest

from bench import stalled


@pytest.mark.parametrize("is_healthy", [True, False])
def test_a_run_counts_the_answers_and_fails_with_a_health_check(
    store, tmp_path: Path, capsys: pytest.CaptureFixture[str], is_healthy: bool
) -> None:
    if is_healthy:
        store.objects["/_mys3d/health/ready"] = b""
    ready = store.ready_file(tmp_path, os.getpid())
    cluster = json.loads(ready.read_text())
    cluster["nodes"][0]["admin"] = f"http://{store.endpoint}"
    ready.write_text(json.dumps(cluster))
    code = stalled.main(["--ready-file", str(ready), "--clients", "3", "--size", "1K", "--seconds", "0"])
    assert code == (0 if is_healthy else 1)
    assert "answers: 3 x 200\n" in capsys.readouterr().out
