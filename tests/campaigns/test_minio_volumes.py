"""The reader of MinIO's volumes, against what real releases write and answer: `make minio-volumes`."""

import os
import random
import subprocess
import sys
import tempfile
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trio

from mys3d.importer.live.store import open_store
from mys3d.importer.source import Source, Unreadable, Unusable
from mys3d.importer.volume.drive import recognise
from mys3d.node.world import MachineClock
from mys3d.remote.address import Address, Credentials
from mys3d.web.client import HttpClient
from tests.importer.volume import real
from tests.importer.volume.sample import (
    assert_same,
    assert_same_users,
    body_of,
    flip,
    listed,
    opened,
    state_of,
    unpack_sample,
)
from tests.operations.conftest import open_store as open_in_memory

pytestmark = pytest.mark.campaign

NEWEST = real.RELEASES[-1]


@pytest.mark.parametrize("release", real.RELEASES)
def test_a_volume_has_what_its_minio_answered(release: str, tmp_path: Path, seed: int, scale: float) -> None:
    data = tmp_path / "data"
    with real.minio(release, tmp_path / "home", data, settings=real.COMPRESSING) as server:
        real.make_buckets(server)
        real.make_users(server)
        real.write_history(server, random.Random(seed), int(300 * scale))
        answers = real.answers(server)
        trio.run(_assert_same_as_live, server, data)
        assert "still running" in trio.run(opened(data).notes)[0]
    before = state_of(data)
    trio.run(assert_same, opened(data), answers)
    trio.run(assert_same_users, opened(data), answers)
    trio.run(_assert_ranges, data, random.Random(seed))
    assert state_of(data) == before
    histories = [versions for keys in answers["buckets"].values() for versions in keys.values()]
    print(f"{release}: {sum(map(len, histories))} versions")


async def _assert_same_as_live(server: real.Minio, data: Path) -> None:
    """Either way of importing gives the same result."""
    async with trio.open_nursery() as nursery, aclosing(HttpClient()) as http:
        ports = replace((await open_in_memory(nursery)).services.ports, http=http, clock=MachineClock())
        store, volume = server.store, opened(data)
        live = await open_store(ports, Address(store.url), Credentials(store.access_key, store.secret_key))
        assert (volume.identity, await volume.bucket_names()) == (live.identity, await live.bucket_names())
        for bucket in await live.bucket_names():
            assert (await volume.bucket(bucket)).documents.keys() == (await live.bucket(bucket)).documents.keys()
            has_checksums = store.version != real.RELEASES[0]  # whose answers to HEAD lack them
            pairs = zip(*[await _downloads(source, bucket, has_checksums) for source in (volume, live)], strict=True)
            different = [f"{own} != {other}" for own, other in pairs if own != other]
            assert not different, "\n".join(different)
        nursery.cancel_scope.cancel()


async def _downloads(source: Source, bucket: str, has_checksums: bool) -> list[Any]:
    rows: list[Any] = []
    for history in (await listed(source, bucket)).values():
        for version in history.versions:
            rows.append(msgspec.structs.replace(version, details=None))
            if not version.is_marker:
                download = await source.open(bucket, version)
                rows.append((download.details, has_checksums and download.checksums, tuple(download.parts)))
    return rows


async def _assert_ranges(data: Path, chance: random.Random) -> None:
    source = opened(data)
    versions = [version for history in (await listed(source, "locked")).values() for version in history.versions]
    for version in sorted(versions, key=lambda version: version.size)[-4:]:
        whole = await body_of(source, "locked", version)
        start, stop = sorted(chance.randint(0, version.size) for _ in "ab")
        assert await body_of(source, "locked", version, start, stop) == whole[start:stop]


def test_a_volume_that_was_upgraded_is_read(tmp_path: Path, seed: int, scale: float) -> None:
    chance, part_lengths = random.Random(seed), {}
    for release in (real.RELEASES[0], NEWEST):
        with real.minio(release, tmp_path / "home", tmp_path / "data") as server:
            server.part_lengths.update(part_lengths)
            if release != NEWEST:
                real.make_buckets(server)
                real.make_users(server)
            real.write_history(server, chance, int(80 * scale))
            part_lengths, answers = server.part_lengths, real.answers(server)
    trio.run(assert_same, opened(tmp_path / "data"), answers)
    trio.run(assert_same_users, opened(tmp_path / "data"), answers)


def test_one_of_several_drives_is_refused(tmp_path: Path) -> None:
    drives = [tmp_path / "drives" / name for name in "1234"]
    with real.minio(NEWEST, tmp_path / "home", *drives):
        pass
    for path, words in ((drives[0], "one of 4 drives"), (tmp_path / "drives", "4 directories")):
        with pytest.raises(Unusable, match=f"{words}.*mys3d import http://"):
            recognise(path)


@pytest.mark.parametrize("release", [real.RELEASES[0], NEWEST])
def test_what_minio_encrypted_is_refused_and_the_rest_is_read(release: str, tmp_path: Path) -> None:
    with real.minio(release, tmp_path / "home", tmp_path / "data", settings=real.WITH_KMS) as server:
        server.s3.create_bucket(Bucket="mixed")
        server.mc("admin", "user", "add", "m", "alice", "alice-secret")
        server.s3.put_object(Bucket="mixed", Key="plain", Body=b"plain")
        server.s3.put_object(Bucket="mixed", Key="s3", Body=b"plain", ServerSideEncryption="AES256")
        real.put_in_parts(server, "mixed", "kms", {1: b"plain"}, ServerSideEncryption="aws:kms", SSEKMSKeyId="key")
    source = opened(tmp_path / "data")
    kms, plain, s3 = (history.versions[0] for history in trio.run(listed, source, "mixed").values())
    assert trio.run(body_of, source, "mixed", plain) == b"plain"
    for version in (kms, s3):
        assert version.size == 5
        assert version.obstacle.startswith("MinIO encrypted it. To copy it, start MinIO")
    assert "MinIO encrypted its users" in trio.run(source.iam).unreadable


def test_versions_in_a_tier_are_refused_and_their_remains_are_not_listed(tmp_path: Path) -> None:
    with real.minio(NEWEST, tmp_path / "home", tmp_path / "data") as server:
        server.s3.create_bucket(Bucket="hot")
        with real.minio(NEWEST, tmp_path / "cold-home", tmp_path / "cold") as cold:
            cold.s3.create_bucket(Bucket="cold")
            keys = ("--access-key", cold.store.access_key, "--secret-key", cold.store.secret_key)
            server.mc(
                "ilm", "tier", "add", "minio", "m", "COLD", "--endpoint", cold.store.url, "--bucket", "cold", *keys
            )
            server.mc("ilm", "rule", "add", "m/hot", "--transition-days", "0", "--transition-tier", "COLD")
            for key in ("deleted", "moved"):
                server.s3.put_object(Bucket="hot", Key=key, Body=b"data")
            real.wait_for_tier(server, "hot")
        server.s3.delete_object(Bucket="hot", Key="deleted")
    assert b"free-version" in (tmp_path / "data/hot/deleted/xl.meta").read_bytes()
    (history,) = trio.run(listed, opened(tmp_path / "data"), "hot").values()
    assert history.key == "moved"
    assert "remote tier" in history.versions[0].obstacle


async def _everything(data: Path) -> dict[str, Any]:
    """What the volume has, by bucket, key and version. None: it was reported as unreadable."""
    source = opened(data)
    iam = await source.iam()
    state: dict[str, Any] = {"iam": None if iam.unreadable else iam.files}
    for bucket in await source.bucket_names():
        setup = await source.bucket(bucket)
        state[bucket] = None if setup.unreadable else setup
        for key, history in (await listed(source, bucket)).items():
            try:
                bodies = [await body_of(source, bucket, each) for each in history.versions if not each.is_marker]
                state[f"{bucket}/{key}"] = None if history.obstacle else (history, bodies)
            except Unreadable:
                state[f"{bucket}/{key}"] = None
    return state


def test_a_flipped_bit_or_a_cut_never_changes_or_hides_anything(tmp_path: Path, seed: int, scale: float) -> None:
    data, chance = unpack_sample(tmp_path), random.Random(seed)
    intact, noticed_count, rounds_count = trio.run(_everything, data), 0, 0
    assert None not in intact.values()
    for path in sorted(data.rglob("xl.meta")) + sorted(data.rglob("part.*")):
        original = path.read_bytes()
        for number in range(int(40 * scale)):
            offset = chance.randrange(len(original))
            if number % 4:
                flip(path, offset)
            else:
                path.write_bytes(original[:offset])
            damaged = trio.run(_everything, data)
            path.write_bytes(original)
            changed = [name for name in intact if damaged[name] != intact[name]]
            assert [damaged[name] for name in changed] in ([], [None]), (path, offset, changed)
            assert changed or path.name == "xl.meta", (path, offset)
            noticed_count, rounds_count = noticed_count + len(changed), rounds_count + 1
    print(f"{noticed_count} of {rounds_count} damages were reported, and the others changed nothing")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount")
def test_a_read_only_mount_is_read(tmp_path: Path) -> None:
    data = unpack_sample(tmp_path)
    program = (
        "import json, pathlib, sys, trio; from tests.importer.volume import sample;"
        "source, answers = sample.opened(pathlib.Path(sys.argv[1])), json.loads(sample.sample_file('answers.json'));"
        "trio.run(sample.assert_same, source, answers); trio.run(sample.assert_same_users, source, answers)"
    )
    script = 'mount --bind -o ro "$0" "$0" && ! test -w "$0" && exec "$1" -c "$2" "$0"'
    subprocess.run(["unshare", "--mount", "sh", "-c", script, data, sys.executable, program], check=True)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")
def test_what_the_node_may_not_read_is_not_absent() -> None:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        data = unpack_sample(Path(folder))
        trio.run(_everything, data)  # imports what it needs, as root
        for name in ("plain/a0", "plain/a/xl.meta", "locked", ".minio.sys/config"):
            (data / name).chmod(0o700)
        os.seteuid(65534)
        try:
            source = opened(data)
            histories = trio.run(listed, source, "plain")
            reasons = [histories["a"].obstacle, histories["a0"].obstacle, trio.run(source.iam).unreadable]
            reasons.append(trio.run(source.history, "plain", "a0/é +.log").obstacle)
            with pytest.raises(Unreadable, match="Permission denied"):
                trio.run(source.bucket, "locked")
        finally:
            os.seteuid(0)
    assert all("The node runs as user 65534" in reason for reason in reasons), reasons
