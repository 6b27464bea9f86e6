"""The files of a report."""

import json
import re
from html.parser import HTMLParser
from pathlib import Path

import pytest

from mys3d.bench import report
from mys3d.bench.figures import Ceiling, measured_of
from mys3d.bench.measure import histogram_of
from mys3d.bench.report import as_markdown
from mys3d.bench.sign import Keys
from mys3d.bench.target import Target
from tests.bench.results import row_of, slice_of, two_targets

TARGET = Target("mys3d", ("h:1",), Keys("THEKEY", "the-secret"), "b", {"n1": 1})
NASTY = '<script>alert("x")</script>&</td>'


def short_run() -> report.Document:
    return report.document_of(two_targets(), [(TARGET, "tiny")], {"operations": ["get"]}, "2026-01-01T00:00:00Z")


def test_a_document_is_read_as_it_was_written(tmp_path: Path) -> None:
    (tmp_path / "result.json").write_bytes(report.encode(short_run()))
    assert report.read(tmp_path / "result.json") == short_run()


def test_the_machine_stands_beside_the_figures_and_keys_do_not() -> None:
    text = report.encode(short_run()).decode()
    found = json.loads(text)
    assert {"cpu", "cpus", "kernel", "memory_gib"} <= found["machine"].keys()
    assert found["targets"] == [{"name": "mys3d", "endpoints": ["http://h:1"], "servers": ["n1"], "software": "tiny"}]
    assert found["rows"][0]["row"]["slices"][0]["server_cpu_seconds"] == {"n1": 0.05, "n2": 0.05}
    assert found["rows"][0]["figures"]["ops_per_second"]["value"] == 100.0
    assert "THEKEY" not in text and "the-secret" not in text


@pytest.mark.parametrize("text", ["", "[]", '{"format": 1}', '{"format": 2}'])
def test_another_file_is_refused_by_name(tmp_path: Path, text: str) -> None:
    (tmp_path / "old.json").write_text(text)
    with pytest.raises(ValueError, match=r"old\.json is not a result of mys3d bench"):
        report.read(tmp_path / "old.json")


def test_each_part_of_a_mixed_load_has_its_percentiles() -> None:
    times = {"get": [0.0001] * 3, "put": [0.0002]}
    latencies = {kind: histogram_of(values) for kind, values in (times | {"mixed": [0.0001]}).items()}
    rows = measured_of([row_of(operation="mixed", slices=[slice_of(latencies=latencies)])])
    assert as_markdown(rows).splitlines()[-2:] == [
        "| mixed | 4K | 8 | mys3d | get | 3 | 0.10 | 0.10 | 0.10 |",
        "| mixed | 4K | 8 | mys3d | put | 1 | 0.20 | 0.20 | 0.20 |",
    ]
    assert "| part |" not in as_markdown(two_targets())


def test_the_table_has_one_line_for_each_row_and_intervals() -> None:
    lines = as_markdown(two_targets()).splitlines()
    assert lines[2] == (
        "| get | 4K | 8 | mys3d | 100 [100, 100] | 0.4 | 50.05 | 89.86 | 99.07 | "
        "1,000 [1,000, 1,000] | 20 | 1 | 1 | - | 0 |"
    )
    assert "| other | 200 [200, 200] |" in lines[3]
    assert "| 2.00 [2.00, 2.00] | 0.50 [0.50, 0.50] | - | 0 |" in lines[3]
    assert len({line.count("|") for line in lines[:4]}) == 1


def test_what_says_less_than_it_seems_is_marked() -> None:
    behind = [slice_of(unsent_count=5, errors={"status 503": 4}) for _ in range(2)]
    rows = measured_of([row_of(ceiling=Ceiling(120.0, 20.0)), row_of("late", behind, rate=500.0)])
    text = as_markdown(rows)
    assert "100 [100, 100]\\* |" in text
    assert "| 8 @ 500/s | late | 100† |" in text
    assert "more than 60% of what the generator reaches" in text
    assert "† requests were due" in text
    assert "| 4 |" not in text and "| 8 |\n" in text


def test_servers_that_were_not_counted_are_a_dash() -> None:
    uncounted = [slice_of(server_cpu_seconds={})]
    text = as_markdown(measured_of([row_of(slices=uncounted), row_of("far", uncounted)]))
    assert "| - | 20 | 1 | 1 | - | 0 |" in text
    assert "| - | 20 | 1.00 | - | - | 0 |" in text
    assert "\\*" not in text.splitlines()[2]


class Reader(HTMLParser):
    """Keeps every tag and attribute."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))


def whole(result: bytes = b"{}") -> str:
    sections = [
        report.facts_of({"cpu_model": NASTY, "sizes": [1, 2]}),
        report.section_of(NASTY, report.table_of([NASTY], [[NASTY, "2"]]), report.paragraph_of(NASTY, "bad")),
        report.picture_of(b"png", NASTY),
    ]
    return report.page_of(NASTY, sections, result)


def test_words_from_outside_are_words() -> None:
    scripts = [attributes for tag, attributes in Reader(whole()).tags if tag == "script"]
    assert scripts == [{"type": "application/json", "id": "result"}]
    assert "alert(&quot;x&quot;)" in whole()


def test_nothing_is_loaded_from_anywhere() -> None:
    for tag, attributes in Reader(whole()).tags:
        assert tag not in ("link", "iframe", "object")
        source = attributes.get("src") or "data:"
        assert source.startswith("data:")
    assert "@import" not in whole()
    assert "url(" not in whole()


def test_the_result_can_be_read_out_of_the_page() -> None:
    result = {"name": "</script><!-- <b>"}
    found = re.search(r'id="result">(.*?)</script>', whole(json.dumps(result).encode()), re.DOTALL)
    assert found is not None
    assert json.loads(found[1]) == result


def made() -> report.Document:
    rows = [*two_targets(), *two_targets(operation="small_files.read", ceiling=Ceiling(110.0, 20.0))]
    return report.document_of(rows, [(TARGET, "tiny")], {"sizes": [4096]}, "2026-01-01T00:00:00Z")


@pytest.mark.slow
def test_a_report_is_json_a_table_charts_and_a_page(tmp_path: Path) -> None:
    paths = report.write(made(), tmp_path / "new" / "out")
    assert [path.name for path in paths] == [
        "result.json",
        "table.md",
        "get.png",
        "small_files.read.png",
        "report.html",
    ]
    page = (tmp_path / "new" / "out" / "report.html").read_text()
    assert page.count("data:image/png;base64,") == 2
    assert "mys3d bench: mys3d" in page
    assert "<td>100 [100, 100]*</td>" in page
    assert "* more than 60% of what the generator reaches" in page
    assert report.read(tmp_path / "new" / "out" / "result.json") == made()


def test_without_matplotlib_everything_else_is_written(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(report, "has_matplotlib", lambda: False)
    paths = report.write(made(), tmp_path)
    assert [path.name for path in paths] == ["result.json", "table.md", "report.html"]
    assert "<img" not in (tmp_path / "report.html").read_text()
