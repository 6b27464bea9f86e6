"""What a node reports about its data directories."""

import msgspec

from mys3d.messages import Message
from mys3d.model.directories import DiskCopies


def test_why_copying_has_stopped_travels_as_text_and_is_read_as_a_record():
    frame = msgspec.msgpack.encode({"obstacle": "/d1 has too little free space"})
    assert msgspec.msgpack.decode(frame, type=DiskCopies).cause == Message("blobs.full", path="/d1")
    assert DiskCopies().cause.is_empty
