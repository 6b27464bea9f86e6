"""The console's words for the sentences of admin calls."""

import ast
import re
from pathlib import Path

import mys3d
from mys3d.web.console.advice import REWORDED
from mys3d.web.console.words import french

SOURCES = (
    "admin/disk_changes", "admin/survive", "admin/members", "admin/growth", "auth/admission", "blobs/disks",
    "blobs/vetting", "admin/coding_choice", "admin/replanning", "ports/last_shards", "admin/plans",
)  # fmt: skip
NAME = re.compile(r"{(\w+)}")


def test_each_replacement_has_its_values_and_a_translation() -> None:
    for original, text in REWORDED.items():
        assert set(NAME.findall(text)) <= set(NAME.findall(original)), text
        assert text in french(), text


def test_each_original_is_still_said() -> None:
    """Compares the longest run of words, since sentences are put together from pieces."""
    trees = [ast.parse((Path(mys3d.__file__).parent / f"{name}.py").read_text("utf-8")) for name in SOURCES]
    said = "\n".join(str(node.value) for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Constant))
    longest = {max(re.split(r"{\w+}|[:,]", original), key=len).strip() for original in REWORDED}
    assert {words for words in longest if words not in said} == set()
