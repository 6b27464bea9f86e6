"""The row of settings stays readable when fields are added behind its end."""

import msgspec

from mys3d.config.cluster_settings import ClusterSettings, WriteQuorum


def test_a_row_has_these_bytes() -> None:
    encoded = msgspec.msgpack.encode(ClusterSettings(1, WriteQuorum.ALL, 100, 200, 300))
    assert encoded == (
        b"\xdc\x00\x1b\x01\xa3all\x64\xcc\xc8\xcd\x01\x2c\xa3off\xce\x05\x26\x5c\x00\xcd\x20\x00\xce\x00\x1bw@\x00\x00"
        b"\xa3off\xce\x00\x07\xa1\x20\xa3off\xa0\xa3off\xce\x006\xee\x80\xa0\xa3off\xa3off\xa3off\xa2on"
        b"\xa3off\xa3off\xa0\xa1*\xa0"
    )
    assert msgspec.msgpack.decode(encoded, type=ClusterSettings).write_quorum is WriteQuorum.ALL


def test_a_shorter_row_means_the_defaults() -> None:
    found = msgspec.msgpack.decode(b"\x92\x01\xa3all", type=ClusterSettings)
    assert (found.straggler_ms, found.gc_period_ms, found.dead_after_ms) == (250, 600_000, 60_000)
