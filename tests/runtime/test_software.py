"""A part is loaded from the files of the start, or not at all."""

import errno
import os
import shutil
import sys
from collections.abc import Iterator
from importlib import invalidate_caches
from pathlib import Path

import pytest
import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.runtime import software
from mys3d.runtime.software import Installation

RESTART = "not the one that the node runs: restart the node"


@pytest.fixture
def package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    (folder := tmp_path / "installed" / "texts").mkdir(parents=True)
    (folder / "page.html").write_text("old")
    for name, text in {"__init__": "", "shared": "", "first": "import installed.shared", "second": ""}.items():
        (folder.parent / f"{name}.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    yield folder.parent
    for name in [each for each in sys.modules if each.partition(".")[0] == "installed"]:
        del sys.modules[name]


async def test_a_burst_of_requests_loads_a_part_and_bytecode_is_no_change(package: Path) -> None:
    installation = Installation(package)
    async with trio.open_nursery() as nursery:
        for name in ("first", "second") * 10:
            nursery.start_soon(installation.load, f"installed.{name}")
    assert {"installed.first", "installed.second"} <= sys.modules.keys()
    (package / ".first.py.swp").write_text("of an editor")
    assert Installation(package).fingerprint == installation.fingerprint


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda package: (package / "shared.py").write_text("1"), id="code"),
        pytest.param(lambda package: os.utime(package / "shared.py", (1, 1)), id="the same size"),
        pytest.param(lambda package: (package / "texts" / "page.html").write_text("newer"), id="a template"),
        pytest.param(lambda package: (package / "third.py").touch(), id="a new module"),
        pytest.param(lambda package: (package / "shared.py").unlink(), id="a removed module"),
        pytest.param(shutil.rmtree, id="uninstalled"),
    ],
)
async def test_after_a_change_only_what_was_loaded_is_used(package: Path, change) -> None:
    installation = Installation(package)
    await installation.load("installed.first")
    change(package)
    with pytest.raises(Unavailable, match=RESTART):
        await installation.load("installed.second")
    assert "installed.second" not in sys.modules
    await installation.load("installed.first")
    await installation.load("installed.shared")


@pytest.mark.parametrize("ending", ["", "raise AttributeError('as a module of the new version would')"])
async def test_a_part_whose_files_changed_during_its_import_is_never_used(package: Path, ending: str) -> None:
    (package / "second.py").write_text(f"open({str(package / 'third.py')!r}, 'w').close()\n{ending}")
    installation = Installation(package)
    with pytest.raises(Unavailable, match=RESTART):
        await installation.load("installed.second")
    (package / "third.py").unlink()
    with pytest.raises(Unavailable, match=RESTART):
        await installation.load("installed.second")


async def test_a_missing_library_is_named_and_may_be_installed_later(package: Path) -> None:
    (package / "second.py").write_text("import a_library_of_the_part")
    installation = Installation(package)
    with pytest.raises(Unavailable, match="cannot be loaded: No module named 'a_library_of_the_part'"):
        await installation.load("installed.second")
    (package.parent / "a_library_of_the_part.py").touch()
    invalidate_caches()
    await installation.load("installed.second")
    del sys.modules["a_library_of_the_part"]


async def test_a_lack_of_file_descriptors_is_not_taken_for_an_upgrade(package: Path) -> None:
    def refuse(_: str) -> None:
        raise OSError(errno.EMFILE, "Too many open files")

    installation = Installation(package)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "scandir", refuse)
        with pytest.raises(Unavailable, match="Too many open files"):
            await installation.load("installed.first")
    await installation.load("installed.first")


async def test_libraries_are_imported_after_the_start_even_if_one_is_missing(package: Path, monkeypatch) -> None:
    monkeypatch.setattr(limits, "import_libraries_after_seconds", 0)
    monkeypatch.setattr(software, "_LIBRARIES", ("installed.missing", "installed.second"))
    await software.import_libraries()
    assert "installed.second" in sys.modules
