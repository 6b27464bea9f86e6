from mys3d.importer.matching import Matching, is_same, unequal_details
from mys3d.importer.source import Details, SourceVersion
from mys3d.model.body import InlineBlobs
from mys3d.model.locks import Lock
from mys3d.model.objects import Content, Version
from mys3d.registry.imported import Entry, LocalKey


def version(index):
    return Version(1, index, False, 5, 0, "e", InlineBlobs(()), Content("text/plain"))


def matching(here, ledger, source=b"old"):
    entries = {index: Entry(1, b"old", bytes([index])) for index in ledger}
    return Matching(LocalKey("a", tuple(map(version, here)), entries), source)


def test_a_key_belongs_to_an_import_while_all_its_versions_and_its_last_write_do():
    cases = [([], []), ([1, 2], [1, 2]), ([2], [1, 2]), ([1], [1, 2]), ([1, 2], [1]), ([], [1])]
    assert [matching(*case).is_own for case in cases] == [True, True, True, False, False, False]
    assert not matching([1], [1], b"another").is_own


def test_versions_are_matched_in_order_and_the_others_are_surplus():
    key = matching([1, 2, 3], [1, 2, 3])
    assert [key.take(bytes([index])) for index in (2, 1)] == [version(2), None]
    key.added(is_null=False)
    assert (key.take(b"\x03"), key.surplus()) == (None, [version(1), version(3)])


def test_a_difference_is_named_and_the_storage_class_is_none():
    assert is_same(version(1), SourceVersion("a", "v", 5, 0, "e"))
    assert not is_same(version(1), SourceVersion("a", "null", 5, 0, "e"))
    there = Details(Content("text/plain", storage_class="GLACIER", tags=(("k", "v"),)), Lock(is_held=True))
    assert [*map(str, unequal_details(version(1), there))] == ["tags", "legal hold"]
