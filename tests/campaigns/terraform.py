"""Terraform and OpenTofu with the AWS provider, from conda-forge.        Floor: tests. Called by: test_terraform.

Law: they run only in a network namespace that has nothing but loopback. Its one resolver records each name that is
asked for, so a request that would go to Amazon shows there.
"""

import json
import os
import re
import socket
import socketserver
import subprocess
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from mys3d.bench.network import run_tool
from tests.clients.cache import conda
from tests.harness.waiting import eventually

PAGE = Path(__file__).resolve().parents[2] / "docs" / "use" / "terraform.md"
PROGRAMS = {"terraform": "terraform=1.15.5", "tofu": "opentofu=1.11.5"}
PROVIDERS = {"aws": "6.46.0", "random": "3.9.0"}
DOMAIN = "s3.test"  # it and all names below it are 127.0.0.1; no other name exists
COMMAND_SECONDS = 900


def printed(beginning: str) -> str:
    """The one block of the page that begins with this text."""
    (block,) = [each for each in re.findall(r"```hcl\n(.*?)```", PAGE.read_text(), re.S) if each.startswith(beginning)]
    return str(block)


def install(folder: Path) -> dict[str, str]:
    """Return variables under which both programs find their providers without a registry. Raises NotInstallable."""
    for name, version in PROVIDERS.items():
        plugins = conda(f"terraform-provider-{name}={version}").parent / "plugins"
        for registry in ("registry.terraform.io", "registry.opentofu.org"):
            link = folder / "mirror" / registry / "hashicorp" / name / version
            link.mkdir(parents=True)
            for platform in (plugins / "registry.terraform.io" / "hashicorp" / name / version).iterdir():
                (link / platform.name).symlink_to(platform)
    settings = folder / "settings.tfrc"
    settings.write_text(f'provider_installation {{\n  filesystem_mirror {{\n    path = "{folder}/mirror"\n  }}\n}}\n')
    return {
        "PATH": ":".join([*(str(conda(package)) for package in PROGRAMS.values()), os.environ["PATH"]]),
        "HOME": str(folder),
        "TF_CLI_CONFIG_FILE": str(settings),
        "TF_INPUT": "0",
        "CHECKPOINT_DISABLE": "1",
        "AWS_EC2_METADATA_DISABLED": "true",
    }


@dataclass(frozen=True)
class Workspace:
    """A folder with a configuration, and the program that runs it."""

    program: str
    folder: Path
    environment: Mapping[str, str]

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        assert [name for _, name in socket.if_nameindex()] == ["lo"], "only in a namespace without a network"
        command = [self.program, words[0], "-no-color", *words[1:]]
        return subprocess.run(
            command,
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )

    def run(self, *words: str) -> str:
        """Run a command that has to succeed, print its summary, and return its output."""
        done = self.attempt(*words)
        assert done.returncode == 0, f"{self.program} {' '.join(words)}:\n{done.stdout}\n{done.stderr}"
        for line in re.findall(r"^(?:\w+ complete!|No changes\.|Plan:).*", done.stdout, re.M):
            print(f"{self.program}: {line}", flush=True)
        return done.stdout

    def plan(self, *words: str) -> Any:
        """What the next apply would do, in the JSON format of plans."""
        self.run("plan", "-out=planned", *words)
        return json.loads(self.run("show", "-json", "planned"))

    def assert_no_drift(self, *words: str) -> None:
        self.run("plan", "-detailed-exitcode", *words)

    def resources(self) -> dict[str, dict[str, Any]]:
        """The attributes of each managed resource in the local state, by its address."""
        state = json.loads((self.folder / "terraform.tfstate").read_text())
        managed = [each for each in state["resources"] if each["mode"] == "managed"]
        return {f"{each['type']}.{each['name']}": each["instances"][0]["attributes"] for each in managed}


@contextmanager
def recording_resolver(folder: Path) -> Iterator[set[str]]:
    """Be the resolver of this sandbox; yield the names that are asked for. Source: RFC 1035, 4.1."""
    names: set[str] = set()

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            query, sock = self.request
            labels, at = [], 12
            while query[at]:
                labels.append(query[at + 1 : at + 1 + query[at]].decode())
                at += 1 + query[at]
            name, question = ".".join(labels).lower(), query[12 : at + 5]
            names.add(name)
            exists = f".{name}".endswith(f".{DOMAIN}")
            has_address = exists and question[-4:-2] == b"\0\1"
            head = query[:2] + bytes((0x85, 0x80 if exists else 0x83, 0, 1, 0, has_address, 0, 0, 0, 0))
            record = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4" + socket.inet_aton("127.0.0.1") if has_address else b""
            sock.sendto(head + question + record, self.client_address)

    settings = folder / "resolv.conf"
    settings.write_text("nameserver 127.0.0.1\nsearch .\n")
    run_tool("mount", "--bind", str(settings), "/etc/resolv.conf")  # the sandbox has its own mounts
    with socketserver.UDPServer(("127.0.0.1", 53), Handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield names
        finally:
            server.shutdown()
            thread.join()
            # The sandbox can be left only when the kernel has ended the thread too, which is a moment later.
            eventually(lambda: not Path(f"/proc/self/task/{thread.native_id}").exists(), 30, "the resolver ends")
