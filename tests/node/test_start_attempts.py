"""Which failures of a start are followed by another attempt."""

import errno
from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.node import life, running
from mys3d.node.mirrors import metadata
from mys3d.node.start_attempts import StartAttempts
from mys3d.peers import identity as identities
from tests.node.box import until

DEAD = OSError(errno.EIO, "Input/output error")


def caused_by(cause):
    error = Unavailable("the directory cannot be read")
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("error", "is_repeated"),
    [
        (DEAD, True),
        (caused_by(DEAD), True),
        (ExceptionGroup("", [DEAD, caused_by(DEAD)]), True),
        (ExceptionGroup("", [DEAD, AssertionError()]), False),
        (caused_by(OSError(errno.EACCES, "Permission denied")), False),
        (OSError(errno.ENOSPC, "No space left on device"), False),
    ],
)
def test_only_a_failing_disk_repeats_a_start(config_of, error, is_repeated):
    assert StartAttempts(config_of("one")).may_repeat(error) == is_repeated


def test_a_disk_that_fails_every_time_ends_the_start(config_of):
    attempts = StartAttempts(config_of("one"))
    repeated = [attempts.may_repeat(DEAD) for _ in range(limits.start_attempts_max)]
    assert repeated == [True] * (limits.start_attempts_max - 1) + [False]


def test_a_node_that_has_run_is_not_started_again(config_of):
    attempts = StartAttempts(config_of("one"))
    attempts.is_over = True
    assert not attempts.may_repeat(DEAD)


@pytest.mark.parametrize(("error", "is_repeated"), [(Unavailable("a file is missing"), True), (KeyError(), False)])
def test_a_missing_file_repeats_a_start_only_if_a_mirror_has_gone(make_box, error, is_repeated):
    box = make_box(2)
    box.with_lists(1)
    attempts = StartAttempts(box.config)
    attempts.choose()
    assert not attempts.may_repeat(error)
    box.unplug(1)
    assert attempts.may_repeat(error) == is_repeated


def test_an_accepted_loss_is_not_applied_to_fewer_disks(config_of):
    assert not StartAttempts(replace(config_of("one"), accepted_loss=7)).may_repeat(DEAD)


def test_no_cluster_is_founded_in_the_mount_point_of_a_disk_that_has_just_failed(config_of, monkeypatch):
    config, exists, faults = config_of("one"), identities.exists, [DEAD]

    def vanishing(directory):
        if faults:
            raise faults.pop()
        return exists(directory)

    monkeypatch.setattr(identities, "exists", vanishing)
    with pytest.raises(OSError, match="Input/output"):
        running._prepare(config)
    assert not exists(config.data)


@pytest.mark.parametrize(
    ("module", "step"),
    [(running, "Metadata"), (metadata, "MirrorSet"), (running, "_blobs_of"), (running, "_wired"), (running, "Node")],
)
async def test_the_only_disk_of_a_node_leaves_an_empty_mount_point(make_box, monkeypatch, module, step):
    box, original = make_box(1), getattr(module, step)
    async with box.running():
        await box.put("kept", b"1")

    def unplugging(*given):
        box.unplug(1)
        return original(*given)

    refusal = pytest.RaisesExc((OSError, Unavailable))
    with monkeypatch.context() as patched, pytest.RaisesGroup(refusal, flatten_subgroups=True, allow_unwrapped=True):
        patched.setattr(module, step, unplugging)
        await running._live(box.config, trio.Event(), None)
    assert list(box.disks[0].iterdir()) == []
    box.plug(1)
    async with box.running():
        assert await box.get("kept") == b"1"


async def test_a_disk_error_of_a_node_that_is_stopped_before_it_is_ready_is_reported(make_box, monkeypatch):
    box, stop = make_box(2), trio.Event()
    async with box.running():
        await until(lambda: box.current() == box.places)

    async def stopping(*_):
        stop.set()
        await trio.sleep_forever()

    async def failing(_):
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(life, "become_ready", stopping)
    monkeypatch.setattr(life.Node, "_write_logs", failing)
    with pytest.RaisesGroup(OSError, flatten_subgroups=True):
        await running._live(box.config, stop, None)
