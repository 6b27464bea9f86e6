"""Every kind of load against a tiny store."""

import hashlib
import random
import zlib
from collections import Counter
from typing import Any

import pytest

from mys3d.bench import kinds
from mys3d.bench.body import BodyMode
from mys3d.bench.kinds import FILE_SIZES, MIX_SHARES, Mixed, Multipart, Pool, SmallFiles
from mys3d.bench.load import Bounds, Result, run
from mys3d.bench.workload import Load, Phase, Workload

FEW = Load(1000, objects=10)
LOAD = Load(2500, part_bytes=1000)


def one_slice(workload: Workload, concurrency: int = 3, requests_max: int = 250) -> list[tuple[Phase, Result]]:
    return [(phase, run(phase.connections, Bounds(30, requests_max))) for phase in workload.phases(concurrency)]


@pytest.mark.parametrize("mode", BodyMode)
def test_uploads_differ_and_go_round_a_few_keys(store, mode: BodyMode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kinds, "PUT_KEYS_COUNT", 20)
    workload = kinds.Put(store.target(), Load(1000, mode))
    workload.prepare()
    ((phase, result),) = one_slice(workload)
    assert (phase.name, result.errors_count, len(result.latencies["put"])) == ("put", 0, 250)
    assert (len(store.objects), len(set(store.bodies))) == (20, 250)
    head = store.heads[-1][2]
    if mode is BodyMode.SIGNED:
        digests = {head["x-amz-content-sha256"] for method, _, head in store.heads if method == "PUT"}
        assert digests == {hashlib.sha256(body).hexdigest() for body in store.bodies}
    if mode is BodyMode.CHUNKED:
        body = store.bodies[-1].split(b"\r\n")[1]
        assert (head["x-amz-trailer"], len(body)) == ("x-amz-checksum-crc32", 1000)
        assert zlib.crc32(body)
    assert {head["x-amz-content-sha256"] for _, _, head in store.heads[-2:]} != (
        {"UNSIGNED-PAYLOAD"} if mode is not BodyMode.UNSIGNED else set()
    )


def test_downloads_find_what_was_prepared_and_one_percent_is_compared(store) -> None:
    workload = kinds.Get(store.target(), FEW)
    workload.prepare()
    ((_, result),) = one_slice(workload)
    assert (result.errors_count, result.checked_count, result.body_bytes) == (0, 3, 250_000)


def test_a_prepared_object_with_other_bytes_is_found(store) -> None:
    workload = kinds.Get(store.target(), FEW)
    workload.prepare()
    store.spoil = lambda method, _, status, body: (status, body[:-1] + b"!" if method == "GET" else body)
    ((_, result),) = one_slice(workload, 1, 1)
    assert result.errors == {"wrong body": 1}


def test_heads_have_no_body(store) -> None:
    workload = kinds.Head(store.target(), FEW)
    workload.prepare()
    ((_, result),) = one_slice(workload)
    assert (result.errors_count, len(result.latencies["head"]), result.body_bytes) == (0, 250, 0)


@pytest.mark.slow
def test_a_delete_meets_an_object_each_time_and_the_next_slice_has_as_many_as_it_takes(store) -> None:
    workload = kinds.Delete(store.target(), FEW)
    workload.prepare()
    ((_, result),) = one_slice(workload, requests_max=1000)
    assert (result.errors_count, len(result.latencies["delete"]), store.objects) == (0, 10, {})
    ((_, result),) = one_slice(workload, requests_max=100_000)
    assert result.errors_count == 0
    assert len(result.latencies["delete"]) >= 200


def test_a_listing_is_a_full_page(store) -> None:
    workload = kinds.Listing(store.target(), FEW)
    workload.prepare()
    ((_, result),) = one_slice(workload, requests_max=5)
    assert (result.errors_count, result.checked_count) == (0, 1)
    assert "list-type=2&max-keys=1000" in store.heads[-1][1]
    store.objects.popitem()
    ((_, result),) = one_slice(workload, requests_max=1)
    assert result.errors == {"wrong body": 1}


def uploads(store, requests_max: int, seconds: float = 30) -> Result:
    workload = Multipart(store.target(), LOAD)
    workload.prepare()
    (phase,) = workload.phases(2)
    assert phase.counted == "multipart"
    return run(phase.connections, Bounds(seconds, requests_max))


def test_an_upload_is_counted_whole(store) -> None:
    result = uploads(store, 20)
    counts = {kind: len(found) for kind, found in result.latencies.items()}
    count = counts["multipart"]
    assert counts == {"create": count, "part": 3 * count, "complete": count, "multipart": count}
    assert (count in (4, 5), result.errors_count, result.body_bytes) == (True, 0, 2500 * count)
    assert {len(body) for body in store.objects.values()} == {2500}
    assert min(result.latencies["multipart"]) > min(result.latencies["complete"])


def test_an_upload_that_was_begun_is_completed(store) -> None:
    seconds = 0.001
    while not (result := uploads(store, 10**6, seconds)).latencies.get("create"):
        seconds *= 2  # the machine was busy: nothing began in time
    assert len(result.latencies["multipart"]) == len(result.latencies["create"]) >= 1
    assert store.uploads == {}


def test_a_failed_step_ends_the_upload_and_the_next_begins(store) -> None:
    failures = iter([503] * 3)
    store.spoil = lambda method, path, status, body: (
        (next(failures, status), body) if "uploads=" in path or "partNumber=2" in path else (status, body)
    )
    result = uploads(store, 40)
    assert result.errors == {"status 503": 3}
    assert result.latencies["multipart"]


def test_an_error_in_the_document_of_a_completion_is_an_error(store) -> None:
    store.spoil = lambda method, path, status, body: (
        (200, b"<Error><Code>InternalError</Code></Error>")
        if "uploadId" in path and method == "POST"
        else (status, body)
    )
    assert uploads(store, 5).errors["wrong body"] >= 1


def test_an_upload_without_an_id_is_an_error(store) -> None:
    store.spoil = lambda method, path, status, body: (status, b"<ok/>" if "uploads=" in path else body)
    result = uploads(store, 4)
    assert result.errors == {"wrong body": 4}


def test_the_mix_has_its_proportions_and_no_errors(store) -> None:
    workload = Mixed(store.target(), Load(500, objects=300))
    workload.prepare()
    (phase,) = workload.phases(4)
    result = run(phase.connections, Bounds(60, 1000))
    counts = {kind: len(found) for kind, found in result.latencies.items()}
    assert (result.errors_count, counts) == (0, {kind: 10 * share for kind, share in MIX_SHARES.items()})
    assert result.checked_count == 4
    assert len(store.objects) == 300 + 150 - 100


def test_a_pool_that_is_nearly_empty_is_filled_instead(store) -> None:
    workload = Mixed(store.target(), Load(500, objects=8))
    workload.prepare()
    (phase,) = workload.phases(2)
    result = run(phase.connections, Bounds(60, 100))
    assert (result.errors_count, len(result.latencies["put"])) == (0, MIX_SHARES["put"] + MIX_SHARES["delete"])


def test_a_failed_upload_is_never_downloaded(store) -> None:
    workload = Mixed(store.target(), Load(500, objects=300))
    workload.prepare()
    store.spoil = lambda method, path, status, body: (503, b"") if method == "PUT" else (status, body)
    store.objects.update({})
    (phase,) = workload.phases(1)
    result = run(phase.connections, Bounds(60, 200))
    assert set(result.errors) == {"status 503"}


def test_what_is_read_is_not_deleted() -> None:
    pool, chance = Pool(range(50), 1), random.Random(2)
    lent: Counter[int] = Counter()
    for _ in range(20_000):
        if lent and chance.random() < 0.5:
            number = chance.choice(sorted(lent))
            pool.give_back(number)
            lent -= Counter([number])
        elif chance.random() < 0.3 and len(pool) > 5:
            taken = pool.take()
            assert taken is None or taken not in lent
            if taken is not None:
                pool.add(pool.new())
        else:
            lent[pool.lend()] += 1


def test_nothing_is_taken_while_everything_is_read() -> None:
    pool = Pool(range(1), 1)
    pool.lend()
    assert pool.take() is None


def test_a_tree_is_written_walked_read_and_removed(store) -> None:
    workload = SmallFiles(store.target(), Load(0, objects=90))
    workload.prepare()
    counts = {}
    for phase in workload.phases(3):
        assert not phase.is_timed  # half a tree cannot be read
        result = run(phase.connections, Bounds(30))
        assert result.errors_count == 0
        counts[phase.name] = (sum(map(len, result.latencies.values())), result.checked_count)
        if phase.name == "small_files.write":
            assert {len(body) for body in store.objects.values()} == set(FILE_SIZES)
    assert counts == {
        "small_files.write": (90, 0),
        "small_files.walk": (5, 5),
        "small_files.read": (90, 1),
        "small_files.remove": (90, 0),
    }
    assert store.objects == {}


def files_in_lives(store, count: int, **load: Any) -> list[int]:
    workload, found = SmallFiles(store.target(), Load(0, **load)), []
    for _ in range(count):
        for phase in workload.phases(4):
            result = run(phase.connections, Bounds(30))
            if phase.name == "small_files.write":
                found.append(len(result.latencies["put"]))
    return found


def test_a_tree_has_as_many_files_as_half_a_slice_takes(store) -> None:
    first, second = files_in_lives(store, 2, objects=5000, slice_seconds=0.002)
    assert (first, second) == (100, 40)
    first, second = files_in_lives(store, 2, objects=120, slice_seconds=600.0)
    assert (first, second) == (100, 120)


def test_no_two_lives_have_bodies_in_common(store) -> None:
    workload = SmallFiles(store.target(), Load(0, objects=16))
    for _ in range(2):
        for phase in workload.phases(1):
            assert run(phase.connections, Bounds(30)).errors_count == 0
    assert len(set(store.bodies)) == 32


def test_a_file_that_is_missing_or_wrong_is_found(store) -> None:
    workload = SmallFiles(store.target(), Load(0, objects=40))
    store.spoil = lambda method, path, status, body: (status, body[:-1] + b"!" if method == "GET" else body)
    found = {}
    for phase in workload.phases(1):
        if phase.name == "small_files.walk":
            del store.objects[min(store.objects)]
        found[phase.name] = run(phase.connections, Bounds(30)).errors
    assert found["small_files.walk"] == {"wrong body": 1}
    assert found["small_files.read"] == {"status 404": 1}
    assert found["small_files.remove"] == {"status 404": 1}
