"""Each call of the table is answered by its function, with what that names."""

from dataclasses import fields
from typing import Any, get_origin, get_type_hints

import pytest

from mys3d.admin import calls
from mys3d.admin.calls import CALLS
from mys3d.admin.handlers import HANDLERS, parameters_of
from mys3d.admin.services import CALLER, REQUEST, Services
from mys3d.duties.monitoring.usage import Usage
from mys3d.errors import Unavailable
from mys3d.registry.codec import RowDamaged


@pytest.mark.parametrize("name", CALLS)
def test_a_function_names_only_what_there_is_and_takes_the_record_of_its_call(name: str) -> None:
    record = CALLS[name].record
    function = HANDLERS[record]
    names = parameters_of(function)
    assert set(names) <= {REQUEST, CALLER, "vault", "region", *(field.name for field in fields(Services))}
    hints = get_type_hints(function)
    assert issubclass(record, get_origin(hints.get(REQUEST)) or hints.get(REQUEST, record))
    assert "return" in hints


@pytest.fixture
async def node(make_grid: Any, make_keychain: Any) -> Services:
    first = (await make_grid(1))[0]
    keys = make_keychain(first.ports)
    parts = first.ports, first.missing, first.scrub, keys
    unused = None, None, None, None, None
    return Services(*parts, None, "us-east-1", None, bytes.hex, tuple, Usage(first.ports), *unused)  # type: ignore[arg-type] # as are two more


async def test_a_call_is_answered_by_its_function(node: Services) -> None:
    verdict: Any = await node.answer(calls.MayStop())
    assert (verdict.name, verdict.is_safe) == ("n1", False)
    made: Any = await node.answer(calls.CreateUser("ann"))
    assert await node.answer(calls.ListUsers()) == [made]


async def test_a_node_stands_down_when_a_row_does_not_decode(node: Services, monkeypatch: pytest.MonkeyPatch) -> None:
    async def read() -> object:
        raise RowDamaged("row 7")

    monkeypatch.setitem(HANDLERS, calls.Status, read)
    with pytest.raises(Unavailable, match="row 7"):
        await node.answer(calls.Status())
    assert node.ports.registry.damage is not None  # type: ignore[attr-defined] # of the fake
