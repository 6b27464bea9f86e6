"""What is saved while an import runs, and what ends it."""

import pytest
import trio

import tests.importing
from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.errors import Unavailable
from mys3d.importer import transfer
from mys3d.model.imports import Phase
from mys3d.registry import buckets

move = tests.importing.move
pytestmark = pytest.mark.slow


async def test_a_copy_that_is_retried_says_why_and_does_not_count_its_bytes_twice(move, autojump_clock, monkeypatch):
    move.old.put("a", b"first", b"second")
    seen, prepare = [], transfer.prepare

    async def refuse_the_second_part(ports, budget, target, *others):
        prepared = await prepare(ports, budget, target, *others)
        if target.number == 2:
            seen.append((move.job.moving_bytes, move.job.error))
            raise Unavailable("the disk is full")
        return prepared

    monkeypatch.setattr(transfer, "prepare", refuse_the_second_part)
    await import_control.confirm(move.ports, (await move.plan()).id)
    await move.importing.look()
    assert (len(b"first"), "the disk is full") in seen[: limits.import_attempts_max]
    assert max(seen)[0] <= len(b"firstsecond")
    monkeypatch.setattr(transfer, "prepare", prepare)
    await move.importing.look()
    assert (move.job.phase, move.job.error) == (Phase.DONE, "")


async def test_cancel_ends_a_copy_that_hangs_and_leaves_no_upload(move, autojump_clock):
    move.old.put("a", b"first", b"second")

    async def cancel_and_hang(_):
        await import_control.cancel(move.ports, move.job.id)
        await trio.sleep_forever()

    move.old.before_read = cancel_and_hang
    await import_control.confirm(move.ports, (await move.plan()).id)
    await move.importing.look()
    assert (move.job.phase, buckets.has_uploads(move.view, move.bucket.id)) == (Phase.CANCELLED, False)
