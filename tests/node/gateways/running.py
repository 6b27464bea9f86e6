"""A real node whose object requests all go through gateways."""

import os
import socket
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config

from mys3d.cli.admin_client import ask_any
from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS, STOP_SECONDS, TIED_TO_PIPE, Node
from tests.harness.waiting import eventually
from tests.web.certificates import write_pair

KEYS = ("ROOTKEY", "root-secret-key")


@dataclass
class Running:
    process: subprocess.Popen[bytes]
    data: Path
    port: int
    authority: str | None  # None: plain HTTP

    def client(self, access_key: str, secret_key: str) -> Any:
        return boto3.client(
            "s3",
            "us-east-1",
            endpoint_url=f"{'https' if self.authority else 'http'}://127.0.0.1:{self.port}",
            verify=self.authority,
            aws_access_key_id=access_key,
            aws_secret_access_key=secret_key,
            config=Config(retries={"total_max_attempts": 1}, signature_version="s3v4"),
        )

    @cached_property
    def s3(self) -> Any:
        return self.client(*KEYS)

    def bucket(self) -> str:
        name = os.urandom(8).hex()
        self.s3.create_bucket(Bucket=name)
        return name

    def admin(self, call: str, /, **fields: object) -> Any:
        return ask_any(self.data, "POST", f"/{call}", fields)

    def metric(self, series: str) -> float:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port + 1}/metrics") as answer:
            lines = answer.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(f"{series} "))

    def gateways(self) -> list[int]:
        lists = Path(f"/proc/{self.process.pid}/task").glob("*/children")
        return [int(pid) for each in lists for pid in each.read_text().split()]

    def connect(self) -> socket.socket:
        plain = socket.create_connection(("127.0.0.1", self.port), 30)
        if self.authority is None:
            return plain
        return ssl.create_default_context(cafile=self.authority).wrap_socket(plain, server_hostname="127.0.0.1")

    def head(self, method: str, operation: str, more: str = "", **fields: object) -> bytes:
        """The head of a signed request. `more`: further header lines."""
        target = self.s3.generate_presigned_url(operation, fields, HttpMethod=method).split("/", 3)[3]
        return f"{method} /{target} HTTP/1.1\r\nHost: 127.0.0.1:{self.port}\r\n{more}\r\n".encode()


def rest_of(connection: socket.socket) -> bytes:
    return b"".join(iter(lambda: connection.recv(65536), b""))


@contextmanager
def running(folder: Path, *, has_tls: bool = False, gateways: str = "1", **more: str) -> Iterator[Running]:
    port, log, authority = free_port_run(1), folder / "log", None
    settings = {"ACCESS_KEY": KEYS[0], "SECRET_KEY": KEYS[1], "GATEWAYS": gateways, "METRICS_OPEN": "true"}
    settings |= {"PORT": str(port), "BIND": "127.0.0.1", "ADVERTISE": "127.0.0.1", "DATA": str(folder / "data")}
    settings |= more
    if has_tls:
        authority = str(write_pair(folder / "chain.pem", folder / "key.pem"))
        settings |= {"CERTIFICATE": str(folder / "chain.pem"), "CERTIFICATE_KEY": str(folder / "key.pem")}
    with Node("the node", folder / "data", port, log_file=log) as started:
        started.launch("start", TIED_TO_PIPE, **{f"MYS3D_{name}": value for name, value in settings.items()})
        started.wait_until_logged("serves S3")
        node = Running(started.process, started.data, port, authority)
        if gateways != "auto":
            eventually(lambda: node.metric("mys3d_gateways") == int(gateways), START_SECONDS, "gateways are ready")
        yield node
        started.interrupt(STOP_SECONDS)
    assert "Traceback" not in started.output()
