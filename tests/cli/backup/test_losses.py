"""The terminal gets some lost objects, and a file gets all."""

import io
import json
from types import SimpleNamespace
from typing import Any

from mys3d import limits
from mys3d.backup.contents import LostObject, LostRange
from mys3d.cli.backup.losses import losses_of


def test_only_the_file_is_unbounded() -> None:
    objects = [LostObject("b", f"k\n{number}", "null", 5, False, True) for number in range(limits.lost_listed_max + 1)]
    contents: Any = SimpleNamespace(
        manifest=SimpleNamespace(name="1"),
        lost_objects=lambda: objects,
        lost_ranges=lambda: [LostRange("objects", "b/a", None)],
    )
    file = io.StringIO()
    losses = losses_of(contents, file)
    assert (losses.lost_count, losses.lost_objects) == (len(objects), objects[:-1])
    assert [json.loads(line).get("key") for line in file.getvalue().splitlines()] == [*(o.key for o in objects), None]
    assert list(losses.lines("see the file"))[limits.lost_named_max :] == [
        "  and 981 more: see the file",
        "  lost with their names, if there were any: objects after b/a",
    ]
