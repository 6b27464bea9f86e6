"""The table and the files of large transfers."""

import json
from pathlib import Path

from mys3d.bench.transfer_report import rows_of, write
from mys3d.bench.transfers import Completion, Turn

RATE = 80_000_000  # 10 MB/s
SENT = {"n1": 20_000_000, "n2": 10_000_000, "n3": 0}
TURNS = [
    Turn("upload", "mys3d", 20_000_000, 2.5, Completion(0.0, 0, 0), [1.0], SENT, 0.2),
    Turn("upload", "<other>", 20_000_000, 4.0, None, [1.0], SENT, 0.2),
    Turn("upload", "mys3d", 20_000_000, 2.5, Completion(5.0, 7, 3), [2.0], SENT, 0.6),
]


def test_the_share_counts_the_time_of_repair_over_all_rounds() -> None:
    ours, other = rows_of(TURNS, RATE)
    assert ours[:6] == ["3", "upload", "mys3d", "0.40 [0.27, 0.80]", "0.80", "4.0"]
    assert ours[8:] == ["1.00 0.50 0.00", "7", "3", "20.0"]
    assert abs(int(ours[7].replace(",", "")) - 2000) < 20
    assert (other[3:5], other[9:11]) == (["0.50", "0.50"], ["-", "-"])


def test_the_files_keep_each_round_and_names_stay_text(tmp_path: Path) -> None:
    write(TURNS, RATE, {"rounds_count": 2}, {"mys3d": "1", "<other>": "2"}, tmp_path)
    assert len(json.loads((tmp_path / "result.json").read_text())["turns"]) == 3
    assert "| 3 | upload | mys3d | 0.40" in (tmp_path / "table.md").read_text()
    assert "<other>" not in (tmp_path / "report.html").read_text()
