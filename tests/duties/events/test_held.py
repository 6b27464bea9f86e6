"""Events need the permissions of their author, and wait without them."""

import pytest
import trio

import tests.duties.events.test_delivery
from mys3d import limits
from mys3d.admin.transfer import targets
from tests.duties.events.test_delivery import BOTH, RECOVERY_SECONDS
from tests.operations.test_authoring import eve_of, only
from tests.s3.test_notification import document, entry

world = tests.duties.events.test_delivery.world


async def test_events_need_their_author_to_learn_what_they_tell(world) -> None:
    eve, plain = await eve_of(world.client), document(entry("hook", BOTH))
    of_minio = plain.replace(b"arn:aws:sqs:::hook", b"arn:minio:sqs::hook:webhook")
    await only(eve, "s3:PutBucketNotification")
    assert "s3:ListBucket" in (await eve("PUT", "/photos?notification", plain)).message
    await only(eve, ["s3:PutBucketNotification", "s3:ListBucket"])
    assert (await eve("PUT", "/photos?notification", plain)).status == 200
    assert "s3:ListenBucketNotification" in (await eve("PUT", "/photos?notification", of_minio)).message


@pytest.mark.parametrize("is_restored", [True, False], ids=["restored", "removed"])
@pytest.mark.parametrize("target", ["hook", "broker"])
async def test_held_events_wait_and_hold_up_no_other_bucket(
    world, nursery, autojump_clock, monkeypatch, target: str, is_restored: bool
) -> None:
    monkeypatch.setattr(limits, "changes_dropped_max", 2)
    root, eve, rule = world.client, await eve_of(world.client), document(entry(target, BOTH))
    await eve("PUT", "/photos?notification", rule)
    await root("PUT", "/other")
    await root("PUT", "/other?notification", rule)
    await only(eve, "s3:PutBucketNotification")
    held = await world.put("aaaaa")
    await root("PUT", "/other/free")
    nursery.start_soon(world.lead, 100)
    await trio.sleep(RECOVERY_SECONDS)
    assert world.got == {target: [("free", 0)]}
    assert "s3:ListBucket for photos" in str(targets.all_waiting(world.ports)[0].trouble)
    await (only(eve, "s3:*") if is_restored else eve("PUT", "/photos?notification", document()))
    await trio.sleep(RECOVERY_SECONDS)
    assert world.got[target][1:] == (held if is_restored else [])
    assert targets.all_waiting(world.ports) == ()
