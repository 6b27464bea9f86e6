"""What `join --witness` says and asks."""

import pytest

from mys3d.cli.failure import Exit
from mys3d.cli.run import start, witness
from tests.free_ports import free_port_run


@pytest.fixture
def join(mys3d, tmp_path, monkeypatch):
    """Type `mys3d join`; returns the result, and whether a witness and the setting were asked for."""
    asked = []
    monkeypatch.setattr(start, "_serve", lambda _, joining, *__: asked.extend(joining.args[-3:-1]))
    place = ("--data", tmp_path / "new", "--bind", "127.0.0.1", "--port", free_port_run(1))
    return lambda *words: (mys3d("join", "token", *words, *place), asked)


@pytest.mark.parametrize(
    ("flags", "typed", "is_on"),
    [
        ((), None, False),
        ((), False, False),
        ((), True, True),
        (("--single-machine-writes",), None, True),
        (("--no-single-machine-writes",), True, False),
    ],
)
def test_the_plan_is_shown_and_the_setting_needs_a_flag_or_a_yes(join, monkeypatch, flags, typed, is_on):
    monkeypatch.setattr(witness, "_is_terminal", lambda: typed is not None)
    monkeypatch.setattr(witness, "ask_yes", lambda _: typed)
    result, asked = join("--witness", *flags)
    assert "all metadata and the keys" in result.stderr and "The risk:" in result.stderr
    assert asked == [True, is_on]


def test_the_setting_is_no_option_of_a_storage_machine(join):
    result, asked = join("--single-machine-writes")
    assert (result.exit_code, asked) == (Exit.USAGE, [])
