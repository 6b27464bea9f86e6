"""A directory and a bucket keep the files of backups alike."""

import errno
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.backup import places
from mys3d.backup.format import HEAD
from mys3d.backup.places import Bucket, Folder, Place
from mys3d.errors import Unavailable
from mys3d.remote.address import Credentials
from mys3d.remote.environment import resolve
from tests.backup.conftest import Memory
from tests.bench.tiny_store import TinyStore, tiny_store
from tests.unreadable import fail_lookups


@pytest.fixture
def store() -> Iterator[TinyStore]:
    with tiny_store() as running:
        running.spoil = lambda _m, _p, status, body: (
            status,
            b"<Error><Code>NoSuchKey</Code></Error>" if status == 404 else body,
        )
        yield running


@pytest.fixture(params=["folder", "bucket", "memory"])
def place(request: pytest.FixtureRequest, tmp_path: Path, store: TinyStore) -> Place:
    if request.param == "memory":
        return Memory()
    if request.param == "folder":
        return Folder(tmp_path / "new")
    return Bucket(resolve(f"http://{store.endpoint}/b/some/prefix", Credentials("A", "S")))


def test_what_was_put_is_found_by_name_and_prefix(place: Place) -> None:
    assert place.get("a/1") is None and place.names("") == []
    for name in ("a/2", "a/1", "b/3"):
        place.put(name, name.encode())
    place.put("a/1", b"again")
    assert place.get("a/1") == b"again"
    assert (place.names("a/"), place.names("")) == (["a/1", "a/2"], ["a/1", "a/2", "b/3"])
    assert {name: info.size for name, info in place.files("a/").items()} == {"a/1": 5, "a/2": 3}
    for name in ("a/2", "a/2", "c/4"):
        place.remove(name)
    assert place.names("") == ["a/1", "b/3"]


def test_a_range_of_a_file_ends_where_the_file_does(place: Place) -> None:
    place.put("a", b"0123456789")
    assert [place.get_range("a", *each) for each in ((2, 5), (8, 20), (10, 20))] == [b"234", b"89", b""]
    assert place.get_range("b", 0, 1) is None


def test_a_failed_request_to_a_store_is_repeated(store: TinyStore, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "remote_backoff_seconds", 0.001)
    answers = iter([503, 429])
    store.spoil = lambda _m, _p, status, body: (next(answers, status), body)
    place = Bucket(resolve(f"http://{store.endpoint}/b", Credentials("A", "S")))
    place.put("a", b"x")
    assert place.get("a") == b"x"
    store.spoil = lambda *_: (403, b"<Error><Code>AccessDenied</Code></Error>")
    with pytest.raises(Unavailable, match=r"could not write http://.*/b/a: .* 403 AccessDenied"):
        place.put("a", b"x")


def test_a_file_that_the_etag_does_not_confirm_is_read_back_and_sent_again(store: TinyStore) -> None:
    place = Bucket(resolve(f"http://{store.endpoint}/b", Credentials("A", "S")))
    wrong = iter([b"y"])
    store.spoil = lambda method, _p, status, body: (status, next(wrong, body) if method == "GET" else body)
    place.put("a", b"x")
    assert [method for method, *_ in store.heads] == ["PUT", "GET", "PUT", "GET"]
    store.spoil = lambda method, _p, status, body: (status, b"y" if method == "GET" else body)
    with pytest.raises(Unavailable, match="each time returned other bytes"):
        place.put("a", b"x")


def test_a_file_in_a_directory_is_read_back_and_written_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    wrong = iter([b"y"])
    monkeypatch.setattr(places, "write_aside", lambda path, data, _: path.write_bytes(next(wrong, data)))
    Folder(tmp_path).put("a/b/c", b"x")
    assert (tmp_path / "a/b/c").read_bytes() == b"x" and not (tmp_path / "a").stat().st_mode & 0o077
    wrong = iter([b"y"] * limits.backup_write_attempts_max)
    with pytest.raises(Unavailable, match="reads back differently"):
        Folder(tmp_path).put("d", b"x")
    assert not (tmp_path / "d").exists()


def test_a_file_in_a_directory_stays_until_its_replacement_was_read_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place = Folder(tmp_path)
    place.put("a", b"damaged")
    place.put("a", b"intact")
    monkeypatch.setattr(places, "_read_past_bad_blocks", lambda _: b"a loose cable")
    with pytest.raises(Unavailable, match="reads back differently"):
        place.put("a", b"intact")
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"a": b"intact"}


def test_a_bad_sector_costs_only_its_block(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def pread(fd: int, count: int, offset: int) -> bytes:
        if offset <= 5000 < offset + count:
            raise OSError(errno.EIO, "Input/output error")
        return real(fd, count, offset)

    real = os.pread
    (tmp_path / "a").write_bytes(b"x" * 10_000)
    monkeypatch.setattr(os, "pread", pread)
    assert Folder(tmp_path).get("a") == b"x" * 4096 + bytes(4096) + b"x" * 1808


def test_a_file_that_a_working_store_cannot_deliver_is_damaged(
    store: TinyStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "remote_attempts_max", 1)
    place = Bucket(resolve(f"http://{store.endpoint}/b", Credentials("A", "S")))
    store.objects.update({f"/b/{HEAD}": b"marker", "/b/a": b"x"})
    store.spoil = lambda _m, path, status, body: (500 if path.startswith("/b/a") else status, body)
    assert place.get("a") == b""
    store.spoil = lambda *_: (500, b"")
    with pytest.raises(Unavailable, match="could not read"):
        place.get("a")


@pytest.mark.parametrize(("status", "code"), [(503, "SlowDown"), (429, ""), (503, "SlowDownRead")])
def test_a_file_that_is_throttled_is_not_damaged(store: TinyStore, status: int, code: str) -> None:
    place = Bucket(resolve(f"http://{store.endpoint}/b", Credentials("A", "S")), attempts=1)
    store.objects.update({f"/b/{HEAD}": b"marker", "/b/a": b"x"})
    refusal = status, f"<Error><Code>{code}</Code></Error>".encode()
    store.spoil = lambda _m, path, *answer: refusal if path.startswith("/b/a") else answer
    if code == "SlowDownRead":  # what MinIO says of an object with a wrong checksum
        assert place.get("a") == b""
    else:
        with pytest.raises(Unavailable, match=str(status)):
            place.get("a")


def test_a_store_that_comes_back_only_for_a_moment_makes_no_file_damaged(store: TinyStore) -> None:
    place = Bucket(resolve(f"http://{store.endpoint}/b", Credentials("A", "S")), attempts=1)
    store.objects.update({f"/b/{HEAD}": b"marker", "/b/a": b"x"})
    statuses = iter([503, 200])
    store.spoil = lambda _m, _p, _status, body: (next(statuses, 503), body)
    with pytest.raises(Unavailable, match="could not read"):
        place.get("a")


def test_a_listing_with_an_invalid_date_is_an_error_of_the_store(store: TinyStore) -> None:
    store.objects["/b/a"] = b"x"
    store.spoil = lambda _m, _p, status, body: (status, body.replace(b"2026-01-01T00:00:00Z", b"never"))
    with pytest.raises(Unavailable, match="a date in each entry"):
        Bucket(resolve(f"http://{store.endpoint}/b", Credentials("A", "S"))).files("")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files to another account")
@pytest.mark.parametrize(("node_owner_id", "expected"), [(4711, 4711), (4712, 0), (0, 0)])
def test_root_gives_its_files_to_the_account_of_the_node_but_not_through_a_link(
    tmp_path: Path, node_owner_id: int, expected: int
) -> None:
    for name in ("vault", "outside"):
        (tmp_path / name).mkdir()
    os.chown(tmp_path / "vault", 4711, 4711)
    (tmp_path / "vault/locks").symlink_to(tmp_path / "outside")
    folder = Folder(tmp_path / "vault", node_owner_id)
    for name in (HEAD, "packs/ab/c", "packs/ab/c", "locks/a", "locks/b/c"):
        folder.put(name, b"data")
    given = [tmp_path / "vault" / name for name in (HEAD, "packs", "packs/ab", "packs/ab/c")]
    assert {(path.stat().st_uid, path.stat().st_gid) for path in given} == {(expected, expected)}
    assert [path.stat().st_uid for path in (tmp_path / "outside", *(tmp_path / "outside").rglob("*"))] == [0] * 4


def test_a_file_that_cannot_be_looked_up_is_neither_replaced_nor_reported_as_removed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place = Folder(tmp_path)
    place.put("a", b"intact")
    monkeypatch.setattr(Path, "exists", os.path.exists)  # as on Python 3.14
    fail_lookups(monkeypatch, "a")
    for change in (lambda: place.put("a", b"other"), lambda: place.remove("a")):
        with pytest.raises(OSError, match="Input/output error"):
            change()
    assert place.get("a") == b"intact"
