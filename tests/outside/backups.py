"""What the campaigns of backups share: a cluster with known objects, destinations, and commands as users type them."""

import http.client
import json
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random
from typing import Any, Final
from unittest.mock import patch

from botocore.exceptions import ClientError
from click.testing import CliRunner, Result

from mys3d.cli.root import root
from tests.harness.clients import AskedNode
from tests.harness.software import TODAY, Software
from tests.outside.stores import Store

ACCESS_KEY, SECRET_KEY = "ROOTKEY", "root-secret-key"
KEYS: Final = {"MYS3D_ACCESS_KEY": ACCESS_KEY, "MYS3D_SECRET_KEY": SECRET_KEY}
BUCKET: Final = "things"

Objects = dict[tuple[str, str], bytes]  # by key and version id


def mys3d(*words: object, code: int = 0, **variables: str) -> Result:
    """Run a command in this process, where a test can make packs small, and check its exit code."""
    umask = os.umask(0o022)
    try:
        with patch.dict(os.environ, KEYS | variables):
            result = CliRunner().invoke(root, list(map(str, words)), prog_name="mys3d", catch_exceptions=False)
    finally:
        os.umask(umask)
    assert result.exit_code == code, result.output
    return result


@contextmanager
def serving(data: Path, software: Software = TODAY, token: str | None = None, **settings: str) -> Iterator[AskedNode]:
    node = AskedNode(data.name, data)
    try:
        node.start(software=software, token=token, **KEYS, **settings)
        node.wait_until_ready()
        yield node
    finally:
        node.kill()


def client_of(node: AskedNode) -> Any:
    return node.client(ACCESS_KEY, SECRET_KEY)


def fill(node: AskedNode, count: int = 24, seed: int = 1) -> Objects:
    """Random bodies of 100 B to 40 KB in a new versioned bucket; some keys have two versions."""
    client, draw, objects = client_of(node), Random(seed), Objects()
    client.create_bucket(Bucket=BUCKET)
    client.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    for number in range(count):
        key, body = f"k{number % (count - 4)}", draw.randbytes(draw.randrange(100, 40_000))
        objects[key, client.put_object(Bucket=BUCKET, Key=key, Body=body)["VersionId"]] = body
    return objects


def readable(node: AskedNode, objects: Objects) -> Objects:
    """Those of the objects that the node returns, as it returns them."""
    client, bodies = client_of(node), Objects()
    for key, version in objects:
        try:
            bodies[key, version] = client.get_object(Bucket=BUCKET, Key=key, VersionId=version)["Body"].read()
        except ClientError as error:
            assert error.response["Error"]["Code"] in ("InvalidObjectState", "NoSuchVersion"), error
    return bodies


@dataclass
class Destination:
    """A directory, or a bucket of a store. Its files are read and damaged without the code that is tested."""

    url: str
    store: Store | None = None
    variables: dict[str, str] = field(default_factory=dict)

    @classmethod
    def in_store(cls, store: Store, bucket: str, **options: Any) -> "Destination":
        store.s3().create_bucket(Bucket=bucket, **options)
        keys = {"BACKUP_KEYS": f"{store.access_key}:{store.secret_key}", "BACKUP_REGION": store.region}
        return cls(f"{store.url}/{bucket}", store, keys)

    @property
    def bucket(self) -> str:
        return self.url.rpartition("/")[2]

    def run(self, command: str, *words: object, code: int = 0) -> Any:
        """The JSON of `backup`, `backup verify` or `restore`."""
        return json.loads(mys3d(*command.split(), self.url, *words, "--json", code=code, **self.variables).stdout)

    def restore(self, data: Path, *words: object) -> Any:
        return self.run("restore", "--data", data, "--name", data.name, "--bind", "127.0.0.1", "--yes", *words)

    def files(self) -> dict[str, bytes]:
        if self.store is None:
            paths = (path for path in Path(self.url).rglob("*") if path.is_file())
            return {str(path.relative_to(self.url)): path.read_bytes() for path in paths}
        client = self.store.s3()
        keys = [each["Key"] for each in client.list_objects_v2(Bucket=self.bucket).get("Contents", ())]
        return {key: client.get_object(Bucket=self.bucket, Key=key)["Body"].read() for key in keys}

    def write(self, file: str, data: bytes | None) -> None:
        """None deletes it."""
        if self.store is None and data is None:
            Path(self.url, file).unlink()
        elif self.store is None:
            Path(self.url, file).write_bytes(data or b"")
        elif data is None:
            self.store.s3().delete_object(Bucket=self.bucket, Key=file)
        else:
            self.store.s3().put_object(Bucket=self.bucket, Key=file, Body=data)


def flipped(data: bytes, at: int) -> bytes:
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


@contextmanager
def flipping_proxy(store: Store, flips: Callable[[str, str], bool]) -> Iterator[str]:
    """Forward to a store; flip a bit of an upload or a download when `flips(method, path)` says so. Yields its URL."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            if body and flips(self.command, self.path):
                body = flipped(body, len(body) // 2)
            connection = http.client.HTTPConnection(store.url.removeprefix("http://"), timeout=60)
            try:
                connection.request(self.command, self.path, body, dict(self.headers.items()))
                answer = connection.getresponse()
                data = answer.read()
            finally:
                connection.close()
            if (self.command, answer.status) == ("GET", 200) and flips("GET", self.path):
                data = flipped(data, len(data) // 2)
            self.send_response_only(answer.status)
            for name, value in answer.getheaders():
                if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        do_GET = do_PUT = do_DELETE = forward  # noqa: N815 # the names that http.server calls

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
