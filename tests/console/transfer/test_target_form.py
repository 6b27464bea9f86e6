"""Adding, testing and editing an event target."""

from typing import Any

import pytest

import tests.console.outside
from mys3d.admin.calls import ListTargets
from mys3d.model.targets import FORMS, Kind
from tests.console.outside import HOOK, Outside, sign_in_with

outside = tests.console.outside.outside


async def test_a_target_is_tested_before_it_is_saved_and_its_secret_is_never_shown(
    root: Any, visitor: Any, outside: Outside
) -> None:
    assert "was accepted" in (await root.post("try-target", **HOOK)).text
    assert await visitor.ask(ListTargets()) == []
    for outside.status, field in ((401, "webhook-secret"), (0, "webhook-address")):
        assert (await root.post("try-target", **HOOK)).field == field
    outside.status = 200
    assert (await root.post("target", **HOOK, bucket="pictures")).to == "bucket-event-rule?name=pictures&target=hook"
    assert (await root.post("target", **HOOK)).field == "target"
    for page in ("targets", "target?name=hook"):
        html = (await root.get(page)).html
        assert "http://hook/in" in html and "hush" not in html

    edited = HOOK | {"edits": "yes", "webhook-secret": "", "buckets": "logs-*, pictures"}
    assert (await root.post("target", **edited)).status == 303
    await root.post("test-target", target="hook")
    assert outside.posted[-1].headers["authorization"] == "Bearer hush-hush"
    assert (await visitor.ask(ListTargets()))[0].buckets == ["logs-*", "pictures"]
    moved = edited | {"webhook-address": "http://hook/other"}
    assert (await root.post("try-target", **moved)).field == "webhook-secret"
    assert (await root.post("target", **moved, **{"no-secret": "on"})).status == 303
    await root.post("test-target", target="hook")
    assert "authorization" not in outside.posted[-1].headers


@pytest.mark.slow
async def test_each_kind_has_its_fields_and_takes_no_others(root: Any, visitor: Any) -> None:
    page = await root.get("target")
    for kind, form in FORMS.items():
        if kind is Kind.S3:
            continue
        assert all(
            f'name="{kind}-{each}"' in page.html for each in ("address", "secret", *form.required, *form.optional)
        )
        fields = {f"{kind}-{each}": "x" for each in form.required} | {f"{kind}-address": f"{form.schemes[0]}://server"}
        answer = await root.post("target", **{"kafka-topic": "t"} | fields, target=kind, kind=kind)
        assert answer.status == 303, answer.text
        assert (await root.get(f"target?name={kind}")).status == 200
    assert [each.name for each in await visitor.ask(ListTargets()) if "topic" in each.options] == [
        "kafka",
        "mqtt",
    ]


@pytest.mark.slow
async def test_a_mistake_is_shown_at_its_field_and_a_missing_permission_is_named(root: Any, outside: Outside) -> None:
    for field, wrong in (
        ("target", {"target": "a b"}),
        ("webhook-address", {"webhook-address": "hook/in"}),
        ("webhook-address", {"webhook-address": "http://me:word@hook/in"}),
        ("webhook-secret", {"webhook-secret": "a\tb"}),
        ("authority", {"authority": "text"}),
        ("kafka-topic", {"kind": "kafka", "kafka-address": "kafka://server"}),
    ):
        assert (await root.post("target", **HOOK | wrong)).field == field
    await sign_in_with(root, "mys3d:ListTargets")
    for at in ("target", "try-target"):
        assert "mys3d:AddTarget" in (await root.post(at, **HOOK)).text
    assert outside.posted == []
