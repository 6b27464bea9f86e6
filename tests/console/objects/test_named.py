"""Objects in addresses and forms."""

import pytest

from mys3d.console.objects.named import Named, split
from mys3d.errors import S3Error


@pytest.mark.parametrize("key", ["a", "a/b c/ü+%2F?.txt", " \r\n\x01/", "//"])
def test_a_form_names_a_key_with_any_characters(key: str) -> None:
    path = Named("pictures", key).path
    assert path.isascii()
    assert path.isprintable()
    assert split(path) == ("pictures", key)


def test_a_key_has_a_folder_and_a_name() -> None:
    found = Named("pictures", "a/b/c.txt")
    assert (found.folder, found.name) == ("a/b/", "c.txt")
    assert (Named("pictures", "a/b/").folder, Named("pictures", "a/b/").name) == ("a/", "b/")
    assert (Named("pictures", "c").folder, Named("pictures", "c").name) == ("", "c")


def test_a_path_without_a_key_is_refused() -> None:
    with pytest.raises(S3Error, match="/bucket/key"):
        split("/pictures")
