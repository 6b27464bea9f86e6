"""Batch uploads, forced deletions and listings with metadata, at a real MinIO and at `mys3d server`, with the real
clients. Run by `make minio-habits`. Each `either` is a difference that docs/access/mc.md or its reference states.
"""

import gzip
import json
import subprocess
import tarfile
from pathlib import Path

import pytest

from mys3d.objects.decompressing import zstd
from mys3d.s3.extensions import AUTO_EXTRACT, without_effect
from tests.archives import EXTRACT, archive, described, entry
from tests.clients.cache import go_built, python_with
from tests.harness.software import clean_environment
from tests.outside import test_minio_habits
from tests.outside.test_minio_habits import ROOT, Server

pytestmark = pytest.mark.campaign

server = test_minio_habits.server
SCRIPTS = Path(__file__).parents[1] / "clients" / "scripts"
FORCE = {"x-minio-force-delete": "true"}
OPTION = "x-amz-meta-minio-snowball-"


def keys(server: Server, bucket: str) -> list[str]:
    """Without the object `k`, which each new bucket has."""
    listed = server.client().list_object_versions(Bucket=bucket)
    return sorted({each["Key"] for each in listed.get("Versions", []) + listed.get("DeleteMarkers", [])} - {"k"})


def run(server: Server, bucket: str, compression: str, *program: Path) -> str:
    words = [*map(str, program), server.url.removeprefix("http://"), *ROOT, bucket, compression]
    done = subprocess.run(words, env=clean_environment(), capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("compression", ["false", "true"])
def test_minio_py_uploads_a_batch_and_lists_metadata(server: Server, compression: str) -> None:
    bucket = server.bucket()
    listed = run(server, bucket, compression, python_with("minio==7.2.20"), SCRIPTS / "batch_with_minio.py")
    assert json.loads(listed) == keys(server, bucket) and len(keys(server, bucket)) == 4


@pytest.mark.parametrize("compression", ["false", "true"])
def test_minio_go_uploads_a_batch_with_headers(server: Server, compression: str) -> None:
    bucket = server.bucket()
    modules = ("github.com/minio/minio-go/v7@v7.4.1", "github.com/minio/minio-go/v7/pkg/credentials@v7.4.1")
    run(server, bucket, compression, go_built([SCRIPTS / "batch_with_minio.go"], *modules))
    assert keys(server, bucket) == [f"p/{number:02}" for number in range(40)]
    for number in range(40):
        found = server.client().get_object(Bucket=bucket, Key=f"p/{number:02}")
        assert found["Body"].read() == b"line %d\n" % number * (number * number * 20)
        metadata = {name.lower(): text for name, text in found["Metadata"].items()}
        assert (found["ContentType"], metadata) == ("text/x-lines", {"number": str(number)})


@pytest.mark.parametrize("compress", [bytes, gzip.compress, zstd.compress], ids=["plain", "gzip", "zstd"])
def test_mc_uploads_an_archive_with_options(server: Server, compress) -> None:
    bucket = server.bucket()
    folders = entry("./", kind=tarfile.DIRTYPE) + entry("./d/", kind=tarfile.DIRTYPE)
    (server.folder / "batch.tar").write_bytes(compress(folders + entry("./d//a", b"1") + entry("/b", b"2")))
    for option in ("Prefix=in", "Ignore-Dirs=true"):
        attributes = f"Snowball-Auto-Extract=true;Minio-Snowball-{option}"
        server.mc(f"cp --disable-multipart --attr '{attributes}' batch.tar s/{bucket}/folder/")
    assert keys(server, bucket) == ["b", "d/a", "in/b", "in/d/", "in/d/a"]


def test_what_differs_in_a_batch_upload(server: Server) -> None:
    def upload(data: bytes, **headers: str) -> tuple[int, list[str], str]:
        bucket = server.bucket()
        return server.send("PUT", f"/{bucket}/t", data, **EXTRACT, **headers).status, keys(server, bucket), bucket

    link = entry("a") + entry("link", kind=tarfile.SYMTYPE)
    assert upload(link)[:2] == server.either(minio=(200, ["a"]), mys3d=(501, []))
    wrong = entry("a") + described("b", x_amz_tagging="a=1") + entry("../c")
    assert upload(wrong, **{f"{OPTION}ignore-errors": "true"})[:2] == (server.either(minio=200, mys3d=400), ["a", "b"])
    found = server.client().head_object(Bucket=upload(entry("a"), x_amz_meta_all="1")[2], Key="a")
    assert found["Metadata"] == server.either(minio={}, mys3d={"all": "1"})


def test_an_archive_stays_whole_as_replication_sends_it_and_in_parts(server: Server) -> None:
    bucket, data, s3 = server.bucket(), archive({"inside": b"x"}), server.client()
    assert server.send("PUT", f"/{bucket}/t", data, **{AUTO_EXTRACT: without_effect("true")}).status == 200
    place = {"Bucket": bucket, "Key": "u"}
    place["UploadId"] = s3.create_multipart_upload(**place, Metadata={"snowball-auto-extract": "true"})["UploadId"]
    etag = s3.upload_part(**place, PartNumber=1, Body=data)["ETag"]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert keys(server, bucket) == ["t", "u"]


@pytest.mark.parametrize("is_versioned", [False, True])
@pytest.mark.parametrize("path", ["q", "q/"])
def test_mc_purges_a_folder(server: Server, path: str, is_versioned: bool) -> None:
    bucket = server.bucket()
    if is_versioned:
        server.mc(f"version enable s/{bucket}")
    for key in ("q.txt", "q/", "q/a", "q/a", "q/d/", "q/d/b", "qq/a"):
        server.client().put_object(Bucket=bucket, Key=key)
    server.client().delete_object(Bucket=bucket, Key="q/a")
    server.mc(f"rm --force --purge s/{bucket}/{path}")
    assert keys(server, bucket) == sorted({"q.txt", "q/", "qq/a"} - {path})


def test_a_folder_with_its_slash_covers_the_object_without_only_at_minio(server: Server) -> None:
    bucket = server.bucket()
    assert server.send("DELETE", f"/{bucket}/k/", **FORCE).status == 204
    assert server.send("HEAD", f"/{bucket}/k").status == server.either(minio=404, mys3d=200)
    assert server.send("DELETE", f"/{bucket}/k", **FORCE).status == 204
    assert server.send("HEAD", f"/{bucket}/k").status == 404


def test_a_bucket_is_deleted_by_force_unless_it_has_object_lock(server: Server) -> None:
    bucket = server.bucket()
    assert server.send("DELETE", f"/{bucket}", **FORCE).status == 204
    server.mc(f"mb --with-lock s/{bucket}")
    server.client().put_object(Bucket=bucket, Key="k")  # here an empty bucket needs no force, and is deleted
    assert [server.send("DELETE", f"/{bucket}{key}", **FORCE).status for key in ("", "/k")] == [405, 400]


def test_a_policy_from_minio_needs_no_listing_but_holds_for_each_key(server: Server) -> None:
    bucket = server.bucket()
    for key in ("q/a", "r/a", "r/kept"):
        server.client().put_object(Bucket=bucket, Key=key)
    allowed = [f"arn:aws:s3:::{bucket}/{key}" for key in ("q*", "r", "r/a")]
    user = server.user(
        server.policy(
            f"p-{bucket}", Action=["s3:DeleteObject", "s3:DeleteBucket"], Resource=[f"arn:aws:s3:::{bucket}", *allowed]
        )
    )
    statuses = [server.send("DELETE", f"/{bucket}{key}", keys=user, **FORCE).status for key in ("", "/q", "/r")]
    assert statuses == [403, 204, server.either(minio=204, mys3d=403)]
    assert keys(server, bucket) == server.either(minio=[], mys3d=["r/a", "r/kept"])


def test_mc_finds_by_metadata_and_tags_what_the_caller_may_read(server: Server) -> None:
    bucket = server.bucket()
    for key in ("open/a", "closed/a"):
        server.client().put_object(Bucket=bucket, Key=key, Metadata={"keep-it": "yes"}, Tagging="t=a%20b%2Bc")
    actions = ["s3:ListBucket", "s3:GetBucketLocation", "s3:GetObject", "s3:GetObjectTagging"]
    places = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/open/*"]
    user = server.user(server.policy(f"p-{bucket}", Action=actions, Resource=places))
    for search in ("--metadata keep-it=yes", "--tags 't=a b[+]c'", "--metadata keep-it=yes --versions"):
        for caller, expected in ((ROOT, ["closed/a", "open/a"]), (user, ["open/a"])):
            lines = server.mc(f"--json find s/{bucket} {search}", caller).splitlines()
            assert [json.loads(line)["key"].partition(f"{bucket}/")[2] for line in lines] == expected
