"""A real MinIO of any release on a directory that stays, random histories in it, and what it answers about them."""

import base64
import hashlib
import io
import json
import os
import random
import subprocess
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import unquote_plus
from xml.etree import ElementTree

from botocore.exceptions import BotoCoreError, ClientError

from tests.clients.cache import conda
from tests.clients.mc import VERSION as MC_VERSION
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.outside.stores import Store

RELEASES = ("2023.08.23.10.07.06", "2024.02.06.21.36.22", "2024.12.18.13.15.44", "2025.01.20.14.49.07")
MIB = 1 << 20
COMPRESSING = {
    "MINIO_COMPRESSION_ENABLE": "on",
    "MINIO_COMPRESSION_EXTENSIONS": ".log",
    "MINIO_COMPRESSION_MIME_TYPES": "x/y",
}
WITH_KMS = {"MINIO_KMS_SECRET_KEY": "key:" + base64.b64encode(bytes(32)).decode()}
LATER = datetime(2099, 1, 2, 3, 4, 5, tzinfo=UTC)
KEYS = ("a", "a-b", "a.log", "a0/", "a0/b", "a0/b.log", "a0!", "d/e/f", "d/e/", "sp ace+%20&?", "é/日本😀", "x/part.1")
POLICY = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::plain/*"]}],
}


@dataclass(frozen=True)
class Minio:
    store: Store
    home: Path
    s3: Any
    pid: int
    # By ETag. MinIO does not answer for each part if their numbers have gaps.
    part_lengths: dict[str, list[int]] = field(default_factory=dict)

    def mc(self, *words: str) -> str:
        """The server has the alias `m`."""
        host = self.store.url.replace("//", f"//{self.store.access_key}:{self.store.secret_key}@")
        settings = {"MC_CONFIG_DIR": str(self.home), "MC_HOST_m": host, "MC_UPDATE": "off", "HOME": str(self.home)}
        program = conda(f"minio-client={MC_VERSION}") / "mc"
        done = subprocess.run([program, *words], env=settings, cwd=self.home, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@contextmanager
def minio(
    release: str, home: Path, *drives: Path, settings: Mapping[str, str] = {}, authority: str | None = None
) -> Iterator[Minio]:
    """`authority`: the file for the certificate in `home`/.minio/certs, if there is one."""
    home.mkdir(exist_ok=True)
    (home / "config.json").write_text('{"version": "10", "aliases": {}}')  # else mc adds public servers
    port = free_port_run(2)
    url = f"{'https' if authority else 'http'}://127.0.0.1:{port}"
    store = Store("minio", release, url, "old-root", "old-root-secret", "us-east-1", authority)
    environment = {
        "MINIO_ROOT_USER": store.access_key,
        "MINIO_ROOT_PASSWORD": store.secret_key,
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
        "MINIO_CI_CD": "1",  # several drives may be on the root disk
        "HOME": str(home),
        "PATH": os.defpath,
        **settings,
    }
    words = [conda(f"minio-server={release}") / "minio", "server", "--address", f"127.0.0.1:{port}", *drives]
    with (
        (home / "minio.log").open("ab") as log,
        subprocess.Popen(words, env=environment, stdout=log, stderr=log) as run,
    ):
        s3 = store.s3()
        for operation in ("PutObjectRetention", "PutObjectLegalHold"):
            s3.meta.events.register(f"before-sign.s3.{operation}", _add_md5)
        try:
            eventually(lambda: _answers(s3), 60, "MinIO answers")
            yield Minio(store, home, s3, run.pid)
        finally:
            s3.close()
            run.terminate()


def _add_md5(request: Any, **_: object) -> None:
    """Older releases accept no other checksum for these operations."""
    request.headers["Content-MD5"] = base64.b64encode(hashlib.md5(request.body).digest()).decode()


def _answers(s3: Any) -> bool:
    with suppress(BotoCoreError, ClientError):
        return "Buckets" in s3.list_buckets()
    return False


def make_buckets(server: Minio) -> None:
    """`plain` with settings, `versioned` and `locked`."""
    s3 = server.s3
    s3.create_bucket(Bucket="plain")
    s3.create_bucket(Bucket="versioned")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_bucket_policy(
        Bucket="plain", Policy=json.dumps({**POLICY, "Statement": [{**POLICY["Statement"][0], "Principal": "*"}]})
    )
    s3.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": [{"Key": "team", "Value": "a"}]})
    server.mc("ilm", "rule", "add", "m/plain", "--prefix", "old/", "--expire-days", "30")
    server.mc("quota", "set", "m/plain", "--size", "10GiB")
    server.mc("retention", "set", "--default", "governance", "1d", "m/locked")


def make_users(server: Minio) -> None:
    (server.home / "policy.json").write_text(json.dumps(POLICY))
    for line in (
        "policy create m reader policy.json",
        "user add m alice alice-secret",
        "user add m bob bob-secret",
        "user disable m bob",
        "group add m team alice bob",
        "policy attach m reader readwrite --user alice",
        "policy attach m reader --group team",
        "user svcacct add m alice --access-key limited --secret-key limited-secret --policy policy.json --name app",
        "user svcacct add m old-root --access-key of-root --secret-key of-root-secret --description backups",
        "user svcacct disable m of-root",
    ):
        server.mc("admin", *line.split())


def set_versioning(s3: Any, status: str) -> None:
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": status})


def wait_for_tier(server: Minio, bucket: str) -> None:
    def have_moved() -> bool:
        return all(each["StorageClass"] != "STANDARD" for each in server.s3.list_objects_v2(Bucket=bucket)["Contents"])

    eventually(have_moved, 120, "all objects are in their tier")


def put_in_parts(server: Minio, bucket: str, key: str, parts: Mapping[int, bytes], **options: Any) -> None:
    s3, where = server.s3, {"Bucket": bucket, "Key": key}
    where["UploadId"] = s3.create_multipart_upload(**where, **options)["UploadId"]
    listed = []
    for number, body in parts.items():
        checksum = _checksum(options.get("ChecksumAlgorithm"), body)
        etag = s3.upload_part(**where, PartNumber=number, Body=body, **checksum)["ETag"]
        listed.append({"PartNumber": number, "ETag": etag, **checksum})
    etag = s3.complete_multipart_upload(**where, MultipartUpload={"Parts": listed})["ETag"]
    server.part_lengths[etag] = list(map(len, parts.values()))


def _checksum(algorithm: str | None, body: bytes) -> dict[str, str]:
    if algorithm is None:
        return {}
    return {f"Checksum{algorithm}": base64.b64encode(hashlib.new(algorithm, body).digest()).decode()}


def write_history(server: Minio, chance: random.Random, steps_count: int) -> None:
    # The older releases do not report the checksum of an object in parts, or the tags of a version copied to itself.
    s3, is_older = server.s3, server.store.version in RELEASES[:2]
    for _ in range(steps_count):
        bucket, key = chance.choice(("plain", "versioned", "versioned", "locked")), chance.choice(KEYS)
        step = chance.choices(("put", "parts", "delete", "remove", "tag", "copy", "switch"), (20, 2, 4, 2, 3, 2, 2))[0]
        versions = s3.list_object_versions(Bucket=bucket, Prefix=key).get("Versions", [])
        version = chance.choice([listed["VersionId"] for listed in versions if listed["Key"] == key] or [None])
        if bucket == "locked" and key.endswith("/"):
            continue  # MinIO keeps only one version of such a key, and could not replace it
        if step == "switch":
            set_versioning(s3, chance.choice(("Enabled", "Enabled", "Suspended")))
        elif step == "delete":
            s3.delete_object(Bucket=bucket, Key=key)
        elif step == "remove" and version and bucket != "locked":
            s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
        elif step == "tag" and version and bucket == "locked":
            where = {"Bucket": bucket, "Key": key, "VersionId": version}
            retention = {"Mode": "COMPLIANCE", "RetainUntilDate": LATER.replace(year=2100)}
            s3.put_object_retention(**where, Retention=retention, BypassGovernanceRetention=True)
            s3.put_object_legal_hold(**where, LegalHold={"Status": chance.choice(("ON", "OFF"))})
        elif step == "tag" and version:
            tags = {"TagSet": [{"Key": "a b", "Value": f"x {chance.randrange(9)}"}, {"Key": "c", "Value": "d"}]}
            s3.put_object_tagging(Bucket=bucket, Key=key, VersionId=version, Tagging=tags)
        elif step == "copy" and version and not key.endswith("/") and (bucket == "plain" or not is_older):
            source = {"Bucket": bucket, "Key": key, "VersionId": version}
            s3.copy_object(Bucket=bucket, Key=key, CopySource=source, MetadataDirective="REPLACE", Metadata={"c": "1"})
        elif step == "parts" and not key.endswith("/"):
            sizes = [5 * MIB + chance.randrange(3) for _ in range(chance.randrange(3))] + [chance.randrange(1, MIB)]
            parts = {number: _body(chance, size) for number, size in enumerate(sizes, 1)}
            put_in_parts(
                server, bucket, key, parts, **chance.choice(({}, {} if is_older else {"ChecksumAlgorithm": "SHA256"}))
            )
        else:
            size = chance.choice((0, 1, 33, 5000, 16 << 10, 128 << 10, MIB, 2 * MIB + 1, chance.randrange(300_000)))
            body = b"" if key.endswith("/") else _body(chance, size)
            s3.put_object(Bucket=bucket, Key=key, Body=body, **_options(chance, bucket))


def _body(chance: random.Random, size: int) -> bytes:
    """Noise, runs and repeated lines, for all elements of S2."""
    words = [chance.randbytes(chance.randrange(1, 300)) for _ in range(20)] + [bytes(70_000), b"ab" * 400]
    body = bytearray()
    while len(body) < size:
        body += chance.choice(words) * chance.choice((1, 1, 1, 3)) + chance.randbytes(chance.choice((0, 1, 2, 90)))
    return bytes(body[:size])


def _options(chance: random.Random, bucket: str) -> dict[str, Any]:
    choices: list[dict[str, Any]] = [
        {"ContentType": "text/html; charset=utf-8", "ContentLanguage": "fr", "CacheControl": "max-age=1"},
        {"ContentEncoding": "gzip", "ContentDisposition": 'attachment; filename="a b"'},
        {"Expires": LATER},
        {"Metadata": {"Mixed-Case": "A  b", "under_score": "1"}},
        {"Tagging": "k=v&with%20space=a%20b"},
        {"StorageClass": "REDUCED_REDUNDANCY"},
        {"ChecksumAlgorithm": chance.choice(("CRC32", "CRC32C", "SHA1", "SHA256"))},
    ]
    if bucket == "locked":
        choices.append({"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": LATER})
        choices.append({"ObjectLockLegalHoldStatus": chance.choice(("ON", "OFF"))})
    return {name: value for choice in choices if chance.random() < 0.3 for name, value in choice.items()}


def answers(server: Minio) -> dict[str, Any]:
    """As JSON: for each bucket and key its versions, oldest first, and the files of the export of its users."""
    server.mc("admin", "cluster", "iam", "export", "m", "--output", "iam.zip")
    with zipfile.ZipFile(io.BytesIO((server.home / "iam.zip").read_bytes())) as archive:
        iam = {Path(name).name: json.loads(archive.read(name)) for name in archive.namelist()}
    buckets = {bucket["Name"]: _histories(server, bucket["Name"]) for bucket in server.s3.list_buckets()["Buckets"]}
    return {"buckets": buckets, "iam": iam}


def _histories(server: Minio, bucket: str) -> dict[str, list[dict[str, Any]]]:
    """From the XML, because boto3 separates delete markers from versions and so loses their order."""
    bodies = []
    with closing(server.store.s3()) as s3:
        s3.meta.events.register("before-parse.s3", lambda response_dict, **_: bodies.append(response_dict["body"]))
        s3.list_object_versions(Bucket=bucket)
    root = ElementTree.fromstring(bodies[-1])
    assert root.findtext("{*}IsTruncated") == "false"
    histories: dict[str, list[dict[str, Any]]] = {}
    for element in root.iterfind("*[{*}VersionId]"):
        listed = {child.tag.partition("}")[2]: child.text or "" for child in element}
        listed["Key"] = unquote_plus(listed["Key"]) if root.findtext("{*}EncodingType") else listed["Key"]
        modified_at = round(datetime.fromisoformat(listed["LastModified"]).timestamp() * 1000)
        version = {"id": listed["VersionId"], "modified_at": modified_at}
        version |= _version(server, bucket, listed) if element.tag.endswith("}Version") else {}
        histories.setdefault(listed["Key"], []).insert(0, version)
    return histories


def _version(server: Minio, bucket: str, listed: Mapping[str, Any]) -> dict[str, Any]:
    s3, where = server.s3, {"Bucket": bucket, "Key": listed["Key"], "VersionId": listed["VersionId"]}
    answer = s3.get_object(**where, ChecksumMode="ENABLED")
    headers = answer["ResponseMetadata"]["HTTPHeaders"]
    return {
        "etag": listed["ETag"].strip('"'),
        "size": int(listed["Size"]),
        "headers": {name: value for name, value in headers.items() if name not in _OF_THE_ANSWER},
        "tags": [[tag["Key"], tag["Value"]] for tag in s3.get_object_tagging(**where)["TagSet"]],
        "parts": server.part_lengths.get(listed["ETag"], []),
        "sha256": hashlib.sha256(answer["Body"].read()).hexdigest(),
    }


_OF_THE_ANSWER = (
    *("accept-ranges", "date", "server", "strict-transport-security", "vary", "x-amz-id-2", "x-amz-request-id"),
    *("x-content-type-options", "x-ratelimit-limit", "x-ratelimit-remaining", "x-xss-protection"),
)
