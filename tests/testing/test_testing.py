"""What lets the package be installed alone, as pytest-mys3d. `make installs` installs it."""

import ast
import sys
import tomllib
from pathlib import Path

import mys3d.testing

FOLDER = Path(mys3d.testing.__file__).parent
ROOT = FOLDER.parents[1]
NOT_IN_PYTHON_3_10_ON_WINDOWS = {"fcntl", "grp", "posix", "pty", "pwd", "resource", "termios", "tomllib", "tty"}


def test_it_imports_only_pytest_and_portable_parts_of_the_standard_library() -> None:
    nodes = [node for path in FOLDER.glob("*.py") for node in ast.walk(ast.parse(path.read_text()))]
    names = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    names |= {node.module for node in nodes if isinstance(node, ast.ImportFrom) and not node.level}
    portable = sys.stdlib_module_names - NOT_IN_PYTHON_3_10_ON_WINDOWS
    assert {name.partition(".")[0] for name in names} - portable == {"pytest"}


def test_both_distributions_give_the_plugin_one_name_and_have_one_licence() -> None:
    whole, plugin = (tomllib.loads((each / "pyproject.toml").read_text())["project"] for each in (ROOT, FOLDER))
    assert whole["entry-points"]["pytest11"].keys() == plugin["entry-points"]["pytest11"].keys() == {"mys3d"}
    assert (FOLDER / "LICENSE").read_text() == (ROOT / "LICENSE").read_text()
