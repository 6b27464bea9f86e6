"""What a process imports, and what its imports leave for later."""

import dataclasses
import inspect
import subprocess
import sys
from dataclasses import FrozenInstanceError, dataclass, field, replace
from types import FunctionType

import pytest

from mys3d.cli.loading import postpone_dataclass_methods

IMPORTS = """
import sys
from mys3d.cli.loading import import_postponed, prepare_imports, uncollected

def report():
    print(*(name for name in ("awscrt", "jwt", "mys3d.console.frame.visit", "rich") if name in sys.modules))

prepare_imports()
with uncollected():
    import mys3d.cli.run.server, mys3d.node.running
    report()
    import_postponed()
    report()
    import rich.console
    report()
"""


@pytest.mark.slow
def test_a_temporary_node_leaves_out_what_a_lasting_one_imports_and_neither_imports_rich() -> None:
    done = subprocess.run([sys.executable, "-c", IMPORTS], capture_output=True, text=True, check=True, timeout=60)
    lasting = "awscrt jwt mys3d.console.frame.visit"
    assert done.stdout.splitlines() == ["", lasting, f"{lasting} rich"]


@pytest.mark.parametrize("slots", [False, True])
def test_a_dataclass_with_postponed_methods_behaves_as_any_other(slots: bool) -> None:
    postpone_dataclass_methods()
    postpone_dataclass_methods()

    @dataclass(frozen=True, slots=slots, order=True)
    class Point:
        """Without a docstring, `dataclass` would look at `__init__` to write one."""

        x: int
        tags: tuple[str, ...] = field(default_factory=tuple)

    class Marked(Point):
        def __init__(self) -> None:
            super().__init__(7)

    assert isinstance(vars(Point)["__eq__"], FunctionType) != hasattr(dataclasses, "_create_fn")
    assert Marked().x == 7
    assert Point(1) == replace(Point(2), x=1) != Point(1, ("a",)) < Point(2)
    assert len({Point(1), Point(1)}) == 1
    assert repr(Point(1)).endswith("Point(x=1, tags=())")
    assert list(inspect.signature(Point).parameters) == ["x", "tags"]
    with pytest.raises(FrozenInstanceError):
        Point(1).x = 2
    with pytest.raises(TypeError, match=r"Point.__init__\(\) missing 1 required"):
        Point()
    assert all(isinstance(vars(Point)[name], FunctionType) for name in ("__init__", "__eq__", "__hash__"))
