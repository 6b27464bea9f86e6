"""Which fault of a directory counts."""

from collections.abc import Callable

import pytest

from mys3d.blobs.direct import Appender
from mys3d.blobs.storage import VolumeStorage
from mys3d.disks.states import Event, State
from mys3d.errors import Unavailable
from mys3d.messages import verbatim


def test_a_failed_disk_is_not_put_back_in_service_by_a_new_index(
    open_directory: Callable[[], VolumeStorage], new_blob, monkeypatch
) -> None:  # type: ignore[no-untyped-def]
    directory = open_directory()

    def fail_after_a_lookup_has_lost_the_index(*_: object) -> None:
        directory.monitor.status.report(Event.INDEX_LOST, verbatim("for the test"))
        raise OSError(5, "Input/output error")

    monkeypatch.setattr(Appender, "append", fail_after_a_lookup_has_lost_the_index)
    with pytest.raises(Unavailable):
        directory.commit([new_blob(1)])
    assert directory.monitor.status.state is State.FAILED
    directory.close()
