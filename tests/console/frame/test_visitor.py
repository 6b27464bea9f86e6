"""What someone does through the console."""

from typing import Any

import pytest

from mys3d.admin.access.rights import change_rights
from mys3d.admin.access.users import change_key, create_key, create_user
from mys3d.admin.calls import (
    ChangeKey,
    ChangeRights,
    CreateKey,
    CreateUser,
    History,
    KeyState,
    ListUsers,
    NewConsoleLink,
    NewToken,
    SearchAudit,
    Settings,
    Status,
)
from mys3d.console.frame import entry
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Visitor, right_to
from mys3d.errors import OutcomeUnknown, Rejected, S3Error
from tests.operations.test_audit_events import Heard


@pytest.fixture
async def visitor_of(stranger: Any) -> Any:
    async def visitor(access_key: str = "", secret: str = "") -> Visitor:
        parts = stranger.parts
        ticket = await entry.begin_by_key(parts, access_key, secret) if access_key else await entry.begin_as_root(parts)
        assert ticket is not None
        found = entry.visitor_of(parts, ticket, "192.0.2.7", "http")
        assert found is not None
        return found

    return visitor


@pytest.fixture
async def ann(stranger: Any, visitor_of: Any) -> Visitor:
    """A user with an account of its own."""
    services = stranger.parts.services
    await create_user(services.ports, CreateUser("ann"))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    return await visitor_of(made.access_key, made.secret_key)  # type: ignore[no-any-return]


async def test_it_uses_s3_as_its_visitor(visitor_of: Any, ann: Visitor) -> None:
    root = await visitor_of()
    assert (root.name, ann.name) == ("root", "ann")
    await root.s3("PUT", "pictures")
    await root.s3("PUT", "pictures", "a b/ü+%2F?.txt", headers={"content-type": "text/plain"}, body=b"hello")
    found = (await root.s3("GET", "pictures", query={"list-type": "2", "prefix": "a b/"})).tree
    assert [each["Key"] for each in found["Contents"]] == ["a b/ü+%2F?.txt"]
    with pytest.raises(Refusal) as refused:
        await ann.s3("GET", "pictures")
    assert (refused.value.status, refused.value.code) == (403, "AccessDenied")
    assert len(refused.value.request) == 16
    assert [each["Name"] for each in (await ann.s3("GET")).tree["Buckets"] or []] == []


async def test_a_head_that_finds_nothing_is_refused_too(visitor_of: Any) -> None:
    with pytest.raises(Refusal, match="NoSuchKey"):
        await (await visitor_of()).s3("HEAD", "nothing", "here")


async def test_only_root_makes_admin_calls_unless_a_policy_allows_it(visitor_of: Any, ann: Visitor) -> None:
    assert (await visitor_of()).lacks(Status) == ""
    assert ann.lacks(Status) == "mys3d:Status"
    with pytest.raises(S3Error, match="You need the permission mys3d:NewToken"):
        await ann.ask(NewToken())


async def test_it_names_the_permission_that_a_call_needs() -> None:
    assert right_to(NewToken) == "mys3d:NewToken"
    assert right_to(Settings) == "mys3d:Settings"


async def test_it_knows_what_its_visitor_may_do_in_a_bucket(visitor_of: Any, ann: Visitor) -> None:
    await (await visitor_of()).s3("PUT", "pictures")
    await ann.s3("PUT", "anns-own")
    assert ann.lacks("s3:PutObject", "anns-own") == ""
    assert ann.lacks("s3:PutObject", "pictures") == "s3:PutObject"


@pytest.mark.parametrize("text", ["voilà", "a  b\tc", "Å  b", " a "])
async def test_metadata_in_any_language_is_signed_as_it_is_sent(visitor_of: Any, text: str) -> None:
    root = await visitor_of()
    await root.s3("PUT", "pictures")
    headers = {"x-amz-meta-title": text.encode().decode("latin-1")}
    assert (await root.s3("PUT", "pictures", "a", headers=headers)).status == 200


@pytest.mark.parametrize("text", ["a\r\nset-cookie: b", "a\0", "\u20ac"])
async def test_no_header_is_sent_that_no_client_could_send(visitor_of: Any, text: str) -> None:
    root = await visitor_of()
    with pytest.raises(S3Error, match="Expected one line of text for x-amz-meta-title"):
        await root.s3("PUT", "pictures", "a", headers={"x-amz-meta-title": text})


@pytest.fixture
def heard(stranger: Any, monkeypatch: pytest.MonkeyPatch) -> Heard:
    """What the audit log is told."""
    found = Heard()
    monkeypatch.setattr(stranger.parts.services.ports.audit, "note", found.note)
    return found


async def test_the_audit_log_has_what_changes_something_or_is_refused(
    visitor_of: Any, ann: Visitor, heard: Heard, monkeypatch: pytest.MonkeyPatch
) -> None:
    root = await visitor_of()
    await root.ask(ListUsers())
    await root.ask(NewConsoleLink())
    with pytest.raises(Refusal) as refused:
        await ann.ask(ListUsers())

    async def half(*_: object) -> None:
        raise OutcomeUnknown(b"1")

    monkeypatch.setattr("mys3d.admin.services.Services.answer", half)
    with pytest.raises(OutcomeUnknown):
        await root.ask(CreateUser("bob"))
    assert [(each.operation, each.status, each.caller.actor) for each in heard] == [
        ("console-link", 200, root.principal.actor),
        ("user-list", 403, ann.principal.actor),
        ("user-create", 503, root.principal.actor),
    ]
    assert refused.value.request == [*heard][1].request


async def test_a_key_that_expires_makes_no_access_that_lasts(stranger: Any, visitor_of: Any, ann: Visitor) -> None:
    services = stranger.parts.services
    await change_rights(services.ports, ChangeRights("ann", attach=("administrator",)))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann", expires_seconds=3600))
    brief = await visitor_of(made.access_key, made.secret_key)
    for record in (CreateKey("ann"), NewConsoleLink(), ChangeKey(made.access_key, expires_seconds=0)):
        with pytest.raises(S3Error, match="An access key that expires"):
            await brief.ask(record)
    assert await brief.ask(ListUsers())
    assert await ann.ask(NewConsoleLink())


async def test_a_call_is_refused_once_its_session_has_ended(stranger: Any, visitor_of: Any, ann: Visitor) -> None:
    services = stranger.parts.services
    await change_rights(services.ports, ChangeRights("ann", attach=("administrator",)))
    await change_key(services.ports, ChangeKey(ann.session.key, KeyState.DISABLED))
    with pytest.raises(S3Error, match="ExpiredToken"):
        await ann.ask(ListUsers())


@pytest.mark.parametrize(
    ("record", "words"),
    [
        (History(seconds=10**12), "seconds: expected"),
        (SearchAudit(limit=-1), "limit: expected"),
        (CreateUser("x" * 10_000), "name: expected"),
    ],
)
async def test_a_page_cannot_ask_for_more_than_a_call_allows(visitor_of: Any, record: Any, words: str) -> None:
    with pytest.raises(Rejected, match=words):
        await (await visitor_of()).ask(record)
