"""Types the Docker commands that a page prints, in a copy of the repository, and knows which of them are left."""

import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.distribution.version import ROOT
from tests.image.daemon import COMMAND_SECONDS


def docker_commands(page: Path) -> list[str]:
    """The lines of code blocks, and the commands within sentences. `docker compose up` alone is only a name."""
    text = page.read_text().replace("\\\n", "")
    return [line or inline for line, inline in re.findall(r"(?m)^ *(docker .*)$|`(docker(?: [^ `]+){3,})`", text)]


def copy_repository(folder: Path) -> Path:
    """Copy what a clone would have, with the changes that are not committed yet."""
    names = subprocess.check_output(["git", "ls-files", "-z", "-co", "--exclude-standard"], cwd=ROOT, text=True)
    for name in filter(None, names.split("\0")):
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name)
    return folder


class Reader:
    """Someone who follows one page. `shell` runs a command line, which is its last argument."""

    def __init__(
        self, page: str, folder: Path, environment: Mapping[str, str], shell: Sequence[str] = ("bash", "-ec")
    ) -> None:
        self.text = (ROOT / page).read_text()
        self.commands = docker_commands(ROOT / page)
        self.left = set(self.commands)
        self.folder = folder
        self.environment = environment
        self.shell = shell

    def type(self, part: str, replacements: Mapping[str, str] | None = None) -> str:
        """Run the first command that has `part`, with values for its placeholders. Return its output."""
        matching = [command for command in self.commands if part in command]
        assert matching, f"no command has {part!r}: {self.commands}"
        command = matching[0]
        self.left.discard(command)
        for placeholder, value in (replacements or {}).items():
            command = command.replace(placeholder, value)
        return self.run(command)

    def run(self, command: str) -> str:
        done = subprocess.run(
            [*self.shell, command],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )
        assert done.returncode == 0, f"{command}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
        return done.stdout

    def block(self, language: str) -> str:
        """The page's only code block in this language."""
        (found,) = re.findall(rf"(?ms)^```{language}\n(.*?)^```", self.text)
        return found
