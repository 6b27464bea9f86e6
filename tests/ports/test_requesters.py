"""Events name who caused them. tests/system/test_events.py has gateways, proxies and the command line."""

import json
from base64 import b64encode
from collections.abc import Iterator
from typing import Any, get_args
from zlib import crc32

import pytest

from mys3d import limits
from mys3d.duties.buckets.report_objects import deliver
from mys3d.model.changes import Stream
from mys3d.ports import requesters
from mys3d.registry import commands, members, outbox, queries
from mys3d.registry.commands import PutTarget, decode_proposal
from mys3d.registry.levels import LEVEL
from mys3d.s3.events import message_of
from tests.operations import conftest as stores
from tests.operations.test_posting import made, request_of
from tests.registry.test_targets import HOOK
from tests.s3.test_notification import document, entry

client, ann = stores.client, stores.ann
ALL = "ObjectCreated:* ObjectRemoved:* ObjectTagging:*"
ANYONE = {"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::photos/*"}}


@pytest.fixture
async def store(client: Any) -> Any:
    await client.services.ports.registry.propose(PutTarget(HOOK, 0))
    await client("PUT", "/photos")
    assert (await client("PUT", "/photos?policy", json.dumps(ANYONE).encode())).status == 204
    assert (await client("PUT", "/photos?notification", document(entry(HOOK.name, ALL)))).status == 200
    return client


def events(client: Any) -> Iterator[Any]:
    view = client.services.ports.registry.view()
    (queue,) = outbox.backlogs(view, Stream.EVENTS, 0, 9)
    return iter(outbox.noted(view, Stream.EVENTS, queue.bucket, 0, 99))


async def test_each_operation_names_its_caller_address_and_request(store: Any, ann: Any) -> None:
    keys = b"<Delete><Object><Key>b</Key></Object></Delete>"
    requests: list[Any] = [
        ("PUT", "/photos/a", b"x", {"user-agent": "é" * 999}),
        ("PUT", "/photos/b", b"", {"x-amz-copy-source": "photos/a"}),
        ("DELETE", "/photos/a?tagging"),
        ("DELETE", "/photos/a"),
        ("POST", "/photos?delete", keys, {"x-amz-checksum-crc32": crc_of(keys)}),
    ]
    ids = [(await ann(*each)).headers["x-amz-request-id"] for each in requests]
    callers = [each.requester for each in events(store)]
    assert [(each.principal, each.name, each.address, each.request) for each in callers] == [
        ("a" * 64, "ann", "127.0.0.1", each) for each in ids
    ]
    assert len(callers[0].agent.encode()) == limits.requester_field_bytes_max


def crc_of(body: bytes) -> str:
    return b64encode(crc32(body).to_bytes(4, "big")).decode()


async def test_root_a_form_without_a_signature_and_the_store_itself_have_names(store: Any) -> None:
    async def lines() -> Any:
        yield b"a line"

    services, form = store.services, made({"key": "posted"})
    await store("PUT", "/photos/a")
    assert (await store.send(request_of(form), form)).status == 204
    bucket = queries.bucket(services.ports.registry.view(), "photos")
    await deliver(services.ports, services.budget, services.vault, bucket, "log", lines(), "text/plain")
    root, *others = events(store)
    assert (len(root.requester.principal), root.requester.name) == (64, store.access_key)
    records = [json.loads(message_of(each, "", "").body)["Records"][0] for each in others]
    assert [each["userIdentity"]["principalId"] for each in records] == ["Anonymous", "s3.amazonaws.com"]
    assert requesters.CAUSE.get() is None


async def test_the_log_entry_of_a_bucket_without_events_is_that_of_release_0_2(store: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(members, "SECRET_FENCES", LEVEL + 1)
    await store("PUT", "/plain")
    for path in ("/plain/a", "/photos/a"):
        await store("PUT", path)
    plain, named = (each.payload for each in store.services.ports.registry.cluster.log[-2:])
    assert (plain[0], decode_proposal(plain).requester) == (0x95, None)  # five fields
    assert named[0] == 0x96  # six, as in release 0.12
    assert decode_proposal(named).requester is not None


def test_every_command_that_names_a_key_was_considered() -> None:
    with_keys = {each for each in get_args(commands.Command) if {"key", "keys"} & set(each.__struct_fields__)}
    silent = {each.__name__ for each in with_keys - requesters._BUCKET_OF.keys()}
    silent.remove("RestoreKey")  # the row of its job has the caller
    silent -= {"ImportMarker", "UpdateImported", "DeleteImported", "NoteNotImported"}  # an import causes no events
    assert silent == {
        "GiveUpSaved",
        "AbortUpload",
        "CreateUpload",
        "PutPart",
        "ResealEncryptionKeys",
        "ResendCopies",
        "RewrapVersion",
    }
