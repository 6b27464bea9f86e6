"""Tab completion."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.completion import SHELLS
from mys3d.cli.root import COMPLETION_VARIABLE


@pytest.mark.parametrize("shell", SHELLS)
def test_each_shell_has_a_script(mys3d: Any, shell: str) -> None:
    assert f"{COMPLETION_VARIABLE}={shell}_complete" in mys3d("completion", shell).stdout


@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("sta", ["plain,start", "plain,status"]),
        ("bucket l", ["plain,list"]),
        ("bucket empty --dr", ["plain,--dry-run"]),
        ("backup ver", ["plain,verify"]),
        ("backup verify there --read", ["plain,--read-data"]),
        ("backup verfy there --kee", ["plain,--keep"]),
        ("admin key-del", ["plain,key-delete"]),
        ("maintenance o", ["plain,on", "plain,off"]),
        ("status --data /sr", ["file,/sr"]),
        ("status --nothing", []),
    ],
)
def test_commands_options_choices_and_paths_are_offered(
    mys3d: Any, monkeypatch: pytest.MonkeyPatch, line: str, offered: list[str]
) -> None:
    monkeypatch.setenv(COMPLETION_VARIABLE, "bash_complete")
    monkeypatch.setenv("COMP_WORDS", f"mys3d {line}")
    monkeypatch.setenv("COMP_CWORD", str(len(line.split())))
    assert mys3d().stdout.split() == offered


SCRIPTS = {
    "bash": 'eval "$(mys3d completion bash)"; COMP_WORDS=(mys3d stat); COMP_CWORD=1; _mys3d_completion mys3d; '
    'echo "${COMPREPLY[@]}"',
    "zsh": 'compdef() { :; }; _describe() { echo ${(P)3}; }; eval "$(mys3d completion zsh)"; words=(mys3d stat); '
    "CURRENT=2; _mys3d_completion",
    "fish": "mys3d completion fish | source; complete --do-complete 'mys3d stat'",
}


@pytest.mark.slow
@pytest.mark.parametrize("shell", SHELLS)
def test_the_real_shell_completes_a_command(tmp_path: Path, shell: str) -> None:
    if shutil.which(shell) is None:
        pytest.skip(f"{shell} is not installed")
    (tmp_path / "mys3d").write_text(f'#!/bin/sh\nexec {sys.executable} -m mys3d "$@"\n')
    (tmp_path / "mys3d").chmod(0o700)
    environment = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}", "HOME": str(tmp_path)}
    done = subprocess.run([shell, "-c", SCRIPTS[shell]], env=environment, capture_output=True, text=True, timeout=60)
    assert done.stdout.startswith("status"), done.stderr
