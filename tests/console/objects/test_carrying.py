"""The results that a form carries."""

from typing import Any

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from tests.console.objects.test_searching import form_of, names_in


async def test_only_a_form_of_the_session_brings_results_back(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    for key in "abc":
        await visitor.s3("PUT", "pictures", key)
    monkeypatch.setattr(limits, "search_call_seconds", 0)
    form = form_of(await root.get("search?bucket=pictures"))
    assert names_in(await root.post("search", **form)) == ["a", "b"]
    assert names_in(await root.get(f"search?bucket=pictures&text=z&carried={form['carried']}")) == []
    refused = await root.post("search", **form | {"carried": "x"})
    assert (refused.status, "Start it again" in refused.text) == (400, True)
