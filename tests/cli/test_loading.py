"""What a node imports at its start, and what it leaves for later."""

import ast
import json
import subprocess
import sys
from pathlib import Path

import pytest

import mys3d

PACKAGE = Path(mys3d.__file__).parent
# What `runtime.software` loads, and the modules that contain the imports of each.
PARTS = {
    "mys3d.console.pages": "mys3d.console.routes",
    "mys3d.iam.exchange": "mys3d.iam.front",
    "mys3d.minio.exchange": "mys3d.minio.front",
    "mys3d.importer.work": "mys3d.importer.duty",
    "mys3d.importer.takeover.survey": "mys3d.importer.takeover.run",
    "mys3d.importer.volume.highway": "mys3d.importer.volume.bitrot",
}
# Prints the modules after a start, then those after each part alone.
IMPORTS = """
import json, os, sys
from importlib import import_module
from mys3d.cli.loading import prepare_imports

prepare_imports()
import mys3d.cli.run.server, mys3d.node.running
for name in sys.argv[1:]:
    if not os.fork():
        import_module(name)
        print(json.dumps(list(sys.modules)), flush=True)
        os._exit(0)
    os.wait()
"""
START = "mys3d.node.running"

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def imported() -> dict[str, set[str]]:
    names = [START, *PARTS, "rich.console"]
    done = subprocess.run([sys.executable, "-c", IMPORTS, *names], capture_output=True, check=True, timeout=120)
    return {name: set(json.loads(line)) for name, line in zip(names, done.stdout.splitlines(), strict=True)}


def imports_in_functions(module: str) -> set[str]:
    path = PACKAGE.parent / module.replace(".", "/")
    tree = ast.parse((path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text())
    functions = [each for each in ast.walk(tree) if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef)]
    found = [each for function in functions for each in ast.walk(function)]
    names = {each.module or "" for each in found if isinstance(each, ast.ImportFrom)}
    names |= {alias.name for each in found if isinstance(each, ast.Import) for alias in each.names}
    return {name for name in names if name.startswith("mys3d.")}


def test_a_start_leaves_out_the_large_parts_and_libraries(imported) -> None:
    libraries = {"awscrt", "botocore", "cffi", "jwt", "markdown_it", "numpy", "prometheus_client", "rich"}
    parts = {*PARTS, "mys3d.backup", "mys3d.console.frame.visit", "mys3d.iam.users", "mys3d.minio.migration"}
    assert imported[START] & (libraries | parts) == set()


def test_a_running_node_imports_its_own_modules_only_through_the_check_for_replaced_files(imported) -> None:
    """Commands are left out: what they import for a node, they import before it runs."""
    every = set().union(*imported.values())
    own = {name for name in every if name.startswith("mys3d.") and not name.startswith("mys3d.cli")}
    late = {name: imports_in_functions(name) - imported[START] for name in own}
    assert {name for name in own if late[name]} == set(PARTS.values())
    for part, loader in PARTS.items():
        assert late[loader] <= imported[part], f"{part} does not load all that {loader} imports"


def test_rich_is_hidden_only_from_structlog(imported) -> None:
    assert "rich.console" in imported["rich.console"]
