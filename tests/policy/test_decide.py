"""Who may do what."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from mys3d.messages import Message
from mys3d.messages.wire import to_plain
from mys3d.model.acl import (
    ALL_USERS,
    AUTHENTICATED_USERS,
    Acl,
    Grant,
    Ownership,
    Permission,
    PublicAccessBlock,
    private_to,
)
from mys3d.model.buckets import Bucket, BucketConfiguration
from mys3d.model.names import AccessKey, BucketId, BucketName, Instant, UserId
from mys3d.policy import decide as deciding
from mys3d.policy.decide import (
    ANONYMOUS,
    CLUSTER,
    Context,
    Effect,
    Finding,
    Principal,
    Resource,
    decide,
    is_owner_or_root,
)
from mys3d.policy.facts import Identity
from mys3d.policy.origins import Origin
from mys3d.policy.ready_made import parsed, text_of
from mys3d.policy.reasons import explain

ROOT = Principal(AccessKey("AK"), UserId("AK"), is_root=True)
ANN = Principal(AccessKey("UK"), UserId("ann"), is_root=False)
BOB = Principal(AccessKey("BK"), UserId("bob"), is_root=False)
READ, WRITE, READ_ACP, WRITE_ACP, FULL = (Permission(name) for name in Permission)


def bucket_of(owner: str, *grants: Grant, **changes: object) -> Bucket:
    made = Bucket(1, BucketId(2), BucketName("photos"), UserId(owner), Instant(0), BucketConfiguration())
    return msgspec.structs.replace(made, grants=grants or None, **changes)


def allowed(principal: Principal, action: str, bucket: Bucket | None, acl: Acl | None = None) -> bool:
    return decide(principal, action, Resource(bucket, acl=acl), Context()).is_allowed


@pytest.mark.parametrize("action", ["s3:GetObject", "s3:DeleteBucket", "s3:ListAllMyBuckets"])
def test_root_may_do_anything(action: str) -> None:
    for bucket in (None, bucket_of("AK"), bucket_of("ann")):
        assert allowed(ROOT, action, bucket)


def test_a_refusal_to_read_snapshots_does_not_say_that_the_bucket_is_missing() -> None:
    snapshots = Resource(arn="arn:mys3d:admin:::bucket/photos")
    reasons = repr(to_plain(explain(decide(ANN, "mys3d:ReadSnapshot", snapshots, Context()), {})))
    assert "no grant can allow" in reasons and "no bucket policy can allow" in reasons and "existing" not in reasons


def test_a_user_may_do_anything_with_its_own_buckets_and_nothing_with_others() -> None:
    assert allowed(ANN, "s3:GetObject", bucket_of("ann"))
    assert allowed(ANN, "s3:GetObject", bucket_of("ann"), Acl(UserId("bob"), private_to(UserId("bob"))))
    assert allowed(ANN, "s3:CreateBucket", None)
    assert not allowed(ANN, "s3:GetObject", bucket_of("bob"))
    assert not allowed(ANN, "s3:GetObject", bucket_of("AK"))


def test_anonymous_can_only_list_no_buckets() -> None:
    for bucket in (bucket_of("ann"), bucket_of("")):
        assert not allowed(ANONYMOUS, "s3:GetObject", bucket)
        assert not is_owner_or_root(ANONYMOUS, bucket)
    assert not allowed(ANONYMOUS, "s3:CreateBucket", None)
    assert allowed(ANONYMOUS, "s3:ListAllMyBuckets", None)


@pytest.mark.parametrize(
    ("granted", "allows", "forbids"),
    [
        (READ, ["s3:ListBucket", "s3:ListBucketVersions"], ["s3:PutObject", "s3:GetBucketAcl", "s3:GetObject"]),
        (WRITE, ["s3:PutObject", "s3:DeleteObject"], ["s3:ListBucket", "s3:DeleteObjectVersion", "s3:PutBucketAcl"]),
        (READ_ACP, ["s3:GetBucketAcl"], ["s3:PutBucketAcl", "s3:ListBucket"]),
        (WRITE_ACP, ["s3:PutBucketAcl"], ["s3:GetBucketAcl", "s3:PutObjectAcl"]),
        (FULL, ["s3:ListBucket", "s3:PutObject", "s3:GetBucketAcl", "s3:PutBucketAcl"], ["s3:DeleteBucket"]),
    ],
    ids=str,
)
def test_a_grant_on_a_bucket_allows_what_it_says(granted: Permission, allows: list[str], forbids: list[str]) -> None:
    for grantee, included, excluded in (
        ("bob", [BOB], [Principal(AccessKey("CK"), UserId("cay"), is_root=False), ANONYMOUS]),
        (AUTHENTICATED_USERS, [BOB], [ANONYMOUS]),
        (ALL_USERS, [BOB, ANONYMOUS], []),
    ):
        bucket = bucket_of("ann", Grant(grantee, granted))
        for principal in included:
            assert [action for action in allows if not allowed(principal, action, bucket)] == []
            assert [action for action in forbids if allowed(principal, action, bucket)] == []
        for principal in excluded:
            assert [action for action in allows if allowed(principal, action, bucket)] == []


@pytest.mark.parametrize(
    ("granted", "allows"),
    [
        (READ, {"s3:GetObject", "s3:GetObjectAttributes"}),
        (WRITE, set()),
        (READ_ACP, {"s3:GetObjectAcl"}),
        (WRITE_ACP, {"s3:PutObjectAcl"}),
        (FULL, {"s3:GetObject", "s3:GetObjectAttributes", "s3:GetObjectAcl", "s3:PutObjectAcl"}),
    ],
    ids=["READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL"],
)
def test_a_grant_on_an_object_allows_what_it_says(granted: Permission, allows: set[str]) -> None:
    acl = Acl(UserId("ann"), (Grant("bob", granted),))
    asked = ("s3:GetObject", "s3:GetObjectAttributes", "s3:GetObjectAcl", "s3:PutObjectAcl", "s3:PutObject")
    assert {action for action in asked if allowed(BOB, action, bucket_of("ann"), acl)} == allows
    assert not any(allowed(ANONYMOUS, action, bucket_of("ann"), acl) for action in asked)


def test_the_list_of_a_bucket_says_nothing_of_reading_its_objects() -> None:
    assert not allowed(BOB, "s3:GetObject", bucket_of("ann", Grant(ALL_USERS, FULL)))


def test_the_owner_of_an_object_sees_and_changes_its_list_whatever_that_says() -> None:
    acl = Acl(UserId("bob"), ())
    bucket = bucket_of("ann")
    assert allowed(BOB, "s3:GetObjectAcl", bucket, acl)
    assert allowed(BOB, "s3:PutObjectAcl", bucket, acl)
    assert not allowed(BOB, "s3:GetObject", bucket, acl)
    assert not allowed(ANONYMOUS, "s3:PutObjectAcl", bucket, Acl(UserId(""), ()))


def test_where_the_owner_is_enforced_no_list_counts() -> None:
    enforced = bucket_of("ann", Grant(ALL_USERS, FULL), ownership=Ownership.BUCKET_OWNER_ENFORCED)
    assert not allowed(BOB, "s3:ListBucket", enforced)
    assert not allowed(BOB, "s3:GetObjectAcl", enforced, Acl(UserId("bob"), (Grant(ALL_USERS, FULL),)))
    assert allowed(ANN, "s3:ListBucket", enforced)


def test_public_grants_may_be_ignored_and_those_to_users_count() -> None:
    grants = (Grant(ALL_USERS, READ), Grant(AUTHENTICATED_USERS, READ), Grant("bob", WRITE))
    block = PublicAccessBlock(ignore_acls=True)
    bucket = bucket_of("ann", *grants, public_access=block)
    assert not allowed(BOB, "s3:ListBucket", bucket)
    assert not allowed(ANONYMOUS, "s3:ListBucket", bucket)
    assert allowed(BOB, "s3:PutObject", bucket)
    assert not allowed(BOB, "s3:GetObject", bucket, Acl(UserId("ann"), grants))


def test_an_action_of_another_service_is_a_mistake_of_ours() -> None:
    with pytest.raises(AssertionError):
        decide(ROOT, "iam:CreateUser", Resource(), Context())


def test_a_grant_does_not_reach_the_uploads_of_others() -> None:
    bucket = bucket_of("ann", Grant(ALL_USERS, WRITE))
    for principal, initiator, expected in (
        (BOB, "bob", True),
        (BOB, "cay", False),
        (ANN, "bob", True),
        (ROOT, "bob", True),
    ):
        resource = Resource(bucket, "k", initiator=UserId(initiator))
        assert decide(principal, "s3:PutObject", resource, Context()).is_allowed is expected


def test_a_source_that_denies_wins_over_all_that_allow(monkeypatch: pytest.MonkeyPatch) -> None:
    def only_encrypted(
        _principal: Principal, _action: str, _resource: Resource, context: Context, __: object
    ) -> Finding:
        return Finding(None if context.is_encrypted else Effect.DENY, "reasons.no-bucket-policy")

    ann = msgspec.structs.replace(ANN, identity=Identity("ann"))
    for sources in ((only_encrypted, *deciding.SOURCES), (*deciding.SOURCES, only_encrypted)):
        monkeypatch.setattr(deciding, "SOURCES", sources)
        assert decide(ann, "s3:GetObject", Resource(bucket_of("ann")), Context(is_encrypted=True)).is_allowed
        refused = decide(ann, "s3:GetObject", Resource(bucket_of("ann")), Context())
        assert not refused.is_allowed
        assert (Effect.DENY, Message("reasons.no-bucket-policy", bucket="photos")) in refused.trace
        monkeypatch.undo()


@pytest.mark.parametrize(
    ("principal", "action", "resource", "reasons"),
    [
        (ROOT, "s3:GetObject", Resource(bucket_of("ann")), ["root may do anything"]),
        (ANONYMOUS, "s3:CreateBucket", Resource(), ["s3:CreateBucket needs a signed request"]),
        (
            BOB,
            "s3:PutObject",
            Resource(bucket_of("ann"), "k"),
            [
                "the bucket photos belongs to ann, not to bob",
                "no grant on the bucket gives bob WRITE, which s3:PutObject needs",
            ],
        ),
        (
            ANONYMOUS,
            "s3:GetObject",
            Resource(bucket_of("ann", public_access=PublicAccessBlock(ignore_acls=True)), "k"),
            [
                "the bucket photos belongs to ann, not to an unsigned request",
                "no grant on the object gives an unsigned request READ, which s3:GetObject needs; "
                "grants to the public are ignored",
            ],
        ),
        (
            BOB,
            "s3:DeleteBucket",
            Resource(bucket_of("ann")),
            [
                "the bucket photos belongs to ann, not to bob",
                "no grant allows s3:DeleteBucket: only the owner of the bucket may do it",
            ],
        ),
        (
            BOB,
            "s3:ListBucket",
            Resource(bucket_of("ann", Grant("bob", READ))),
            ["the bucket photos belongs to ann, not to bob", "a grant on the bucket gives bob READ"],
        ),
    ],
    ids=["root", "unsigned", "stranger", "not public", "not grantable", "granted"],
)
def test_the_trace_says_why(principal: Principal, action: str, resource: Resource, reasons: list[str]) -> None:
    trace = decide(principal, action, resource, Context()).trace
    assert [str(finding.reason) for finding in trace][: len(reasons)] == reasons


ACTIONS = (
    *deciding.OF_OBJECTS,
    "s3:ListBucket",
    "s3:PutObject",
    "s3:PutBucketAcl",
    "s3:DeleteBucket",
    "s3:CreateBucket",
)
PEOPLE = (ROOT, ANN, BOB, ANONYMOUS)
GRANTS = st.lists(
    st.builds(
        Grant, st.sampled_from([ALL_USERS, AUTHENTICATED_USERS, "ann", "bob"]), st.sampled_from(list(Permission))
    ),
    max_size=3,
).map(tuple)


@given(
    st.sampled_from(PEOPLE),
    st.sampled_from(ACTIONS),
    st.sampled_from(["ann", "AK"]),
    GRANTS,
    st.none() | st.builds(Acl, st.sampled_from([UserId("ann"), UserId("bob")]), GRANTS),
    st.sampled_from(list(Ownership)),
    st.booleans(),
)
def test_the_trace_agrees_with_the_decision(
    principal: Principal,
    action: str,
    owner: str,
    grants: tuple[Grant, ...],
    acl: Acl | None,
    ownership: Ownership,
    ignores: bool,
) -> None:
    bucket = bucket_of(owner, *grants, ownership=ownership, public_access=PublicAccessBlock(ignore_acls=ignores))
    verdict = decide(principal, action, Resource(bucket, acl=acl), Context())
    effects = [finding.effect for finding in verdict.trace]
    assert verdict.is_allowed is (Effect.ALLOW in effects and Effect.DENY not in effects)
    assert not any("{" in str(finding.reason) or str(finding.reason) == "" for finding in verdict.trace)
    for _, reason in verdict.trace:
        assert all(str(value) in str(reason) for value in reason.values.values()), "it discloses more than its sentence"


def rights(*rights: str, limit: str = "") -> Identity:
    """What is attached to someone: texts of policies."""
    found = tuple((Origin("origin.user-policy", str(at)), parsed(text)) for at, text in enumerate(rights))
    return Identity("eve", found, ((Origin("origin.key-policy"), parsed(limit)),) if limit else ())


EVERYTHING = text_of("administrator")
NO_NODES = '{"Statement": {"Effect": "Deny", "Action": "mys3d:Depart", "Resource": "*"}}'
OF_ROOT = Principal(AccessKey("EK"), UserId("AK"), is_root=False, member="ueve")
OF_CARL = Principal(AccessKey("EK"), UserId("c" * 64), is_root=False, member="ueve")
CARL = Principal(AccessKey("CK"), UserId("c" * 64), is_root=False)


@pytest.mark.parametrize(
    ("principal", "attached", "is_allowed"),
    [
        (ROOT, None, True),
        (msgspec.structs.replace(ROOT, member="ueve"), rights(), False),  # a role of root's account, say
        (CARL, None, False),
        (CARL, rights(EVERYTHING), True),
        (CARL, rights(EVERYTHING, NO_NODES), False),
        (CARL, rights(EVERYTHING, limit=text_of("read-only")), False),
        (CARL, rights(EVERYTHING, limit=text_of("administrator", ["photos"])), False),
        (CARL, rights(text_of("consoleAdmin"), text_of("IAMFullAccess")), False),
        (OF_ROOT, rights(), False),
        (OF_ROOT, rights(EVERYTHING), True),
        (OF_CARL, rights(EVERYTHING), False),
        (ANONYMOUS, None, False),
    ],
)
def test_who_may_administer_the_cluster(principal: Principal, attached: Identity | None, is_allowed: bool) -> None:
    principal = msgspec.structs.replace(principal, identity=attached)
    verdict = decide(principal, "mys3d:Depart", Resource(arn=CLUSTER), Context())
    assert verdict.is_allowed == is_allowed
    if principal.user == OF_CARL.user and principal.member:
        assert "take a user of root's account" in str(explain(verdict, {}).change)
