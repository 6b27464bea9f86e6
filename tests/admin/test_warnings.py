"""What status gets from the registry is bounded. tests/duties/test_watchlist.py has each warning."""

import json
from typing import Any

import mys3d.node.life  # declares all problems
import tests.duties.test_watchlist
from mys3d import limits
from mys3d.admin.warnings import cluster_warnings
from mys3d.duties.watchlist import Watchlist
from mys3d.model.problems import TEMPLATES, Kind
from mys3d.web.console.words import CATALOGUES
from tests.duties.test_watchlist import add_key

ports = tests.duties.test_watchlist.ports
assert mys3d.node.life


async def test_many_warnings_of_a_kind_become_the_first_ones_and_a_note(ports: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "warnings_of_kind_max", 2)
    for name in "ABCD":
        await add_key(ports, name * 8, 1, 0)
    await Watchlist(ports).look()
    *shown, more = cluster_warnings(ports)
    assert [each.subject for each in shown] == ["A" * 8, "B" * 8]
    assert (more.kind, more.template) == (Kind.ACCESS_KEY_EXPIRES, "more-of-a-kind")


def test_the_french_of_warnings_is_of_sentences_that_exist() -> None:
    french = json.loads((CATALOGUES / "sentences" / "warnings.json").read_text("utf-8"))
    assert french.keys() <= {text for each in TEMPLATES.values() for text in (each.text, each.risk, each.remedy)}
    assert all(text.split("`")[1::2] == translated.split("`")[1::2] for text, translated in french.items())
