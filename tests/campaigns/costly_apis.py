"""Costly requests to IAM, STS, MinIO's administration, the admin API and the console.        Floor: tests.

Called by: costly. Law: they are made of the tables of calls and pages, so a new one is among them by itself. No request
that would change the cluster is valid: its cost is that of reading and refusing it.
"""

import gzip
import json
import re
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Final
from urllib.parse import quote, urlencode

import msgspec
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

import mys3d.console.pages
import mys3d.iam.exchange  # fills the table
import mys3d.minio.exchange  # noqa: F401 # fills the table
from mys3d import limits
from mys3d.admin.calls import CALLS, Right
from mys3d.bench.sign import Keys
from mys3d.cli.admin_client import API_PATH
from mys3d.console.frame import visit as frame
from mys3d.iam import actions
from mys3d.minio import calls as minio
from tests.campaigns.siege import Costly

for _name in ("iam.front", "minio.front", "console.pages"):  # they fill the tables
    import_module(f"mys3d.{_name}")

FORM: Final = "application/x-www-form-urlencoded"
_TEXT_BYTES: Final = limits.console_text_bytes_max - 99
_DEPTH: Final = limits.console_json_depth_max
_FOOTER: Final = b"\x29\xfc\xe0\xd4\x03" + bytes(60_000) + b"\x16\x02"  # a schema of 60,000 empty elements
PREVIEWED: Final = {
    "deep.json": b"[" * 900 + b"1," * 30_000 + b"1" + b"]" * 900,
    "wide.json": b"[" * _DEPTH + b"1," * 32_000 + b"1" + b"]" * _DEPTH,
    "cells.csv": (b"<," * 300 + b"\n") * 108,
    "escapes.txt": b"<" * _TEXT_BYTES,
    "packed.txt.gz": gzip.compress(b"<" * 10_000_000),
    "columns.parquet": _FOOTER + len(_FOOTER).to_bytes(4, "little") + b"PAR1",
}
LOCKED: Final = "locked"  # a bucket with as many locked snapshots as it can have
DEEP_KEYS: Final = [f"deep/{number:04}{'/' * 1_000}x" for number in range(1_000)]
SEARCHED_KEYS: Final = [f"{number:04}{chr(1) * 200}/{'/' * 200}{'ab' * 300}" for number in range(5_000)]
_NEARLY_FITTING: Final = f"*{'a?' * (limits.search_wildcards_max - 2)}b*"
_FIELD: Final = re.compile(r'(?:given\[|given\.get\(|listed\()"([\w-]+)"')


@dataclass(frozen=True, slots=True)
class Operator:
    """What opens the admin port. `sign`: the header Authorization of a method, a target and a body, good once."""

    sign: Callable[[str, str, bytes], str] = lambda *_: ""
    cookie: str = ""
    token: str = ""  # of the console's forms


def of_apis(port: int, keys: Keys, bucket: str, operator: Operator) -> Iterator[Costly]:
    yield from _iam(port, keys)
    yield from _minio(port, keys)
    yield from _admin(port + 1, operator)
    yield from _locks(port + 1, operator)
    yield from _console(port + 1, bucket, operator)


def of_diffs(port: int, bucket: str, operator: Operator) -> Iterator[Costly]:
    """Through the console, whose requests can be repeated. With a prefix, a scan does not rebuild the index."""
    for what, fields in (("all", "s0&prefix=0"), ("few of many", "s1&to=s255&prefix=1"), ("many", "s1&to=s9&prefix=0")):
        target = f"/snapshot-diff?name={bucket}&snapshot={fields}"
        request = _request(f"diff of {what}", "GET", port + 1, target, {"cookie": operator.cookie}, b"")
        yield Costly(request.name, "GET", request.data, is_admin=True)


def _request(name: str, method: str, port: int, target: str, headers: Mapping[str, str], body: bytes) -> Costly:
    given = {"host": f"127.0.0.1:{port}", "content-length": str(len(body)), **headers}
    head = "".join(f"{header}: {value}\r\n" for header, value in given.items())
    return Costly(name, method, f"{method} {target} HTTP/1.1\r\n{head}\r\n".encode() + body)


def _signed(name: str, method: str, port: int, target: str, body: bytes, keys: Keys, service: str = "s3") -> Costly:
    headers = {} if service == "s3" else {"content-type": FORM}
    request = AWSRequest(method, f"http://127.0.0.1:{port}{target}", headers, body)
    S3SigV4Auth(Credentials(keys.access_key, keys.secret_key), service, keys.region).add_auth(request)
    return _request(name, method, port, target, dict(request.headers), body)


def _names(record: type[msgspec.Struct]) -> list[str]:
    return list(record.__struct_encode_fields__)


def _json(names: list[str], size: int) -> Iterator[tuple[str, bytes]]:
    """Documents that a reader refuses at their end, by what they are full of."""
    start = b'{"%s":' % (names or ["a"])[0].encode()
    yield "nested lists", start + b"[" * (size - 99)
    yield "small values", start + b"[" + b'"a",' * (size // 4 - 99)


def _iam(port: int, keys: Keys) -> Iterator[Costly]:
    size = limits.query_form_bytes_max - 999
    for row in actions.TABLE.values():
        names = _names(row.record) or ["A"]
        start = f"Action={row.name}&Version={row.service.version}&"
        for what, form in (
            ("escapes", "&".join(f"{name}={'%5B' * (size // 3 // len(names) - 20)}" for name in names)),
            ("members", "&".join(f"{names[-1]}.member.{number}.Key=a" for number in range(1, size // 60))),
        ):
            name = f"{row.service.name} {row.name} of {what}"
            yield _signed(name, "POST", port, "/", (start + form).encode(), keys, row.service.name)


def _minio(port: int, keys: Keys) -> Iterator[Costly]:
    size = limits.query_form_bytes_max
    for row in minio.TABLE.values():
        names, name = _names(row.record), f"minio {row.method} {row.name}"
        target = f"/minio/admin/v3/{row.name}"
        query = "&".join(f"{each}={'%5B' * (4_000 // len(names))}" for each in sorted(names))
        yield _signed(f"{name} of escapes", row.method, port, f"{target}?{query}", b"", keys)
        bodies = [("a key to derive", bytes(size))] if row.body is minio.Body.SEALED else _json(names, size)
        for what, body in () if row.body is minio.Body.NONE else bodies:
            yield _signed(f"{name} of {what}", row.method, port, target, body, keys)


def _admin(port: int, operator: Operator) -> Iterator[Costly]:
    size = limits.admin_body_bytes_max
    for name, call in CALLS.items():
        names, target = _names(call.record), f"{API_PATH}/{name}"
        bodies = list(_json(names, size))
        if call.right is Right.READ:
            texts = [each.encode_name for each in msgspec.structs.fields(call.record) if "str" in repr(each.type)]
            bodies.append(("long texts", json.dumps(dict.fromkeys(texts, "*?" * (size // 20))).encode()))
        for what, body in bodies:
            headers = {"authorization": operator.sign(call.method, target, body)}
            request = _request(f"admin {name} of {what}", call.method, port, target, headers, body)
            yield Costly(request.name, request.method, request.data, is_admin=True, is_repeatable=False)


def of_searches(port: int, bucket: str, operator: Operator) -> Iterator[Costly]:
    """The most expensive searches in a bucket with `SEARCHED_KEYS`. The console makes the calls, and draws too."""
    for what, path, fields in (
        ("a pattern that nearly fits everywhere", "/search", {"text": _NEARLY_FITTING}),
        ("a type that nearly fits everywhere", "/search", {"content_type": _NEARLY_FITTING}),
        ("a text that nearly fits everywhere", "/search", {"text": "ab" * 49 + "b"}),
        ("everything by date", "/search", {"sort": "-date", "tags": "0", "metadata": "m0"}),
        ("everything in all buckets", "/search", {"sort": "-size", "bucket": ""}),
        ("a folder for each key", "/folder-sizes", {}),
    ):
        target = f"{path}?{urlencode({'bucket': bucket} | fields)}"
        request = _request(f"search for {what}", "GET", port + 1, target, {"cookie": operator.cookie}, b"")
        yield Costly(request.name, "GET", request.data, is_admin=True)
    for name, given in (
        ("object-find", {"order": "newest", "with_details": True, "tags": [str(number) for number in range(10)]}),
        ("folder-sizes", {"depth": limits.search_depth_max}),
    ):
        target, body = f"{API_PATH}/{name}", json.dumps(given).encode()
        headers = {"authorization": operator.sign("POST", target, body)}
        request = _request(f"the largest response of {name}", "POST", port + 1, target, headers, body)
        yield Costly(request.name, "POST", request.data, is_admin=True, is_repeatable=False)


def _locks(port: int, operator: Operator) -> Iterator[Costly]:
    """Each reads the rows of all snapshots of its bucket, and changes nothing."""
    for name, fields in (
        ("snapshot-list", {}),
        ("snapshot-create", {"name": "last", "lock_seconds": 60}),
        ("snapshot-lock", {"name": "s0", "seconds": 1}),
        ("snapshot-delete", {"name": "s0"}),
        ("snapshot-release", {}),
        ("snapshot-schedule", {"hourly": 1, "hourly_lock_seconds": 3600 * 200}),
    ):
        target, body = f"{API_PATH}/{name}", json.dumps({"bucket": LOCKED, **fields}).encode()
        headers = {"authorization": operator.sign("POST", target, body)}
        request = _request(f"admin {name} among locks", "POST", port, target, headers, body)
        yield Costly(request.name, "POST", request.data, is_admin=True, is_repeatable=False)
    page = _request(
        "console snapshots among locks", "GET", port, f"/snapshots?name={LOCKED}", {"cookie": operator.cookie}, b""
    )
    yield Costly(page.name, "GET", page.data, is_admin=True)


def _console(port: int, bucket: str, operator: Operator) -> Iterator[Costly]:
    def visit(method: str, path: str, what: str, fields: str) -> Costly:
        cookie = "" if path == "/sign-out" else operator.cookie  # the other requests need the session
        headers = {"cookie": cookie, "origin": f"http://127.0.0.1:{port}", frame.TOKEN: operator.token}
        form = f"bucket={bucket}&{fields}"
        target, body = (f"{path}?{form}", "") if method == "GET" else (path, form)
        request = _request(
            f"console {method} {path} of {what}", method, port, target, headers | {"content-type": FORM}, body.encode()
        )
        return Costly(request.name, method, request.data, is_admin=True)

    for (method, path), page in frame.PAGES.items():
        source = Path(str(import_module(page.run.__module__).__file__)).read_text()
        names = sorted({"key", "prefix", *_FIELD.findall(source)} - {"bucket"})
        size = (limits.query_bytes_max if method == "GET" else limits.console_form_bytes_max) - 999
        yield visit(method, path, "slashes", "&".join(f"{name}={'/' * (size // len(names))}" for name in names))
        yield visit(method, path, "fields", "a=%41&" * min(size // 6, limits.console_fields_max - 2))
    for key in PREVIEWED:
        yield visit("GET", "/preview", key, f"key=previews/{key}")
    yield visit("GET", "/zip", "deep names", "prefix=deep/")
    yield visit("GET", "/zip", "too many long names", "")
    yield visit("GET", "/objects", "long names", "")
    yield visit("GET", "/objects", "a deep folder", f"prefix={quote(DEEP_KEYS[0][:-1])}")
    yield visit("GET", "/search", "names that all fit", "text=%26")
    yield visit("POST", "/delete-selected", "one folder many times", "folder=deep/&" * 1_000)
    before = time.strftime("%Y", time.gmtime(0))
    yield visit("POST", "/delete-selected", "names that stay", f"folder=deep/&before={before}&confirmed=yes")
    yield visit("POST", "/rename-selected", "names that get too long", urlencode({"folder": "deep/", "name": "d" * 99}))
