"""The state of replication, and what is done to a target."""

from typing import Any

import pytest
import trio

import tests.console.outside
from mys3d.admin.calls import ListTargets, ReplicationStatus
from mys3d.duties.replication.scheduler import Replicator
from mys3d.messages.wire import to_plain
from tests.console.outside import REMOTE, Outside
from tests.harness.waiting import until
from tests.operations.test_replication import add_target
from tests.sites import refusal

outside = tests.console.outside.outside
BOTH = {"name": "pictures", "target": "photos"}


async def copy_until(root: Any, visitor: Any, **wanted: int) -> None:
    """Run the leader's work until the status has these figures."""

    async def has_figures() -> bool:
        return wanted.items() <= to_plain(await visitor.ask(ReplicationStatus()))[0].items()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(Replicator(root.parts.calls.ports, root.parts.services.vault).duty.run)
        await until(has_figures, 20, pause=0.05)
        nursery.cancel_scope.cancel()


async def test_removing_and_resyncing_say_their_effect_first(root: Any, visitor: Any, outside: Outside) -> None:
    assert "No bucket is replicated" in (await root.get("replication")).text
    b = await outside.sites.open("b")
    await root.post("add-replication", **REMOTE, confirmed="yes")
    await visitor.s3("PUT", "pictures", "one", body=b"12345")
    await add_target(root.parts, "gone")
    page = await root.get("replication")
    assert "pictures photos http://b/photos Copying" in page.text and "Unused targets" in page.text
    assert "No replicated bucket matches" in (await root.get("replication?part=x")).text
    assert "still replicated" in (await root.post("remove-replication-target", target="photos", confirmed="yes")).text
    assert (await root.post("remove-replication-target", target="b")).is_question
    await root.post("remove-replication-target", target="b", confirmed="yes")

    assert "1 version (5 bytes) will be sent" in (await root.post("resync-replication", **BOTH)).text
    assert (await root.post("resync-replication", **BOTH, confirmed="yes")).status == 303
    b.is_down = True
    assert "The connection was refused." in (await root.post("retry-replication", **BOTH)).text
    assert "secret key are deleted" in (await root.post("remove-replication", **BOTH)).text
    await root.post("remove-replication", **BOTH, confirmed="yes")
    assert (await visitor.ask(ReplicationStatus()), await visitor.ask(ListTargets())) == ([], [])


@pytest.mark.slow
async def test_a_failed_copy_is_shown_with_its_reason_and_retried(root: Any, visitor: Any, outside: Outside) -> None:
    b = await outside.sites.open("b")
    await root.post("add-replication", **REMOTE, confirmed="yes")
    b.instead = lambda request: refusal(400, "InvalidRequest", "Too odd.") if "/odd" in request.url else None
    await visitor.s3("PUT", "pictures", "odd")
    await copy_until(root, visitor, failed_count=1)
    for page in ("replication", "bucket-replication?name=pictures", "replication-failures?name=pictures&target=photos"):
        assert "Too odd." in (await root.get(page)).text
    assert "1 change has not been copied" in (await root.post("remove-replication", **BOTH)).text
    b.instead = lambda request: None
    root.parts.calls.ports.clock.date += 1000  # a probe at a later time makes failed copies due
    assert (await root.post("retry-replication", **BOTH)).status == 303
    await copy_until(root, visitor, failed_count=0, copied_count=1)
