"""What an X-ray looks like in a terminal."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from mys3d.admin.calls import BlobCopies, NodeCopy, Xrayed
from mys3d.cli import admin_client
from mys3d.cli.cluster.xray import lines_of
from mys3d.messages.wire import to_plain


def copy(node: str, state: str = "good", **more: Any) -> NodeCopy:
    found = {"node": node, "is_home": True, "state": state, "directory": f"/{node}", "is_repair_queued": False}
    return msgspec.convert(found | more, NodeCopy)


def blob(*copies: NodeCopy) -> BlobCopies:
    return BlobCopies("ab" * 32, 0, 5, copies)


def test_copies_are_counted_for_each_node_and_state() -> None:
    blobs = [
        blob(copy("n1"), copy("n2", "damaged", is_repair_queued=True), copy("n10", "away", directory="")),
        blob(copy("n1"), copy("n2"), copy("n3", is_home=False)),
    ]
    assert list(lines_of(blobs)) == [
        "n1   2 good  /n1",
        "n2   1 damaged, being restored  /n2",
        "n2   1 good  /n2",
        "n3   1 good, not needed here  /n3",
        "n10  1 not known: the node does not answer",
    ]


@pytest.mark.parametrize(("state", "code"), [("good", 0), ("unknown", 0), ("missing", 8)])
def test_a_long_object_is_read_to_its_end(mys3d: Any, monkeypatch: pytest.MonkeyPatch, state: str, code: int) -> None:
    asked: list[Any] = []

    def answer(_data: Path, _method: str, _path: str, wanted: dict[str, Any], *_: object) -> Any:
        asked.append(wanted)
        blobs = [blob(copy("n1", state))]
        next_start = 5 if len(asked) == 1 else None
        return to_plain(Xrayed("photos", "a/b", "null", 9, 2, tuple(blobs), next_start))

    monkeypatch.setattr(admin_client, "ask_any", answer)
    found = mys3d("xray", "s3://photos/a/b", "--json")
    assert (found.exit_code, len(json.loads(found.stdout)["blobs"])) == (code, 2)
    assert asked == [
        {"bucket": "photos", "key": "a/b"},
        {"bucket": "photos", "key": "a/b", "version": "null", "start": 5},
    ]


def test_a_bucket_alone_is_no_object(mys3d: Any) -> None:
    found = mys3d("xray", "photos")
    assert (found.exit_code, "expected s3://BUCKET/KEY" in found.stderr) == (2, True)


def test_each_directory_of_a_node_with_a_good_copy_has_a_line() -> None:
    blobs = [blob(copy("n1", directory="/a", further_directories=["/b"]))]
    assert list(lines_of(blobs)) == ["n1  1 good  /a", "n1  1 good  /b"]
