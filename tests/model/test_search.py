"""Joining the results of several calls."""

from mys3d.model.search import Folder, FolderSizes, Found, Order, first_of


def test_equal_objects_are_ordered_by_bucket_and_key() -> None:
    objects = [Found("b", "1", 5, 10), Found("a", "2", 5, 10), Found("a", "1", 9, 3)]
    assert first_of(objects, Order.NEWEST, 2) == [objects[1], objects[0]]
    assert first_of(objects, Order.OLDEST, 2) == first_of(objects, Order.LARGEST, 2) == [objects[2], objects[1]]


def test_a_small_folder_is_kept_while_it_can_still_grow() -> None:
    sizes = FolderSizes(Folder("b/"), 1)
    for path, size in (("b/a/", 5), ("b/c/", 1), ("b/d/", 3), ("b/d/", 3)):
        sizes.add([Folder(path, 1, size)])
        sizes.trim()
    assert (sizes.largest(), sizes.total, sizes.is_complete) == ([Folder("b/d/", 2, 6)], Folder("b/", 4, 12), False)
