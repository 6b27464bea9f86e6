"""The temporary database of an export."""

from mys3d.backup.export.inventory import Location
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.outcomes import Carried
from tests.backup.export.conftest import Stored


def test_rows_are_scanned_in_byte_order_and_secrets_are_not_copied(stored: Stored) -> None:
    inventory = stored.inventory()
    rows = [(keys.LIVE + end, end) for end in (b"", b"\x00", b"\x00\xff", b"a", b"\xff")]
    inventory.load_rows([*reversed(rows), (keys.CREDENTIALS + b"key", b"secret")])
    assert list(inventory.scan(b"", b"\xff")) == rows
    assert list(inventory.scan(rows[1][0], rows[3][0], reverse=True)) == [rows[2], rows[1]]
    assert (inventory.get(rows[3][0]), inventory.get(keys.CREDENTIALS + b"key")) == (b"a", None)


def test_every_copy_of_a_blob_is_found_even_in_a_file_whose_name_is_not_utf_8(stored: Stored) -> None:
    stored.hold("first", b"aa", b"bbb")
    stored.hold("caf\udce9", b"bbb")
    inventory = stored.inventory()
    assert inventory.locations(BlobRef(digest_of(b"bbb"), 3)) == [Location(1, 2, 5), Location(2, 0, 3)]
    assert inventory.file_name(2) == "caf\udce9"


def test_a_small_body_in_a_row_is_found_by_its_digest(stored: Stored) -> None:
    stored.rows[keys.carried(4)] = encode(Carried(FORMAT, digest_of(b"small"), b"small"))
    inventory = stored.inventory()
    assert [inventory.carried_body(digest_of(data)) for data in (b"small", b"other")] == [b"small", None]
