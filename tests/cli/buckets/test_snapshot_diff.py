"""`mys3d snapshot diff`."""

import json
from typing import Any

from mys3d.cli import admin_client
from mys3d.cli.failure import Exit
from mys3d.cli.refusals import refused
from mys3d.errors import Reason
from mys3d.messages import verbatim
from tests.cli.buckets.test_bucket import answering

__all__ = ["answering"]

ADDED = {"key": "a\nb", "change": "added", "before": None, "after": {"size": 1, "etag": "e", "modified_at": 2}}
PAGES = ({"changes": [ADDED], "after": "1"}, {"changes": [], "after": "2"}, {"changes": [ADDED], "after": ""})


def test_all_pages_are_printed_with_one_line_for_each_change(mys3d: Any, answering: Any) -> None:
    sent = answering(*PAGES, *PAGES)
    result = mys3d("snapshot", "diff", "photos", "first", "second", "--prefix", "a")
    assert (result.stdout, result.stderr) == ("added    a\\nb\n" * 2, "2 added, 0 changed, 0 deleted\n")
    assert sent[2][1] == {"bucket": "photos", "name": "first", "to": "second", "prefix": "a", "after": "2"}
    lines = mys3d("snapshot", "diff", "photos", "first", "--json").stdout.splitlines()
    assert list(map(json.loads, lines)) == [ADDED] * 2


def test_an_unset_variable_does_not_mean_the_present(mys3d: Any) -> None:
    assert mys3d("snapshot", "diff", "photos", "first", "").exit_code == Exit.USAGE


def test_a_missing_snapshot_has_the_exit_code_of_the_other_commands(mys3d: Any, monkeypatch: Any) -> None:
    def refuse(*_: object) -> None:
        raise refused(Reason.NO_SUCH_SNAPSHOT.value, verbatim("there is no snapshot first"))

    monkeypatch.setattr(admin_client, "ask_any", refuse)
    assert mys3d("snapshot", "diff", "photos", "first").exit_code == Exit.NOT_FOUND
