"""A real restic that backs up a folder of documents which change every day.

restic is a Go program, whose clock libfaketime cannot move. A relay therefore signs its requests again, with the same
key and the time of the site.
"""

import json
import shutil
import subprocess
import threading
import time
from hashlib import sha256
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random
from typing import Final

from tests.operator.s3 import Client
from tests.operator.site import Machine, Site

FILES_COUNT: Final = 40
CHANGED_COUNT: Final = 3
FILE_BYTES: Final = 500_000
KEPT_DAYS, KEPT_WEEKS = 7, 3
COMMAND_SECONDS: Final = 600

Contents = dict[str, str]  # the digest of each file


def contents_of(folder: Path) -> Contents:
    return {path.name: sha256(path.read_bytes()).hexdigest() for path in folder.iterdir()}


class Documents:
    def __init__(self, folder: Path, dice: Random) -> None:
        self.folder = folder
        self.history: dict[str, Contents] = {}  # by the date of their backup
        self._dice = dice
        folder.mkdir()
        self._write(range(FILES_COUNT))

    def change(self, date: str) -> None:
        self._write(self._dice.sample(range(FILES_COUNT), CHANGED_COUNT))
        self.history[date] = contents_of(self.folder)

    def _write(self, numbers: range | list[int]) -> None:
        for number in numbers:
            (self.folder / f"file-{number}").write_bytes(self._dice.randbytes(FILE_BYTES))


class _Relayed(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Restic"

    def relay(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        if self.headers.get("X-Amz-Content-Sha256", "").startswith("STREAMING"):
            body = _without_chunks(body)
        kept = {name: self.headers[name] for name in ("Range", "Content-Type") if name in self.headers}
        response = self.server.client().send(self.command, self.path[1:], body, kept)
        if response.status == 0 or response.status >= 500:  # restic would repeat the request, and hide it
            self.server.failures.append(f"{self.command} {self.path}: {response.status} {response.body[:300]!r}")
        self.send_response_only(response.status or 502)
        headers = {"content-length": str(len(response.body)), **response.headers}
        for name in headers.keys() - {"transfer-encoding", "connection"}:
            self.send_header(name, headers[name])
        self.end_headers()
        self.wfile.write(response.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay  # noqa: N815 - the names that the base class calls


def _without_chunks(body: bytes) -> bytes:
    """The payload of an `aws-chunked` body."""
    chunks, at = [], 0
    while size := int(body[at : (end := body.index(b"\r\n", at))].partition(b";")[0], 16):
        chunks.append(body[end + 2 : end + 2 + size])
        at = end + size + 4
    return b"".join(chunks)


class Restic(ThreadingHTTPServer):
    """restic and its relay, for the repository in one bucket of one machine."""

    def __init__(self, program: Path, site: Site, machine: Machine, bucket: str, keys: tuple[str, str]) -> None:
        super().__init__(("127.0.0.1", 0), _Relayed)
        self.failures: list[str] = []
        self._program, self._site, self._machine, self._bucket, self._keys = program, site, machine, bucket, keys
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def client(self) -> Client:
        return Client(self._machine.node.port, self._site.skipped_seconds, self._keys)

    def run(self, *words: object) -> str:
        settings = {
            "RESTIC_REPOSITORY": f"s3:http://127.0.0.1:{self.server_port}/{self._bucket}/restic",
            "RESTIC_PASSWORD": "a password of the year",
            "AWS_ACCESS_KEY_ID": self._keys[0],
            "AWS_SECRET_ACCESS_KEY": self._keys[1],
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "TMPDIR": str(self._site.top),
            "TZ": "UTC",
        }
        done = subprocess.run(
            [self._program, "--no-cache", *map(str, words)],
            env=settings, cwd=self._site.top, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False,
        )  # fmt: skip
        assert done.returncode == 0, f"restic {words} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
        assert not self.failures, f"requests of restic {words} failed: {self.failures}"
        return done.stdout

    def back_up_and_prune(self, documents: Documents) -> None:
        moment = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(self._site.now()))
        documents.change(moment[:10])
        self.run("backup", "--time", moment, documents.folder.name)
        self.run("forget", "--keep-daily", KEPT_DAYS, "--keep-weekly", KEPT_WEEKS, "--prune")

    def verify(self, documents: Documents, *, restores_all: bool) -> list[str]:
        """Check every byte of the repository, and restore its newest backup or all. Returns their dates, in order."""
        self.run("--no-lock", "check", "--read-data")
        backups = sorted(
            (each["time"][:10], each["id"]) for each in json.loads(self.run("--no-lock", "snapshots", "--json"))
        )
        for date, name in backups if restores_all else backups[-1:]:
            self.run("--no-lock", "restore", name, "--target", target := self._site.top / "restored")
            assert contents_of(target / documents.folder.name) == documents.history[date], f"{date} in {self._bucket}"
            shutil.rmtree(target)
        return [date for date, _ in backups]
