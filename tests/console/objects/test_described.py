"""What S3 says of an object."""

from mys3d.console.objects.described import read

HEADERS = {"content-length": "5", "etag": '"e"', "last-modified": "Sat, 04 Jul 2026 10:00:00 GMT"}


def test_it_reads_the_answer_to_head_object() -> None:
    found = read(HEADERS | {"x-amz-meta-by": "=?UTF-8?B?Wm/DqQ==?=", "expires": "never"})
    assert (found.size, found.etag, found.modified) == (5, "e", "2026-07-04T10:00:00+00:00")
    assert read(HEADERS | {"x-amz-meta-by": "=?UTF-8?B?//8=?="}).metadata == {"by": "=?UTF-8?B?//8=?="}
    assert read(HEADERS | {"x-amz-meta-by": "=?UTF-8?B?A?="}).metadata == {"by": "=?UTF-8?B?A?="}
    assert (found.metadata, found.headers, found.storage_class) == ({"by": "Zoé"}, {"expires": "never"}, "STANDARD")


def test_it_says_of_which_kind_a_checksum_is() -> None:
    sums = {"x-amz-checksum-crc32c": "a", "x-amz-checksum-type": "COMPOSITE"}
    assert read(HEADERS | sums).checksums == {"CRC32C (composite)": "a"}
    assert read(HEADERS | sums | {"x-amz-checksum-type": "FULL_OBJECT"}).checksums == {"CRC32C": "a"}
