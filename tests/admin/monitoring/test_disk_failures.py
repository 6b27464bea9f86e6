"""What has happened to a disk, by the cause that its node reports."""

import pytest

from mys3d.admin.monitoring.disk_failures import Failure, failure_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize


@pytest.mark.parametrize(
    ("cause", "failure"),
    [
        ("[Errno 5] Input/output error: '/d/blobs/directory.json'", Failure.ERRORS),
        (Message("metadata_disks.damaged", path="/d", error="IO error: /d/1.sst: Input/output error"), Failure.ERRORS),
        (Message("metadata_disks.damaged", path="/d", error="Corruption: bad block"), Failure.DAMAGED),
        ("reading its free space: [Errno 2] No such file or directory: '/d/blobs'", Failure.MISSING),
        (Message("blobs.absent-empty"), Failure.MISSING),
        (Message("hosts.absent-bind-mount"), Failure.BEHIND_BIND_MOUNT),
        ("[Errno 30] Read-only file system", Failure.READ_ONLY),
        (Message("blobs.hung", seconds=30), Failure.HUNG),
        (Message("metadata_disks.lost-hung", seconds=4), Failure.HUNG),
        (Message("blobs.wrong-disk", path="/d", found="a", expected="b"), Failure.FOREIGN),
        ("it cannot be used: [Errno 13] Permission denied: '/d'", Failure.DENIED),
        ("it cannot be used: [Errno 24] Too many open files", Failure.REOPENING),
        (Message("blobs.reopening"), Failure.REOPENING),
        ("[Errno 9999] of a newer system", Failure.UNKNOWN),
    ],
)
def test_a_cause_is_understood_as_a_node_reports_it(cause, failure):
    assert failure_of(recognize(str(cause))) is failure
