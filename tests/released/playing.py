"""Plays a file of scenarios/ with the command line of one software against nodes of another.

Each line of such a file is a step: the name of a method `step_NAME` of `Player`, and its arguments as in a shell.
`$name` is a variable, and `$here` the working directory. Every node and disk is a tmpfs of a fixed size, so that no
response depends on the disks of the machine. That needs root.

Invariant: a step waits for a condition, and never for a time.
"""

import json
import re
import select
import shlex
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from hashlib import sha256, shake_128
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template
from typing import Any, Final, NamedTuple

from mys3d.cli.admin_client import authorization, exchange, places_of
from mys3d.cli.nodes import read_node, running_nodes
from tests.free_ports import free_port_run
from tests.harness.clients import READY_SECONDS, AskedNode
from tests.harness.nodes import STOP_SECONDS
from tests.harness.software import FIRST, SECOND, THIRD, Software
from tests.harness.waiting import eventually
from tests.released.setups import KEY_SETTINGS, ROOT_KEY

SCENARIOS: Final = Path(__file__).with_name("scenarios")
Result = tuple[str, dict[str, Any]]  # a step as it is written, and what came of it
Expectation = Callable[[int, Result], bool]  # whether this is the right result at this position

_TERMINAL: Final = Path(__file__).with_name("terminal.py")
# These open a node's directory or become a node, which an earlier release must not do after an upgrade.
_AS_NODE: Final = ("start", "server", "join", "recover", "restore", "export")
_POLL_SECONDS: Final = 0.2
# These change nothing, and report on background work and on nodes, which may respond late on a busy machine.
_OBSERVES: Final = re.compile(
    r"\w+ (status|health|safe-to-stop|may-stop|doctor|protection|disk.list|xray|why|audit|(scrub|survive)( --json)?$"
    r"|(disk|survive|drain|leave|replace|maintenance) .*--dry-run)"
)
_RETRIES_MAX: Final = 100  # of such steps, in a whole scenario


class Terminal:
    """The process of terminal.py."""

    def __init__(self, software: Software, folder: Path, ending: ExitStack) -> None:
        self._process = ending.enter_context(
            subprocess.Popen(
                [sys.executable, _TERMINAL], env=software.environment(HOME=str(folder)), cwd=folder,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            )
        )  # fmt: skip
        ending.callback(self._process.kill)
        self.inventory = self._read()

    def run(self, words: list[str], typed: str, environment: dict[str, str], folder: Path) -> dict[str, Any]:
        print(json.dumps([words, typed, environment, str(folder)]), file=self._process.stdin, flush=True)
        return self._read()

    def command_of(self, words: list[str]) -> str:
        """The name of the command that `words` begin with. Empty: there is none."""
        names = (" ".join(words[:count]) for count in (3, 2, 1))
        return next((name for name in names if name in self.inventory["commands"]), "")

    def _read(self) -> dict[str, Any]:
        assert select.select([self._process.stdout], [], [], READY_SECONDS)[0], "the command does not end"
        line = self._process.stdout.readline()
        assert line, "the process of the command line has ended"
        return json.loads(line)


class Pairing(NamedTuple):
    terminal: Terminal
    newer: Terminal  # of the command line or of the nodes, whichever is the later software
    nodes: Software


class _Webhook(BaseHTTPRequestHandler):
    """Accepts what is sent to /accepts, and refuses the rest."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response_only(200 if self.path == "/accepts" else 403)
        self.send_header("Content-Length", "0")
        self.end_headers()


@contextmanager
def _webhook() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), _Webhook) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def play(scenario: str, pairing: Pairing, folder: Path, is_expected: Expectation) -> list[Result]:
    """What the commands print is kept in `folder`/output.log."""
    with ExitStack() as ending:
        player = Player(pairing, folder, is_expected, ending)
        for number, line in enumerate((SCENARIOS / f"{scenario}.txt").read_text().splitlines(), 1):
            try:
                player.take(line)
            except Exception as error:
                error.add_note(f"{scenario}.txt:{number}: {line}\nthe last response: {player.last}")
                raise
        return player.results


class Player:
    def __init__(self, pairing: Pairing, folder: Path, is_expected: Expectation, ending: ExitStack) -> None:
        self.results: list[Result] = []
        self.last: Any = None
        self._terminal, self._newer, self._software = pairing
        self._is_expected, self._retries_left = is_expected, _RETRIES_MAX
        self._folder, self._ending = folder, ending
        self._log = ending.enter_context((folder / "output.log").open("w", buffering=1))
        self._nodes: dict[str, AskedNode] = {}
        self._variables = {"here": str(folder), "hook": ending.enter_context(_webhook()), "port": str(free_port_run(1))}
        self._variables |= ROOT_KEY
        self._environment = {"MYS3D_STATE": str(folder / "state"), "AWS_EC2_METADATA_DISABLED": "true"}
        self._environment |= {"MYS3D_BIND": "127.0.0.1", "MYS3D_ADVERTISE": "127.0.0.1"}

    def take(self, line: str) -> None:
        if line and not line.startswith("#"):
            self._line = line
            verb, *words = (Template(word).safe_substitute(self._variables) for word in shlex.split(line))
            step = getattr(self, f"step_{verb}")
            step(*words)
            while verb in ("once", "call") and _OBSERVES.match(line) and self._retries_left:
                if self._is_expected(len(self.results) - 1, self.results[-1]):
                    break
                self._retries_left -= 1
                self.results.pop()
                time.sleep(_POLL_SECONDS)
                step(*words)

    def step_mys3d(self, *words: str) -> None:
        """Run a command, and again with --json if it has that. `@@` becomes `text`, and then `json`."""
        line = self._line.removeprefix("mys3d ")
        self.take(f"once {line.replace('@@', 'text')}")
        if self._terminal.inventory["commands"].get(self._terminal.command_of([*words])):
            self.take(f"once {line.replace('@@', 'json')} --json")

    def step_once(self, *words: str) -> None:
        """Run a command as it is written. A word `<TEXT` is its standard input."""
        typed = "".join(f"{word[1:]}\n" for word in words if word.startswith("<"))
        terminal = self._newer if words[0] in _AS_NODE or words[:2] == ("doctor", "--files") else self._terminal
        done = terminal.run(
            [word for word in words if not word.startswith("<")], typed, self._environment, self._folder
        )
        label = self._line.replace("once", "mys3d", 1)
        self._log.write(f"$ {label}\n{done['output']}")
        result = {"exit": done["exit"]} | ({"crash": done["crash"]} if done["crash"] else {})
        if done["exit"] and done["refusals"]:
            result["status"], result["error"] = done["refusals"][-1]
        if "--json" in words and done["stdout"]:
            result["json"] = _documents(done["stdout"])
        self.last = result.get("json", done["output"])
        self._append(label, result)

    def step_call(self, name: str, *fields: str) -> None:
        """Make an admin call over HTTP. A field is NAME=VALUE, in JSON or as a bare string."""
        self._record(self._call(name, fields))

    def step_http(self, method: str, name: str, body: str, signature: str = "") -> None:
        self._record(self._request(method, name, body.encode(), signature))

    def step_until(self, name: str, *words: str) -> None:
        """Repeat a call until each PATH==VALUE or PATH!=VALUE among its fields holds. `*` is every item of a list."""
        conditions = [word for word in words if "==" in word or "!=" in word]
        fields = tuple(word for word in words if word not in conditions)

        def is_reached() -> bool:
            return self._call(name, fields) == 200 and all(_holds(self.last, each) for each in conditions)

        eventually(is_reached, READY_SECONDS, " ".join(conditions), _POLL_SECONDS)

    def step_repeat(self, count: str, name: str, *fields: str) -> None:
        """Make a call many times without recording it. `@@` becomes its number."""
        for number in range(int(count)):
            assert self._call(name, tuple(each.replace("@@", str(number)) for each in fields)) == 200

    def step_keep(self, name: str, path: str) -> None:
        """Set a variable to a part of the last response."""
        (self._variables[name],) = map(str, _values(self.last, path))

    def step_export(self, name: str, value: str) -> None:
        self._environment[name] = value

    def step_file(self, name: str, *lines: str) -> None:
        (self._folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self._folder / name).write_text("".join(f"{line}\n" for line in lines))

    def step_mount(self, *names: str) -> None:
        for path in (self._folder / name for name in names):
            path.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g,mode=700", "none", path], check=True)
            self._ending.callback(subprocess.run, ["umount", "--lazy", path], check=True)

    def step_start(self, name: str, token: str | None = None, *options: str) -> None:
        """Start a node, which joins if it has a token. `$NAME` and `$NAME_admin` become its endpoints."""
        if name not in self._nodes:
            self.step_mount(name)
            self._nodes[name] = AskedNode(name, self._folder / name)
            self._ending.callback(self._nodes[name].kill)
        node = self._nodes[name]
        node.start(*options, token=token, software=self._software, **KEY_SETTINGS)
        node.wait_until_ready()
        if self._software.release in (FIRST, SECOND, THIRD):  # they are ready a moment before commands find them
            eventually(lambda: read_node(node.data) is not None, READY_SECONDS, f"{name} is found", _POLL_SECONDS)
        self._variables |= {name: node.s3, f"{name}_admin": f"http://127.0.0.1:{node.port + 1}"}

    def step_dev(self, name: str) -> None:
        """Start `mys3d dev` with one node."""
        self.step_mount(name)
        node = self._nodes[name] = AskedNode(name, self._folder / name, software=self._software)
        node.start_dev(1, READY_SECONDS, **KEY_SETTINGS)
        self._ending.callback(node.interrupt, STOP_SECONDS)
        self._variables[name] = node.s3

    def step_stop(self, name: str) -> None:
        self._nodes[name].stop()

    def step_at(self, name: str) -> None:
        """Send the following steps to this node."""
        self._node = self._nodes[name]
        self._environment["MYS3D_DATA"] = str(self._node.data)

    def step_put(self, place: str, size: str = "100") -> None:
        """Store BUCKET/KEY, whose bytes depend only on these arguments."""
        bucket, _, key = place.partition("/")
        self._node.client(**ROOT_KEY).put_object(Bucket=bucket, Key=key, Body=_body(place, int(size)))

    def step_s3(self, operation: str, *fields: str) -> None:
        self.last = getattr(self._node.client(**ROOT_KEY), operation)(**_fields(fields))

    def step_denied(self, bucket: str) -> None:
        """List a private bucket anonymously. `$request` becomes the id of that request."""
        client = self._node.client("", "")
        try:
            client.list_objects_v2(Bucket=bucket)
        except client.exceptions.ClientError as error:
            self._variables["request"] = error.response["ResponseMetadata"]["RequestId"]
        else:
            raise AssertionError(f"{bucket} is public")

    def step_damage(self, place: str) -> None:
        """Overwrite the first bytes of an object in the node's only volume."""
        (volume,) = self._node.data.glob("blobs/*.volume")
        with volume.open("r+b") as file:
            file.seek(file.read().index(_body(place, 32)))
            file.write(bytes(32))

    def _call(self, name: str, fields: tuple[str, ...]) -> int:
        if name == "status":
            return self._request("GET", name, b"")
        return self._request("POST", name, json.dumps(_fields(fields)).encode())

    def _request(self, method: str, name: str, body: bytes, signature: str = "") -> int:
        node, target = running_nodes(self._node.data)[0], f"/_mys3d/api/v1/{name}"
        headers = {"Authorization": signature or authorization(node, method, target, body)}
        status, response = exchange(places_of(node), None, method, target, headers, body, READY_SECONDS)
        if status == 200 and name in ("backup-rows", "backup-blobs"):
            self.last = {"length": len(response), "sha256": sha256(response).hexdigest()[:12]}
        else:
            self.last = _value(response.decode())
        return status

    def _record(self, status: int) -> None:
        self._append(self._line, {"status": status, "json": self.last})

    def _append(self, step: str, result: dict[str, Any]) -> None:
        self.results.append((step, json.loads(json.dumps(result).replace(str(self._folder), "$here"))))


def _body(place: str, size: int) -> bytes:
    return shake_128(place.encode()).digest(size)


def _value(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return text


def _documents(text: str) -> Any:
    """Some commands print a document on each line."""
    value = _value(text)
    return {"lines": [_value(line) for line in text.splitlines()]} if value is text else value


def _fields(words: tuple[str, ...]) -> dict[str, Any]:
    """NAME:=TEXT is a string even if it is valid JSON."""
    pairs = (word.split("=", 1) for word in words)
    return {name.removesuffix(":"): text if name.endswith(":") else _value(text) for name, text in pairs}


def _values(document: Any, path: str) -> list[Any]:
    """In a list, a part of the path is a position, `*`, or the name of an item."""
    values = [document]
    for part in path.split("."):
        values = [child for value in values for child in _children(value, part)]
    return values


def _children(value: Any, part: str) -> list[Any]:
    if not isinstance(value, list):
        return [None if value is None else value.get(part)]
    if part.isdecimal():
        return value[int(part) : int(part) + 1] or [None]
    return [each for each in value if part == "*" or each["name"] == part] or [None]


def _holds(document: Any, condition: str) -> bool:
    is_equal = "==" in condition
    path, text = condition.split("==" if is_equal else "!=")
    return all((each == _value(text)) == is_equal for each in _values(document, path))
