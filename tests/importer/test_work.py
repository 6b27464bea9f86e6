"""What is saved while an import runs, and what ends it."""

import os

import pytest
import trio
from msgspec.structs import replace

import tests.importing
from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.errors import Unavailable
from mys3d.importer import transfer
from mys3d.importer.source import Unusable
from mys3d.importer.work import open_source
from mys3d.model.imports import Options, Phase
from mys3d.registry import buckets
from mys3d.remote.address import Address, Credentials
from tests.importer.volume.sample import unpack_sample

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


async def test_a_volume_is_not_imported_while_the_clock_is_behind_minios_last_write(move, tmp_path):
    volume, later = unpack_sample(tmp_path), move.ports.clock.now() / 1000 + 1800
    (scratch := volume / ".minio.sys/tmp").mkdir()
    os.utime(scratch, (later, later))
    options, unused = Options(str(volume), move.ports.node), (Address(""), Credentials("", ""))
    with pytest.raises(Unusable, match="the clock is behind"):
        await open_source(move.ports, options, *unused)
    await open_source(move.ports, replace(options, only_compares=True), *unused)
    os.utime(scratch, (later - 1500, later - 1500))
    await open_source(move.ports, options, *unused)
