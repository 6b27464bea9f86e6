"""Every call of the admin API has a form."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.calls import CALLS, Settings


async def test_every_call_has_a_form(root: Any) -> None:
    page = await root.get("calls")
    for call in CALLS.values():
        assert (f'"call?name={call.name}"' in page.html) != call.has_bytes
        if not call.has_bytes and call.record is not Settings:
            assert (await root.get(f"call?name={call.name}")).status == 200
    assert "user-create" not in (await root.get("calls?find=Disk")).text


async def test_a_change_asks_first_and_its_answer_is_readable(root: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    form = {"name": "user-create", "field-name": "ann <b>"}
    question = await root.post("call", **form)
    assert question.is_question and "name: ann <b>" in question.text
    answer = await root.post("call", **form, confirmed="yes")
    assert "name ann <b>" in answer.text and "<b>" not in answer.html
    assert "health" in (await root.post("call", name="status")).text
    monkeypatch.setattr(limits, "console_answer_values_max", 10)
    assert "only the beginning" in (await root.post("call", name="status")).text


async def test_a_bad_field_is_named(root: Any) -> None:
    answer = await root.post("call", name="audit", **{"field-limit": "0"})
    assert (answer.field, "Enter a whole number from 1 to 1000." in answer.text) == ("field-limit", True)
    assert (await root.post("call", name="user-create")).field == "field-name"
    assert (await root.get("call?name=nothing")).status == 404


async def test_a_secret_is_not_repeated_in_the_question(root: Any) -> None:
    question = await root.post("call", name="key-create", **{"field-user": "ann", "field-secret_key": "hush-hush"})
    assert question.is_question and "hush" not in question.html
