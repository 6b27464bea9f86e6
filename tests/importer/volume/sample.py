"""A small volume that the real MinIO wrote, with its answers. Running this module writes it again."""

import fnmatch
import hashlib
import json
import shutil
import tarfile
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import msgspec
from awscrt.checksums import XXHash

from mys3d.importer.details import details_of
from mys3d.importer.source import History, Source, SourceVersion
from mys3d.importer.volume.drive import recognise
from mys3d.importer.volume.reader import Volume
from mys3d.node.world import MachineClock
from mys3d.s3.checksums import ALGORITHMS, text_of
from tests.harness.software import unpack
from tests.importer.volume import real

ARCHIVE = Path(__file__).with_name("sample.tar.xz")
TEXT = b"".join(b"line %d of a log that repeats itself\n" % (number % 50) for number in range(300))
FILED = bytes(range(256)) * 80  # too large to be inline in a bucket with versions


def unpack_sample(folder: Path) -> Path:
    """Return the volume. The answers are beside it."""
    with tarfile.open(ARCHIVE) as archive:
        unpack(archive, folder)
    return folder / "data"


@cache
def sample_file(name: str) -> bytes:
    with tarfile.open(ARCHIVE) as archive:
        file = archive.extractfile(name)
        assert file is not None
        return file.read()


@cache
def sample_part(key: str, number: int) -> bytes:
    with tarfile.open(ARCHIVE) as archive:
        (name,) = fnmatch.filter(archive.getnames(), f"data/{key}/*/part.{number}")
    return sample_file(name)


def flip(path: Path, offset: int) -> None:
    data = bytearray(path.read_bytes())
    data[offset] ^= 1
    path.write_bytes(data)


def rewrite(path: Path, change: Callable[[list[Any]], object]) -> None:
    """Change the records of an xl.meta, newest first, and give it a correct checksum."""
    data = path.read_bytes()
    end = 13 + int.from_bytes(data[9:13], "big")
    fields = msgspec.msgpack.decode(bytes((0xDC, 0, 3 + 2 * data[15])) + data[13:end])
    records = [msgspec.msgpack.decode(record) for record in fields[4::2]]
    change(records)
    encode = msgspec.msgpack.encode
    body = bytes((*fields[:2], len(records))) + b"".join([encode(b"") + encode(encode(record)) for record in records])
    head = data[:9] + len(body).to_bytes(4, "big")
    path.write_bytes(head + body + b"\xce" + XXHash.compute_xxhash64(body)[-4:] + data[end + 5 :])


def state_of(folder: Path) -> dict[Path, tuple[int, int, int]]:
    statuses = {path: path.lstat() for path in (folder, *folder.rglob("*"))}
    return {path: (status.st_size, status.st_mtime_ns, status.st_ctime_ns) for path, status in statuses.items()}


def opened(path: Path) -> Volume:
    return Volume(MachineClock(), recognise(path))


async def listed(source: Source, bucket: str, after: str = "") -> dict[str, History]:
    return {history.key: history async for history in source.histories(bucket, after)}


async def body_of(source: Source, bucket: str, version: SourceVersion, *span: int) -> bytes:
    download = await source.open(bucket, version)
    return b"".join([piece async for piece in download.read(*span or (0, version.size))])


async def assert_same(source: Source, answers: Any) -> None:
    """The source has exactly the versions of which MinIO gave these answers."""
    assert await source.bucket_names() == sorted(answers["buckets"])
    for bucket, expected in answers["buckets"].items():
        histories = [history async for history in source.histories(bucket)]
        assert [history.key for history in histories] == sorted(expected, key=str.encode)
        for history in histories:
            assert history == await source.history(bucket, history.key)
            dated = [(version.id, version.modified_at) for version in history.versions]
            assert dated == [(answer["id"], answer["modified_at"]) for answer in expected[history.key]]
            for version, answer in zip(history.versions, expected[history.key], strict=True):
                assert version.is_marker == ("etag" not in answer)
                if not version.is_marker:
                    await _assert_same_version(source, bucket, version, answer)


async def _assert_same_version(source: Source, bucket: str, version: SourceVersion, answer: Any) -> None:
    assert (version.etag, version.size, version.obstacle) == (answer["etag"], answer["size"], ""), version
    download = await source.open(bucket, version)
    assert version.details == download.details == details_of(answer["headers"], list(map(tuple, answer["tags"])))
    assert list(download.parts) == answer["parts"], version
    checksums = {ALGORITHMS[checksum.algorithm].header: text_of(checksum) for checksum in download.checksums}
    names = [algorithm.header for algorithm in ALGORITHMS.values()]
    assert checksums == {name: value for name, value in answer["headers"].items() if name in names}, version
    assert hashlib.sha256(await body_of(source, bucket, version)).hexdigest() == answer["sha256"], version


def unordered(value: Any) -> Any:
    """MinIO keeps the lists of a policy as sets, and writes them in any order."""
    if isinstance(value, dict):
        return {name: unordered(inner) for name, inner in value.items()}
    return sorted(map(unordered, value), key=json.dumps) if isinstance(value, list) else value


async def assert_same_users(source: Source, answers: Any) -> None:
    iam = await source.iam()
    assert iam is not None
    assert iam.unreadable == ""
    own, exported = {name: json.loads(data) for name, data in iam.files.items()}, dict(answers["iam"])
    if exported.pop("stsgroup_mappings.json", None) is not None:  # older releases, whose export omits these fields
        for name, account in own["svcaccts.json"].items():
            del account["expiration"]
            account |= {field: exported["svcaccts.json"][name][field] for field in ("claims", "name", "description")}
    assert unordered(own) == unordered(exported)


def _write_objects(server: real.Minio) -> None:
    s3 = server.s3
    s3.put_object(
        Bucket="plain", Key="a", Body=b"inline", Metadata={"Name": "x"}, Tagging="k=a%20b", Expires=real.LATER
    )
    s3.put_object(Bucket="plain", Key="a-b", Body=b"")
    s3.put_object(Bucket="plain", Key="a0/", Body=b"")
    s3.put_object(Bucket="plain", Key="a0/é +.log", Body=TEXT, ChecksumAlgorithm="CRC32")
    real.put_in_parts(server, "plain", "parts.log", {1: bytes(5 * real.MIB), 3: TEXT}, ChecksumAlgorithm="SHA256")
    s3.create_multipart_upload(Bucket="plain", Key="unfinished")
    s3.put_object(Bucket="versioned", Key="key", Body=b"null")
    real.set_versioning(s3, "Enabled")
    s3.put_object(Bucket="versioned", Key="key", Body=FILED)
    s3.delete_object(Bucket="versioned", Key="key")
    s3.put_object(Bucket="versioned", Key="key", Body=b"newest")
    s3.put_object(Bucket="locked", Key="held", Body=b"held", ObjectLockLegalHoldStatus="ON")


def write_sample() -> None:
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        with real.minio(real.RELEASES[-1], folder / "home", folder / "data", settings=real.COMPRESSING) as server:
            real.make_buckets(server)
            real.make_users(server)
            _write_objects(server)
            (folder / "answers.json").write_text(json.dumps(real.answers(server)))
        system = folder / "data" / ".minio.sys"
        for unused in (system / "tmp", system / "config" / "config.json", *system.glob("buckets/.*")):
            shutil.rmtree(unused)
        with tarfile.open(ARCHIVE, "w:xz", format=tarfile.GNU_FORMAT) as archive:
            for name in ("data", "answers.json"):
                archive.add(folder / name, name)


if __name__ == "__main__":
    write_sample()
