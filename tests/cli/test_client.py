"""The command line gets typed responses, and refusals as records."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest
from msgspec import inspect

from mys3d.admin import calls
from mys3d.cli import admin_client, client
from mys3d.cli.failure import WITHOUT_MAJORITY, Exit, Failure
from mys3d.cli.nodes import RunningNode
from mys3d.errors import Reason
from mys3d.messages import Message
from mys3d.messages.wire import RECORDS, RECORDS_HEADER, as_record, from_either
from tests.messages.nonsense import nonsense

FULL = Message("registry.too-many-snapshots", bucket="photos", count=256)


class Crate(msgspec.Struct, frozen=True):
    count: int
    note: Message


class ShowCrate(calls.Request[Crate], frozen=True):
    pass


class Node:
    """Stands for the HTTP exchange with one running node."""

    def __init__(self, data: Path) -> None:
        self.data, self.status, self.body, self.headers = data, 200, b"", dict[str, str]()

    def exchange(self, _places, _certificate, _method, _target, headers, *_, **__) -> tuple[int, bytes]:
        self.headers = headers
        return self.status, self.body

    def responds(self, status: int, **fields: object) -> Crate:
        self.status, self.body = status, msgspec.json.encode(fields, enc_hook=as_record)
        return client.call(self.data, ShowCrate())

    def fails(self, status: int, **fields: object) -> Failure:
        with pytest.raises(Failure) as caught:
            self.responds(status, **fields)
        return caught.value


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    (tmp_path / "cluster.key").write_bytes(bytes(32))
    node, running = Node(tmp_path), RunningNode("n1", 1, "", "", tmp_path, "5" * 32)
    monkeypatch.setattr(admin_client, "running_nodes", lambda _: [running])
    monkeypatch.setattr(admin_client, "exchange", node.exchange)
    monkeypatch.setitem(calls.BY_RECORD, ShowCrate, calls.Call("crate", ShowCrate, calls.Right.READ, None))
    return node


@pytest.mark.parametrize("note", [FULL, str(FULL)], ids=["record", "older node"])
def test_a_response_has_its_declared_type(node: Node, note: object) -> None:
    assert node.responds(200, count=2, note=note, newer=True) == Crate(2, FULL)
    assert node.headers[RECORDS_HEADER] == RECORDS


def test_plain_json_keeps_the_fields_of_a_newer_node(node: Node) -> None:
    node.body = b'{"newer": true}'
    assert client.call_for_json(node.data, ShowCrate()) == {"newer": True}
    assert RECORDS_HEADER not in node.headers


def test_an_unreadable_response_says_that_the_call_was_made(node: Node) -> None:
    assert "has completed crate, but this release cannot read" in node.fails(200, count="two").message


def test_a_refusal_is_read_from_its_reason_and_record(node: Node) -> None:
    with nonsense():
        failure = node.fails(409, error="other words", reason=Reason.TOO_MANY, message=FULL)
        assert (failure.code, failure.reason, failure.record) == (Exit.REFUSED, Reason.TOO_MANY, FULL)
        failure = node.fails(503, error="other words", message=Message("consensus.no-majority"))
        assert (failure.code, failure.hint) == (Exit.UNREACHABLE, WITHOUT_MAJORITY)


def test_a_refusal_of_an_older_node_is_read_from_its_text(node: Node) -> None:
    failure = node.fails(409, error="too-many: photos has 256 snapshots: delete one first")
    assert (failure.code, failure.reason, failure.record) == (Exit.REFUSED, Reason.TOO_MANY, FULL)
    assert isinstance(node.fails(400, error="Object contains unknown field `wait`"), admin_client.NotKnown)


def test_a_refusal_of_a_newer_node_is_shown_as_it_came(node: Node) -> None:
    failure = node.fails(409, error="", reason="newer", message={"id": "newer.thing", "text": "the moon is full"})
    assert (failure.code, failure.message) == (Exit.FAILED, "the moon is full")


def untyped_in(kind: object, place: str, seen: set[int]) -> Iterator[str]:
    """The places in a type that take any value, or that only an unknown hook could decode."""
    if id(kind) in seen:
        return
    seen.add(id(kind))
    if isinstance(kind, inspect.AnyType) or (isinstance(kind, inspect.CustomType) and kind.cls is not Message):
        yield place
    elif isinstance(kind, inspect.Field):
        yield from untyped_in(kind.type, f"{place}.{kind.name}", seen)
    elif isinstance(kind, inspect.Type | tuple):
        for part in kind if isinstance(kind, tuple) else msgspec.structs.astuple(kind):
            yield from untyped_in(part, place, seen)


def test_every_call_declares_a_decodable_response_without_any() -> None:
    untyped = []
    for name, call in calls.CALLS.items():
        kind = calls.response_type(call.record(**dict.fromkeys(call.record.__struct_fields__)))
        assert (kind is bytes) == call.has_bytes, name
        msgspec.json.Decoder(kind, dec_hook=from_either)  # raises for a union that cannot be told apart
        untyped += untyped_in(inspect.type_info(kind), name, set())
    # These are JSON documents of any shape, declared as `object`: a policy, and what the audit log has stored.
    of_lines = {f"{call}.lines.{name}" for call in ("audit", "why") for name in ("fields", "records", "why.document")}
    assert set(untyped) <= {*of_lines, "policy-simulate.document"}


def test_the_table_of_calls_imports_no_part_of_a_node() -> None:
    program = "import json, sys, mys3d.admin.calls; print(json.dumps(list(sys.modules)))"
    modules = json.loads(subprocess.run([sys.executable, "-c", program], capture_output=True, check=True).stdout)
    assert set(modules) & {"trio", "mys3d.duties", "mys3d.engine", "mys3d.ports", "mys3d.registry"} == set()
