"""Every call of every API, with every kind of restricted credential."""

from dataclasses import fields, replace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access.users import create_key
from mys3d.admin.services import Services as Calls
from mys3d.errors import Reason, Rejected
from mys3d.minio.frames import PBKDF2, seal
from mys3d.model.access import Rights
from mys3d.model.buckets import Bucket
from mys3d.model.declarations import Impact
from mys3d.registry import keys
from mys3d.registry.codec import decoder
from tests.api.calls import ALL, DELETING, HUSH, PROVIDER, TRUST, Node, all_cases, policy
from tests.console.conftest import finisher, make_grid, make_keychain, paper, papers_of, pieces, stranger
from tests.iam.conftest import ROOT
from tests.operations.conftest import SECRET, Client, sign_at_now

__all__ = ["finisher", "make_grid", "make_keychain", "paper", "papers_of", "pieces", "stranger"]

CASES = all_cases()
DENY = {"Effect": "Deny", "Action": ["s3:DeleteObject*", "s3:GetObject"], "Resource": "*"}
DENYING = policy(ALL, DENY)
# The policy of a session without a role has MinIO's meaning, in which "*" does not cover these services.
DENYING_IN_SESSION = policy(ALL, {**ALL, "Action": ["iam:*", "sts:*", "mys3d:*"]}, DENY)
EXCEPTING = policy({"Effect": "Allow", "NotAction": ["s3:DeleteObject*", "s3:GetObject"], "Resource": "*"})
TEMPORARY = ("expiring key", "session of a user", "role of an expiring key", "role of a session")
LIMITED = ("key with a Deny", "key with NotAction", "session policy", "role with a session policy", "boundary")
# What a temporary credential may do although it grants: neither gives anything that outlasts it.
NOT_LASTING = ("AssumeRole", "PutObjectAcl")


async def _add_entities(node: Node, root: Client) -> None:
    shared = {"PolicyArn": f"{ROOT}:policy/shared"}
    steps: list[tuple[str, dict[str, str]]] = [
        ("CreatePolicy", {"PolicyName": "shared", "PolicyDocument": policy(ALL)}),
        ("CreatePolicy", {"PolicyName": "fence", "PolicyDocument": DENYING}),
        *(("CreateUser", {"UserName": name}) for name in ("ann", "bob", "eve")),
        ("CreateUser", {"UserName": "fenced", "PermissionsBoundary": f"{ROOT}:policy/fence"}),
        ("CreateGroup", {"GroupName": "team"}),
        ("CreateRole", {"RoleName": "worker", "AssumeRolePolicyDocument": TRUST}),
        ("AddUserToGroup", {"GroupName": "team", "UserName": "bob"}),
        ("CreateLoginProfile", {"UserName": "bob", "Password": HUSH}),
        ("CreateOpenIDConnectProvider", {"Url": f"https://{PROVIDER.partition('/')[2]}"}),
        *(("AttachUserPolicy", {"UserName": name, **shared}) for name in ("ann", "fenced")),
    ]
    for kind, name in (("User", "bob"), ("Group", "team"), ("Role", "worker")):
        named = {f"{kind}Name": name}
        steps.append((f"Attach{kind}Policy", named | shared))
        steps.append((f"Put{kind}Policy", named | {"PolicyName": "inline", "PolicyDocument": policy(ALL)}))
        if kind != "Group":
            steps.append((f"Put{kind}PermissionsBoundary", named | {"PermissionsBoundary": shared["PolicyArn"]}))
    for action, texts in steps:
        answer = await node.iam(root, action, **texts)
        assert answer.status == 200, answer.body


async def _add_buckets(root: Client) -> None:
    denial = policy({"Effect": "Deny", **DELETING}).replace("shared", "closed").encode()
    block = (
        b"<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>"
    )
    for path, body, headers in (
        ("/shared", b"", {}),
        ("/shared/k", b"text", {}),
        ("/closed", b"", {"x-amz-object-ownership": "BucketOwnerEnforced"}),
        ("/closed?policy", denial, {}),
        ("/closed?publicAccessBlock", block, {}),
    ):
        assert (await root("PUT", path, body, headers)).status < 300


async def _callers(node: Node, root: Client) -> dict[str, Client]:
    """All but the last are administrators."""

    async def key(user: str, name: str, **limits: Any) -> Client:
        wanted = calls.CreateKey(user, access_key=name, secret_key=SECRET, **limits)
        await create_key(root.services.ports, root.services.vault, wanted)
        return replace(root, access_key=name)

    async def session(who: Client, **texts: str) -> Client:
        found = (await node.iam(who, "AssumeRole", **texts)).xml["AssumeRoleResult"]["Credentials"]
        return replace(
            who, access_key=found["AccessKeyId"], secret=found["SecretAccessKey"], token=found["SessionToken"]
        )

    await key("bob", "BOB")
    whole, expiring = await key("ann", "ANN"), await key("ann", "BRIEF", expires_seconds=7200)
    role = {"RoleArn": f"{ROOT}:role/worker", "RoleSessionName": "job"}
    return {
        "unrestricted": whole,
        "key that allows everything": await key("ann", "ALL", policy=policy(ALL)),
        "role": await session(whole, **role),
        "expiring key": expiring,
        "session of a user": await session(whole),
        "role of an expiring key": await session(expiring, **role),
        "role of a session": await session(await session(whole), **role),
        "key with a Deny": await key("ann", "DENY", policy=DENYING),
        "key with NotAction": await key("ann", "NOT", policy=EXCEPTING),
        "session policy": await session(whole, Policy=DENYING_IN_SESSION),
        "role with a session policy": await session(whole, Policy=EXCEPTING, **role),
        "boundary": await key("fenced", "FENCED"),
        "no permissions": await key("eve", "EVE"),
    }


class World:
    def __init__(self, node: Node, callers: dict[str, Client]) -> None:
        self.node, self.callers, self.rows = node, callers, node.rows()
        self.events: list[Any] = []

    async def walk(self, kind: str, cases: Any) -> Any:
        """Each case with its status and the rows that it added or changed, always from the same state."""
        for case in cases:
            status = await case.send(self.node, self.callers[kind])
            after = self.node.rows()
            self.node.put_back(self.rows)
            yield case, status, {key: row for key, row in after.items() if self.rows.get(key) != row}


@pytest.fixture
async def world(stranger: Any, monkeypatch: pytest.MonkeyPatch) -> World:
    """Calls of the admin API are let through to a function that does nothing: some would stop the node."""
    sign_at_now(monkeypatch)
    parts = stranger.parts

    class Idle(Calls):
        async def answer(self, *_: object) -> None:
            return None

    idle = Idle(**{each.name: getattr(parts.calls, each.name) for each in fields(Calls)} | {"restart": lambda: None})
    node, root = Node(replace(parts, calls=idle)), Client(parts.services, None)
    monkeypatch.setattr("mys3d.minio.exchange.seal", lambda *given: seal(*given, PBKDF2))  # Argon2 takes long
    await _add_entities(node, root)
    await _add_buckets(root)
    made = World(node, await _callers(node, root))
    monkeypatch.setattr(parts.services.ports.audit, "note", made.events.append)
    return made


GRANTING = [case for case in CASES if case.declaration.impact is Impact.GRANT]
OTHERS = [case for case in CASES if case.declaration.impact is not Impact.GRANT and "Listen" not in case.name]


def gives_access(key: bytes, row: bytes, before: bytes | None) -> bool:
    """Judged by the row alone, without asking any declaration."""
    if key[:1] != keys.RIGHTS:
        return key[:1] in (keys.CREDENTIALS, keys.PASSWORDS, keys.USERS, keys.TOKENS, keys.TARGETS)
    old, new = Rights(0, 0) if before is None else decoder(Rights).decode(before), decoder(Rights).decode(row)
    return any(
        getattr(old, name) != getattr(new, name) for name in ("policies", "inline", "boundary", "groups", "trust")
    )


@pytest.mark.parametrize("kind", ["unrestricted", "key that allows everything", "role"])
async def test_an_unrestricted_credential_may_make_every_granting_call(world: World, kind: str) -> None:
    """So the requests of the other tests are valid ones. The remote target does not exist."""
    cases = [case for case in GRANTING if case.name != "change-my-password"]  # no caller here signs with its name
    failed = {case.name: status async for case, status, _ in world.walk(kind, cases) if status >= 300}
    expected = {"set-remote-target", *(("add-service-account",) if kind == "role" else ())}
    assert (failed.keys(), 403 in failed.values()) == (expected, False), failed


@pytest.mark.parametrize("kind", [*TEMPORARY, *LIMITED])
async def test_a_restricted_credential_grants_nothing_and_may_do_the_rest(world: World, kind: str) -> None:
    is_user_session = kind in ("session of a user", "session policy")
    allowed = NOT_LASTING if kind in TEMPORARY else ()
    # A session of a user that has no policy does not reach the console: there the cookie is the user's credential.
    cases = [case for case in GRANTING if (kind, case.api) != ("session of a user", "console")]
    async for case, status, written in world.walk(kind, cases):
        if (kind, case.name) == ("session policy", "CreateBucket"):  # with MinIO's meaning the ACL is ignored
            buckets = [decoder(Bucket).decode(row) for key, row in written.items() if key[:1] == keys.BUCKETS]
            assert (status, [each.grants for each in buckets]) == (200, [None])
            continue
        assert status == 200 if case.name in allowed else (status, written) == (403, {}), (case.api, case.name, status)
    refused = set()
    async for case, status, written in world.walk(kind, OTHERS):
        assert not any(gives_access(key, row, world.rows.get(key)) for key, row in written.items()), case.name
        if status == 403 and case.api != "s3" and not (is_user_session and case.api == "iam"):
            refused.add(case.name)
    assert refused <= {"GetSessionToken"}


async def test_a_caller_without_permissions_may_only_ask_about_itself(world: World) -> None:
    answered = set()
    async for case, status, written in world.walk("no permissions", [*GRANTING, *OTHERS]):
        assert written == {}, case.name
        assert status < 500, case.name
        if status != 403 and (case.api != "s3" or status < 400):
            answered.add(case.name)
    own = {"GetCallerIdentity", "GetSessionToken", "accountinfo", "list-service-accounts", "list-access-keys-bulk"}
    assert answered == {*own, "AssumeRoleWithWebIdentity", "object-find", "folder-sizes"}  # searches find nothing


async def test_a_call_that_declares_to_read_writes_nothing(world: World) -> None:
    reading = [case for case in OTHERS if case.declaration.impact is Impact.READ]
    assert [case.name async for case, _, written in world.walk("unrestricted", reading) if written] == []


async def test_every_change_is_audited_once_and_no_secret_is(world: World) -> None:
    changing = [case for case in CASES if case.declaration.impact is not Impact.READ]
    async for case, _, _ in world.walk("unrestricted", changing):
        (event,) = world.events
        assert (event.is_read, event.status > 0) == (False, True), case.name
        assert HUSH not in f"{event.fields} {event.message}", case.name
        world.events.clear()


def test_the_calls_of_the_admin_api_that_grant_are_known() -> None:
    assert {case.name for case in GRANTING if case.api == "console"} == {
        "backup-schedule-set", "backup-schedule-resume", "backup-schedule-run",
        "apply", "backup-rows", "console-link", "handover", "key-change", "key-create", "key-root", "key-rotate",
        "key-secret", "policy-put", "replication-add", "rights", "target-add", "token", "user-create", "user-password",
        "alerts-set", "disk-add", "disk-replace", "disk-remove", "import-begin", "import-confirm", "takeover-accept",
    }  # fmt: skip


@pytest.mark.parametrize("name", ["AttachUserPolicy", "idp/builtin/policy/attach", "rights"])
async def test_every_api_tries_again_after_a_change_at_the_same_time(world: World, monkeypatch: Any, name: str) -> None:
    case = next(each for each in CASES if each.name == name)
    registry, failures = world.node.parts.services.ports.registry, [Rejected(Reason.RIGHTS_CHANGED)]
    real = registry.barrier

    async def racing() -> Any:
        if failures and (barriers.pop() if barriers else True):
            raise failures.pop()
        return await real()

    barriers = [False] if case.api == "minio" or name == "rights" else []  # before the body, or for the sign-in
    monkeypatch.setattr(registry, "barrier", racing)
    assert (await case.send(world.node, world.callers["unrestricted"]), failures) == (200, [])
