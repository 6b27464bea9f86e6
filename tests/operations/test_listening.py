"""The stream that `mc watch` reads."""

import json
from typing import Any

import pytest

from mys3d.operations.dispatch import dispatch
from mys3d.registry.commands import CreateKey, DeleteKey
from tests.operations.conftest import NOW, Body, with_session

EVENTS = "events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A"
PING = b'{"Records":null}\n'


async def listen(client: Any, path: str, more: str = "") -> Any:
    response: Any = await dispatch(client.services, client.signed("GET", f"{path}?{EVENTS}{more}"), Body())
    assert await anext(response.body) == PING
    return response.body


async def rest_of(stream: Any) -> list[str]:
    records = [each async for piece in stream for line in piece.splitlines() for each in json.loads(line)["Records"]]
    return [f"{each['eventName'].split(':')[2]} {each['s3']['object']['key']}" for each in records]


async def test_changes_come_in_order_until_the_bucket_is_deleted(bucket: Any, autojump_clock: Any) -> None:
    stream = await listen(bucket, "/photos", "&prefix=a")
    assert await anext(stream) == PING
    for method in ("PUT", "DELETE"):
        for key in ("a/%20", "b"):
            await bucket(method, f"/photos/{key}")
    await bucket("DELETE", "/photos")
    assert await rest_of(stream) == ["Put a/ ", "Delete a/ "]


async def test_a_user_hears_only_of_its_own_buckets(bucket: Any, ann: Any) -> None:
    assert (await ann("GET", f"/photos?{EVENTS}")).code == "AccessDenied"
    stream = await listen(ann, "/")
    await ann("PUT", "/anns")
    await bucket("PUT", "/photos/secret")
    await ann("PUT", "/anns/mine")
    ann.services.listeners.close()
    assert await rest_of(stream) == ["Put mine"]


async def test_a_stream_ends_with_its_key(client: Any, ann: Any) -> None:
    await ann("PUT", "/anns")
    stream = await listen(ann, "/anns")
    await client.services.ports.registry.propose(DeleteKey("ANN"))
    await client("PUT", "/anns/later")
    assert await rest_of(stream) == []


async def test_a_stream_ends_with_its_session(bucket: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    stream = await listen(with_session(bucket, ends_at=NOW + 1), "/photos")
    monkeypatch.setattr(type(bucket.services.ports.clock), "now", lambda _: NOW + 1)
    await bucket("PUT", "/photos/later")
    assert await rest_of(stream) == []


async def test_a_stream_of_a_session_ends_with_the_secret_that_began_it(client: Any, ann: Any) -> None:
    await ann("PUT", "/anns")
    stream, services = await listen(with_session(ann), "/anns"), client.services
    sealed = services.vault.seal("ANN", "another secret", bytes(12))
    await services.ports.registry.propose(DeleteKey("ANN"))
    await services.ports.registry.propose(CreateKey("ANN", sealed, "a" * 64))
    await client("PUT", "/anns/later")
    assert await rest_of(stream) == []


async def test_a_stream_of_a_session_ends_with_the_cluster_key(bucket: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    stream = await listen(with_session(bucket), "/photos")
    await bucket("PUT", "/photos/later")
    monkeypatch.setattr(bucket.services.vault, "generation", 2)
    assert await rest_of(stream) == []


async def test_a_stream_ends_with_its_right(bucket: Any, ann: Any) -> None:
    allowing = {"Effect": "Allow", "Principal": "*", "Action": "s3:ListenBucketNotification"}
    policy = {"Statement": [{**allowing, "Resource": "arn:aws:s3:::photos"}]}
    await bucket("PUT", "/photos?policy", json.dumps(policy).encode())
    stream = await listen(ann, "/photos")
    await bucket("DELETE", "/photos?policy")
    await bucket("PUT", "/photos/later")
    assert await rest_of(stream) == []


async def test_a_slow_reader_gets_a_stream_without_gaps_that_ends(bucket: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.listener_changes_max", 2)
    monkeypatch.setattr("mys3d.limits.listeners_max", 1)
    stream = await listen(bucket, "/photos")
    assert (await bucket("GET", f"/photos?{EVENTS}")).code == "SlowDown"
    for key in "abc":
        await bucket("PUT", f"/photos/{key}")
    assert await rest_of(stream) == ["Put a", "Put b"]


async def test_an_unknown_event_is_refused_in_the_words_of_minio(bucket: Any) -> None:
    refused = await bucket("GET", "/photos?events=nonsense")
    assert (refused.code, refused.message) == (
        "InvalidArgument",
        "A specified event is not supported for notifications.",
    )
