"""Pages of listings as stores write them."""

import pytest

from mys3d.importer.live.pages import ARCHIVED, page_of
from mys3d.importer.live.requests import Maker


def row(key, version, second=0, more="", kind="Version"):
    fields = f"<Key>{key}</Key><VersionId>{version}</VersionId><Size>1</Size><ETag>&quot;e&quot;</ETag>{more}"
    return f"<{kind}>{fields}<LastModified>2020-01-01T00:00:0{second}.000Z</LastModified></{kind}>"


def marker(key, version, second=0, more=""):
    return row(key, version, second, more, "DeleteMarker")


def page(*rows, maker=Maker.OTHER):
    text = f'<ListVersionsResult xmlns="x"><IsTruncated>false</IsTruncated>{"".join(rows)}</ListVersionsResult>'
    return page_of(text.encode(), maker)


def ids(parsed):
    return [(key, "".join(version.id for version in versions)) for key, versions in parsed.keys.items()]


def test_the_order_of_the_document_counts_and_not_the_dates():
    assert ids(page(row("a", 1, 0), marker("a", 2, 5), row("a", 3, 5))) == [("a", "123")]
    assert ids(page(row("a", 1, 0), marker("a", 2, 5), maker=Maker.AMAZON)) == [("a", "12")]


def test_delete_markers_that_are_listed_apart_are_merged_by_date_and_the_latest_comes_first():
    latest = "<IsLatest>true</IsLatest>"
    rows = row("a", 2, 5), row("a", 4, 1), row("b", 1, 0, latest), marker("a", 1, 5, latest), marker("a", 3, 3)
    assert ids(page(*rows)) == [("a", "1234"), ("b", "1")]


def test_keys_are_decoded_only_if_the_store_says_that_it_encoded_them():
    assert list(page(row("a+%2B%01", 1), "<EncodingType>url</EncodingType>").keys) == ["a +\x01"]
    assert list(page(row("a+%2B", 1)).keys) == ["a+%2B"]


@pytest.mark.parametrize("bad", [row("", 1), row("a", 1, "x"), row("a", 1).replace("<Size>1", "<Size>-1"), "<"])
def test_one_bad_row_makes_the_whole_page_invalid(bad):
    assert page(row("0", 1), bad) is None


def test_only_amazon_archives_objects_and_a_restored_one_can_be_read():
    cold = "<StorageClass>GLACIER</StorageClass>"
    restored = f"{cold}<RestoreStatus><RestoreExpiryDate>2030-01-01T00:00:00Z</RestoreExpiryDate></RestoreStatus>"
    rows = row("a", 1, more=cold), row("a", 2, more=restored)
    assert [version.obstacle for version in page(*rows, maker=Maker.AMAZON).keys["a"]] == [str(ARCHIVED), ""]
    assert [version.obstacle for version in page(*rows, maker=Maker.MYS3D).keys["a"]] == ["", ""]


def test_minios_metadata_is_used_only_where_it_equals_that_of_a_head():
    def version(value, more="<Internal/>"):
        metadata = f"<UserMetadata><X-Amz-Meta-A>{value}</X-Amz-Meta-A></UserMetadata><UserTags>t=a+b&amp;u=</UserTags>"
        return page(row("a", 1, more=metadata + more), maker=Maker.MINIO).keys["a"][0]

    content = version("1").details.content
    assert (content.metadata, content.tags) == ((("a", "1"),), (("t", "a b"), ("u", "")))
    assert version("é").details is None
    assert version("1", more="").details is None
    assert "larger than" in version("x" * 3000).obstacle


def test_a_row_that_repeats_the_namespace_is_not_skipped():
    repeated = row("b", "2").replace("<Version>", '<Version xmlns="x">')
    assert ids(page(row("a", "1"), repeated)) == [("a", "1"), ("b", "2")]
