"""Real message brokers on loopback."""

import os
import signal
import socket
import subprocess
from collections.abc import Callable
from contextlib import ExitStack, aclosing
from pathlib import Path

import pytest
import trio
from msgspec.structs import replace

from mys3d.brokers.publisher import BrokerPublisher
from mys3d.errors import Unavailable
from mys3d.model.events import Message
from mys3d.model.targets import FORMS, Kind, Target
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.registry.test_targets import HOOK

HOST = "127.0.0.1"
MESSAGES = [Message(f"photos/{number % 7}", b'{"n": %d}' % number) for number in range(500)]
TWICE = [each.body for each in MESSAGES] * 2


class Site:
    """A directory with a certificate, free ports, and the programs that run there. The user `ann` has `hush`."""

    def __init__(self, path: Path, ending: ExitStack) -> None:
        self.path, self.ending, self.plain = path, ending, free_port_run()
        self.tls, self.third, self.fourth = self.plain + 1, self.plain + 2, self.plain + 3
        names = f"-subj /CN=broker -addext subjectAltName=IP:{HOST}"
        self.run(f"openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem {names}")

    def write(self, name: str, *lines: str) -> None:
        (self.path / name).write_text("\n".join([*lines, ""]))

    def run(self, command: str, *ports: int, **variables: str) -> Callable[[], None]:
        """Run a program to its end, or until it listens on `ports`. Returns what kills it."""
        words, environment = command.split(), os.environ | variables
        process = subprocess.Popen(words, cwd=self.path, env=environment, start_new_session=True)
        if not ports:
            assert process.wait(120) == 0
            return lambda: None
        running = self.ending.enter_context(ExitStack())
        running.callback(process.wait)
        running.callback(os.killpg, process.pid, signal.SIGKILL)

        def listens() -> bool:
            is_listening = all(map(is_open, ports))
            assert is_listening or process.poll() is None, f"{command} has ended"
            return is_listening

        eventually(listens, 180, f"{command} listens", 0.1)
        return running.close

    def target(self, kind: Kind, options: dict[str, str]) -> Target:
        address = f"{FORMS[kind].schemes[0]}://{HOST}:{self.plain}"
        return replace(HOOK, kind=kind, address=address, options=(("user", "ann"), *options.items()))

    def publish_twice(self, kind: Kind, options: dict[str, str]) -> None:
        """Without and with TLS. A wrong password and an unknown certificate fail."""
        plain = self.target(kind, options)
        secure = replace(plain, address=f"{FORMS[kind].schemes[1]}://{HOST}:{self.tls}")
        trio.run(publish, plain)
        trio.run(publish, replace(secure, authority=(self.path / "cert.pem").read_text()))
        refused(plain, "wrong")
        refused(secure)


def is_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


async def publish(target: Target, secret: str = "hush") -> None:
    async with aclosing(BrokerPublisher()) as publisher:
        await publisher.publish(target, secret, MESSAGES[:-1])
        await publisher.publish(target, secret, MESSAGES[-1:])


def refused(target: Target, secret: str = "hush") -> None:
    """Already the first message fails."""
    with pytest.raises(Unavailable) as failure:
        trio.run(BrokerPublisher().publish, target, secret, MESSAGES[:1])
    print("refused:", failure.value)
