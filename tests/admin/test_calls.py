"""The table of the admin API."""

import subprocess
import sys

import msgspec
import pytest

from mys3d.admin import calls
from mys3d.admin.calls import CALLS, Right
from mys3d.model.declarations import without_secrets
from mys3d.model.scrub import ScrubAction


@pytest.mark.parametrize("name", CALLS)
def test_every_field_says_what_it_is_for(name: str) -> None:
    record = CALLS[name].record
    assert record.__doc__ is not None
    assert record.__doc__.splitlines()[0].endswith(".")
    for field in msgspec.inspect.type_info(record).fields:  # type: ignore[attr-defined] # of a struct
        assert isinstance(field.type, msgspec.inspect.Metadata), f"{field.name} has no description"


def test_a_request_that_changes_nothing_needs_less() -> None:
    assert CALLS["settings"].right_for(calls.Settings()) is Right.READ
    assert CALLS["settings"].right_for(calls.Settings(straggler_ms=1)) is Right.CHANGE
    assert CALLS["scrub"].right_for(calls.Scrub(ScrubAction.STATUS, "n1")) is Right.READ
    assert CALLS["rotate"].right_for(calls.RotateKeys()) is Right.CHANGE
    assert CALLS["key-root"].right_for(calls.ShowRootKey()) is Right.SECRETS


def test_a_field_with_its_default_is_not_sent() -> None:
    """Older nodes refuse fields that they do not know."""
    assert msgspec.json.encode(calls.Remove("n3")) == b'{"node":"n3"}'


def test_the_table_imports_no_engine() -> None:
    code = "import sys, mys3d.admin.calls; print({'trio', 'mys3d.engine', 'mys3d.registry'} & set(sys.modules))"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "set()\n"


@pytest.mark.parametrize("address", ["redis://:hush@host:1", "https://host:1/hush", "http://host:1?token=hush"])
def test_the_audit_log_gets_no_secret_of_a_target(address: str) -> None:
    request = calls.AddTarget("t", "redis", address, ("password=hush",), "hush")
    fields = without_secrets(CALLS["target-add"].secrets, msgspec.to_builtins(request))
    assert fields == {"name": "t", "kind": "redis", "address": "host:1", "options": ["password"], "secret": "..."}
