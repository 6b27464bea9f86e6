"""`mys3d find` and `mys3d du`."""

import json
from typing import Any

from mys3d import limits
from mys3d.cli.failure import Exit
from tests.cli.buckets.test_bucket import answering

__all__ = ["answering"]


def page(after: str = "", **sizes: int) -> dict[str, object]:
    objects = [{"bucket": "b", "key": key, "size": size, "modified_at": 0} for key, size in sizes.items()]
    return {"objects": objects, "searched_count": 9, "after": after}


def paths(result: Any) -> list[str]:
    return [line.split()[-1] for line in result.stdout.splitlines()]


def test_the_largest_are_those_of_all_calls(mys3d: Any, answering: Any) -> None:
    sent = answering(page("more", a=5, b=3), page(c=9, d=4))
    given = ("--tag", "k=v", "--min-size", "0", "--max-size", "1KB", "--since", "1970-01-02T00:00Z", "--name", "*.a")
    assert paths(mys3d("find", "s3://b/x/", "--sort", "size", "--limit", "2", *given)) == ["b/c", "b/a"]
    wanted = {"bucket": "b", "prefix": "x/", "name": "*.a", "bytes_min": 0, "bytes_max": 1000, "since": 86_400_000}
    assert sent[1][1] == wanted | {"tags": ("k=v",), "order": "largest", "limit": 2, "after": "more"}


def test_more_than_one_response_holds_is_sorted_by_the_command(mys3d: Any, answering: Any, monkeypatch: Any) -> None:
    sent = answering(*[page("more", a=5, b=3), page(c=9, d=4)] * 2)
    assert paths(mys3d("find", "--sort", "size", "--reverse")) == ["b/b", "b/d", "b/a", "b/c"]
    assert sent[0][1] == {}
    monkeypatch.setattr(limits, "search_sorted_max", 3)
    refused = mys3d("find", "--sort", "size")
    assert (refused.stdout, "add --limit" in refused.stderr) == ("", True)


def test_a_search_ends_at_its_limit_and_names_stay_text(mys3d: Any, answering: Any) -> None:
    odd = page("more", **{"a\x1b[2J\n": 1, "b": 2})
    answering(odd, odd)
    assert paths(mys3d("find", "--limit", "1")) == [r"b/a\u001b[2J\n"]
    lines = mys3d("find", "--limit", "2", "--json").stdout.splitlines()
    assert [json.loads(line)["key"] for line in lines] == ["a\x1b[2J\n", "b"]
    assert "expected a size" in mys3d("find", "--min-size", "much").stderr
    assert "needs --sort" in mys3d("find", "--reverse").stderr
    for bounds in (("--min-size", "1k", "--max-size", "1KB"), ("--since", "1d", "--before", "7d")):
        assert mys3d("find", *bounds).exit_code == Exit.USAGE


def test_du_adds_subfolders_to_their_parents(mys3d: Any, answering: Any) -> None:
    def part(path: str, size: int, **more: int) -> dict[str, object]:
        return {"path": path, "objects_count": 1, "objects_bytes": size, **more}

    first = {"folders": [part("b/x/", 1), part("b/x/a/", 2)], "searched_count": 2, "after": "more"}
    second = {"folders": [part("b/x/a/c/", 4, trash_count=2, trash_bytes=8)], "searched_count": 1}
    sent = answering(first, second, first, second)
    assert mys3d("du", "b/x", "--depth", "2").stdout.splitlines() == [
        "SIZE  CURRENT  OLD VERSIONS  TRASH    FOLDER",
        "14 B  2 (6 B)  -             2 (8 B)  b/x/a/",
        "12 B  1 (4 B)  -             2 (8 B)  b/x/a/c/",
        "15 B  3 (7 B)  -             2 (8 B)  b/x/ (total)",
    ]
    assert sent[0][1] == {"bucket": "b", "prefix": "x/", "depth": 2}
    printed = json.loads(mys3d("du", "b/x/", "--limit", "1", "--json").stdout)
    assert (len(printed["folders"]), printed["total"]["objects_bytes"], printed["is_complete"]) == (1, 7, False)
