"""The call that compares snapshots. Its results are checked together with the index."""

from itertools import count

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.errors import Reason, Rejected
from mys3d.registry.commands import CreateSnapshot
from tests.duties.buckets.test_changed_keys import Node
from tests.registry import test_snapshots as histories


async def test_a_snapshot_that_is_deleted_during_a_diff_ends_it(autojump_clock):
    node = Node()
    bucket = node.bucket()
    node.done(CreateSnapshot(bucket, "s"))
    node.before_scan = lambda: (histories.delete(node, bucket, "s"), node.done(CreateSnapshot(bucket, "s")))
    with pytest.raises(Rejected) as refusal:
        await node.diff("s")
    assert refusal.value.reason is Reason.NO_SUCH_SNAPSHOT


async def test_a_scan_ends_its_page_when_its_time_is_over(autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "diff_step_rows_max", 1)
    node = Node()
    bucket = node.bucket()
    node.put(bucket, *"abcdef")
    node.done(CreateSnapshot(bucket, "s"))
    node.put(bucket, "f")
    node.start()
    monotonic = count(step=0.6).__next__
    pages = [await node.diff_page(calls.DiffSnapshots("photos", "s"), monotonic)]
    while after := pages[-1].after:
        pages.append(await node.diff_page(calls.DiffSnapshots("photos", "s", after=after), monotonic))
    assert [[each.key for each in page.changes] for page in pages] == [[], [], ["f"]]
