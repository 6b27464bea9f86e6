"""Each setting of a bucket is written, compared and removed."""

from mys3d.admin.declared.settings import SETTINGS as KNOWN
from mys3d.admin.declared.state import read_state
from mys3d.registry import invariants, targets
from tests.admin.declared import test_apply
from tests.admin.declared.test_apply import Node, apply, start
from tests.admin.declared.test_managed import EVERYTHING, HOOK, agreed, bucket, revise, settings_of
from tests.admin.declared.test_values import SETTINGS

node = test_apply.node  # a fixture


async def test_without_the_switch_only_a_new_bucket_gets_its_settings(node: Node) -> None:
    document = {"targets": HOOK, "buckets": {"new": EVERYTHING, "photos": {"trash_days": 3, "cors": SETTINGS["cors"]}}}
    done = await start(node, document)
    assert done.added == ["target hook", "bucket new"]
    assert settings_of(node) == read_state(document).things[1].settings | {"versioning": True}
    assert [(each.field, each.here, each.declared) for each in done.differences] == [
        ("cors", "none", "[GET PUT from https://a.example, headers *, exposes ETag, cached for 60 seconds]"),
        ("trash_days", "0", "3"),
    ]
    before = settings_of(node)
    done = await apply(node, {"targets": HOOK, **bucket(**EVERYTHING | {"trash_days": 1})})
    assert [each.field for each in done.differences] == ["trash_days"] and settings_of(node) == before


async def test_every_setting_is_set_and_removed_and_a_lock_stays(node: Node) -> None:
    await revise(node, 1, bucket())
    full = {**EVERYTHING, "public": "read", "compression": True, "tags": {"a": "b"}, "snapshots": {"daily": 3}}
    assert len((await agreed(node, 2, {"targets": HOOK, **bucket(**full)})).changed) == len(KNOWN)
    assert settings_of(node).keys() == KNOWN.keys()
    assert (await revise(node, 3, {"targets": HOOK, **bucket(**full)})).changed == []
    done = await agreed(node, 4, bucket())
    assert list(settings_of(node)) == [each.field for each in done.differences] == ["versioning", "object_lock"]
    assert targets.target(node[0].registry.view(), "hook") is not None
    assert invariants.violations(node[0].registry.view()) == []


async def test_a_changed_target_is_reported_without_its_address(node: Node) -> None:
    await revise(node, 1, {"targets": HOOK})
    done = await revise(node, 2, {"targets": {"hook": HOOK["hook"] | {"address": "http://127.0.0.1:2/?token=a"}}})
    assert [(each.field, each.here, each.declared) for each in done.changed] == [
        ("address", "another one", "that of the file")
    ]
