"""Which mirrors are lost for which errors, and when that is recorded."""

import errno
from pathlib import Path

import pytest

from mys3d.consensus.mirrors.mirror_list import MirrorList, Place, is_fault_of_disk
from mys3d.consensus.store_faults import again, fault_of
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from tests.consensus.mirrored import failing

A, B, C = (Place(Path(name, "journal"), Path(name, "registry")) for name in "abc")


@pytest.mark.parametrize(
    ("error", "is_fault"),
    [
        *((OSError(number, ""), True) for number in (errno.EIO, errno.EROFS, errno.ENOSPC, errno.ENOENT)),
        *((OSError(number, ""), False) for number in (errno.EMFILE, errno.ENFILE, errno.ENOMEM)),
        *((fault_of(Exception(text), Path()), True) for text in ("Corruption", "No space left on device")),
        *((fault_of(Exception(text), Path()), False) for text in ("Result incomplete", "While lock file")),
        (fault_of(Exception("Too many open files"), Path(), is_write=True), False),
        (fault_of(Exception("Too many open files"), Path()), False),
        (again(fault_of(Exception("Too many open files"), Path(), is_write=True)), False),
        (fault_of(Exception("Corruption"), Path("Result incomplete")), True),  # our own text decides nothing
        (AssertionError(), False),
    ],
)
def test_only_errors_of_one_disk_cost_a_mirror(error, is_fault):
    assert is_fault_of_disk(error) is is_fault


def test_the_last_mirror_is_never_lost():
    records = []
    mirrors = MirrorList([A, B], lambda *record: records.append(record))
    a, b = mirrors.current
    assert (
        mirrors.lose(a, verbatim("broken"))
        and mirrors.lose(a, verbatim("again"))
        and not mirrors.lose(b, verbatim("broken too"))
    )
    mirrors.record_losses()
    mirrors.record_losses()
    assert records == [((B,), {A: verbatim("broken")})]


def test_a_loss_during_a_record_is_recorded_too():
    records = []

    def record(places, lost):
        records.append((places, dict(lost)))
        mirrors.lose(b, verbatim("meanwhile"))

    mirrors = MirrorList([A, B, C], record)
    a, b, _ = mirrors.current
    mirrors.lose(a, verbatim("first"))
    mirrors.record_losses()
    assert records == [((B, C), {A: verbatim("first")}), ((C,), {B: verbatim("meanwhile")})]


def test_a_loss_that_could_not_be_recorded_stays_due():
    mirrors = MirrorList([A, B], failing())
    mirrors.lose(mirrors.current[0], verbatim("broken"))
    for _ in range(2):
        with pytest.raises(OSError, match="Input/output"):
            mirrors.record_losses()


def test_no_job_begins_on_a_lost_mirror():
    mirrors = MirrorList([A, B], failing())
    lost = mirrors.current[0]
    mirrors.lose(lost, verbatim("broken"))
    with pytest.raises(Unavailable, match="broken"):
        mirrors.on(lost, failing())
