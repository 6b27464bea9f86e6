"""Records as bytes."""

import importlib
import pkgutil

import msgspec
import pytest

import mys3d.model
import mys3d.registry
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.model.objects import Checksum
from mys3d.registry import codec
from mys3d.registry.cluster import GcEpochRow

# How many fields each record of a row had in the first release. Never changed.
RELEASED = {
    "Acl": 2,
    "Addresses": 3,
    "Applied": 2,
    "AppliedRow": 3,
    "BlobRef": 2,
    "BodyRow": 5,
    "Bucket": 10,
    "BucketConfiguration": 6,
    "BucketNameRow": 3,
    "Checksum": 4,
    "Cluster": 4,
    "ClusterSettings": 5,
    "Completed": 8,
    "CompletedAtRow": 2,
    "Content": 5,
    "CorsRow": 2,
    "CorsRule": 6,
    "Credential": 6,
    "DeadBody": 4,
    "ExtentRow": 2,
    "Fence": 5,
    "GcEpochRow": 2,
    "Grant": 2,
    "Homes": 4,
    "JoinToken": 3,
    "Layout": 7,
    "LeftoversRow": 2,
    "Member": 10,
    "NowRow": 2,
    "NullRow": 2,
    "OrphansRow": 1,
    "OutcomeRow": 4,
    "OutcomesAtRow": 2,
    "Part": 6,
    "PartRun": 3,
    "PartTableRow": 2,
    "PublicAccessBlock": 4,
    "Reference": 3,
    "UnfinishedRow": 2,
    "Upload": 10,
    "User": 5,
    "UserNameRow": 2,
    "UserThingRow": 1,
    "Version": 10,
    "VotersRow": 2,
}


def test_a_checksum_of_an_older_release_is_of_a_whole_object():
    assert codec.decoder(Checksum).decode(bytes.fromhex("93a54352433332c40431323334c2")) == Checksum("CRC32", b"1234")


@pytest.mark.parametrize("row", [b"", b"\xc1", b"junk", codec.encode(GcEpochRow(1, 7)) + b"\x00", b"\x92\x01\xa1x"])
def test_a_row_that_does_not_decode_is_damage(row):
    assert codec.decoder(GcEpochRow).decode(codec.encode(GcEpochRow(1, 7))) == GcEpochRow(1, 7)
    with pytest.raises(codec.RowDamaged, match="a row of kind GcEpochRow does not decode"):
        codec.decoder(GcEpochRow).decode(row)


def test_a_row_whose_text_is_not_utf8_is_damage():
    row = codec.encode(Checksum("CRC32", b"1234")).replace(b"CRC32", b"\xeeRC32")
    with pytest.raises(codec.RowDamaged, match="a row of kind Checksum does not decode"):
        codec.decoder(Checksum).decode(row)


def test_a_row_that_has_grown_is_written_as_the_first_release_did_while_it_can_be():
    """Else members of both ages have other bytes in it during an upgrade, and one of them rebuilds its registry."""
    found = {"ClusterSettings": ClusterSettings}
    for room in (mys3d.model, mys3d.registry):
        for module in pkgutil.iter_modules(room.__path__, f"{room.__name__}."):
            found |= vars(importlib.import_module(module.name))
    released = RELEASED | {
        "NamedPolicy": 11,
        "Noted": 8,
        "Replication": 2,
        "Rights": 13,
    }  # as release 0.2 wrote them first
    released |= {"Copy": 6, "Job": 7, "Schedule": 19, "Snapshot": 7, "SnapshotSchedule": 4}
    grown = {name: count for name, count in released.items() if len(found[name].__struct_fields__) > count}
    assert grown == codec._GROWN


def test_a_later_field_is_written_once_it_says_something():
    first = codec.encode(ClusterSettings())
    assert len(msgspec.msgpack.decode(first)) == RELEASED["ClusterSettings"]
    changed = ClusterSettings(audit_reads="on")
    assert codec.decoder(ClusterSettings).decode(codec.encode(changed)) == changed
    assert codec.decoder(ClusterSettings).decode(first) == ClusterSettings()
