"""Sentences of a node on a page."""

from typing import Any

import pytest

from mys3d.web.console.flags import with_labels
from mys3d.web.console.frame import Visit


@pytest.mark.parametrize(
    ("language", "sentence", "shown"),
    [
        ("en", "name them with --bucket.", "Name them with “Buckets”."),
        ("fr", "name them with --bucket.", "Name them with « Buckets »."),
        ("en", "run `mys3d import --bucket a` for a--bucket", "Run `mys3d import --bucket a` for a--bucket."),
        ("en", "", ""),
    ],
)
def test_a_flag_becomes_the_label_of_its_field_except_in_a_command(language: str, sentence: str, shown: str) -> None:
    unused: Any = None
    visit = Visit(unused, None, {}, unused, "", "http", "", language, "", "", is_part=False)
    assert with_labels(visit, sentence) == shown
