"""What happens to a bucket here, before and after its objects."""

import json

import pytest
from msgspec.structs import replace

from mys3d.admin.declared.settings import access_text
from mys3d.minio.migration.buckets import Stage
from mys3d.minio.migration.settings import wanted_of
from mys3d.model.acl import ALL_USERS, Grant, Permission, PublicAccessBlock
from mys3d.model.buckets import ABAC, BucketConfiguration, Versioning
from mys3d.model.imports import BucketSetup
from mys3d.model.names import BucketName, UserId
from mys3d.model.targets import Kind, Target
from mys3d.model.usage import Quota
from mys3d.operations.abac import AbacStatus
from mys3d.policy.minio import wrap
from mys3d.registry import commands
from mys3d.registry.documents import POLICY, BucketPolicy, Document
from mys3d.s3.website import WebsiteConfiguration
from tests.minio.migration.test_settings import BLOCK
from tests.minio.migration.world import (
    ENABLED,
    EXPIRING,
    LOCKED,
    NOW,
    PUBLIC,
    ROOT,
    WEBSITE,
    World,
    bucket_policy,
    events,
    photos,
    statement,
)  # fmt: skip
from tests.registry.conftest import put

QUOTA = b'{"quota":0,"size":1000,"rate":0,"requests":0,"quotatype":"hard"}'
TAGS = b"<Tagging><TagSet><Tag><Key>team</Key><Value>a</Value></Tag></TagSet></Tagging>"
WHOLE = photos(versioning=ENABLED, object_lock=LOCKED, policy=PUBLIC, lifecycle=EXPIRING, quota=QUOTA, tagging=TAGS)
DENYING = bucket_policy(statement("Allow"), statement("Deny", resource="photos/private/*"))


def test_what_opens_limits_or_deletes_follows_the_objects(world: World) -> None:
    world.prepare(WHOLE)
    assert world.settings() == {"versioning", "object-lock"}
    assert (world.bucket.owner, world.bucket.created_at) == (ROOT, WHOLE.created_at)
    assert world.import_bucket(WHOLE) == {}
    assert world.settings() == {"versioning", "object-lock", "policy", "lifecycle", "quota", "tagging"}


def test_what_the_source_removes_is_withdrawn_before_further_objects_arrive(world: World) -> None:
    world.import_bucket(WHOLE)
    narrower = photos(versioning=ENABLED, object_lock=LOCKED, policy=DENYING)
    world.prepare(narrower)
    assert world.settings() == {"versioning", "object-lock", "tagging"}
    assert world.import_bucket(narrower) == {}
    assert world.settings() == {"versioning", "object-lock", "policy"}


def test_another_store_brings_its_website_cors_rules_and_public_access_block(world: World) -> None:
    rule = b"<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule>"
    cors = b"<CORSConfiguration>%s</CORSConfiguration>" % rule
    assert world.import_bucket(photos(is_minio=False, website=WEBSITE, cors=cors, publicAccessBlock=BLOCK)) == {}
    assert world.settings() == {"website", "cors", "publicAccessBlock"}
    assert world.import_bucket(photos(is_minio=False)) == {}
    assert world.settings() == set()


def test_a_deny_of_another_store_is_in_place_before_the_objects(world: World) -> None:
    world.prepare(photos(is_minio=False, policy=DENYING))
    text = POLICY.of(world.rows, world.bucket.id).text
    assert "Deny" in text
    assert "Allow" not in text


def test_a_policy_that_can_no_longer_be_translated_is_removed(world: World) -> None:
    world.import_bucket(photos(policy=PUBLIC))
    assert "private" in world.import_bucket(photos(policy=b'{"Statement": 5}'))["policy"]
    assert world.settings() == set()


def test_no_objects_arrive_under_a_public_policy_that_can_no_longer_be_read(world: World) -> None:
    world.import_bucket(photos(policy=PUBLIC))
    assert "allows more" in world.import_bucket(photos(unreadable=("policy",)))["bucket"]


def test_settings_that_were_changed_or_deleted_here_stay_so(world: World) -> None:
    world.import_bucket(WHOLE)
    world.set("quota", Quota(5))
    world.set("policy", None)
    differences = world.import_bucket(WHOLE)
    assert differences.keys() == {"quota", "policy"}
    assert "changed here" in differences["quota"]
    assert "deleted here" in differences["policy"]
    world.set("quota", Quota(7))
    assert "quota" not in world.import_bucket(photos(quota=b'{"size":7}'))
    world.import_bucket(photos())
    assert "quota" not in world.settings()  # it followed the source again


def test_a_bucket_that_was_deleted_here_is_imported_only_once_it_is_created_again(world: World) -> None:
    world.import_bucket(WHOLE)
    world.machine.done(commands.DeleteBucket(world.bucket.id, world.bucket.name))
    assert "deleted here" in world.import_bucket(WHOLE)["bucket"]
    world.machine.bucket(owner=ROOT)
    assert world.import_bucket(WHOLE) == {}


@pytest.mark.parametrize(
    ("name", "value", "source", "words"),
    [
        ("policy", BucketPolicy(PUBLIC.decode()), photos(), "allows more"),
        ("policy", BucketPolicy(PUBLIC.decode()), photos(policy=DENYING), "allows more"),
        ("policy", BucketPolicy(PUBLIC.decode()), photos(is_minio=False, policy=DENYING), "denies less"),
        ("website", WebsiteConfiguration(), photos(), "is a website"),
        ("versioning", Versioning.SUSPENDED, photos(versioning=ENABLED), "suspended"),
    ],
)
def test_objects_stay_out_of_a_bucket_that_is_more_open_or_does_not_fit(
    world: World, name: str, value: object, source: BucketSetup, words: str
) -> None:
    world.machine.bucket(owner=ROOT)
    world.set(name, value)
    assert words in world.import_bucket(source)["bucket"]
    assert world.settings() == {name}


def test_objects_stay_out_of_a_bucket_with_grants_replication_or_another_owner(world: World) -> None:
    bucket = world.machine.bucket(owner=ROOT)
    world.machine.done(commands.GrantBucket(bucket, (Grant(ALL_USERS, Permission.READ),)))
    assert "ACL" in world.import_bucket(photos())["bucket"]
    world.machine.done(commands.DeleteBucket(bucket, BucketName("photos")))
    world.machine.done(commands.CreateUser(UserId("a" * 64), "ann", ""))
    world.machine.done(commands.CreateBucket(BucketName("photos"), UserId("a" * 64), BucketConfiguration(), True))
    assert "belongs to the user ann" in world.import_bucket(photos())["bucket"]


def test_the_same_policy_made_here_is_accepted(world: World) -> None:
    world.machine.bucket(owner=ROOT)
    world.set("policy", BucketPolicy(PUBLIC.decode()))
    assert world.import_bucket(photos(policy=PUBLIC)) == {}


def test_objects_that_were_here_before_do_not_become_public_or_expire(world: World) -> None:
    world.machine.done(put(world.machine.bucket(owner=ROOT), "mine"))
    source = photos(versioning=ENABLED, policy=PUBLIC, lifecycle=EXPIRING, website=WEBSITE, tagging=TAGS)
    assert world.import_bucket(source).keys() == {"policy", "lifecycle", "website"}
    assert world.settings() == {"versioning", "tagging"}
    assert "no object lock" in world.import_bucket(WHOLE)["bucket"]


def test_an_archive_adds_settings_to_a_bucket_with_objects_and_removes_none(world: World) -> None:
    world.machine.done(put(world.machine.bucket(owner=ROOT), "mine"))
    world.set("quota", Quota(5))
    assert world.run(world.of_bucket(photos(policy=PUBLIC), Stage.WITHOUT_OBJECTS), source="") == {}
    assert world.settings() == {"policy", "quota"}


def test_a_public_policy_respects_the_block_of_the_bucket_here(world: World) -> None:
    world.machine.bucket(owner=ROOT)
    world.set("publicAccessBlock", PublicAccessBlock(block_policy=True))
    assert "BlockPublicPolicy" in world.import_bucket(photos(policy=PUBLIC))["policy"]


def test_unknown_versioning_keeps_versions(world: World) -> None:
    assert "could not be read" in world.import_bucket(photos(unreadable=("versioning",)))["versioning"]
    assert world.bucket.versioning is Versioning.ENABLED


def test_a_name_that_is_not_valid_here_is_left_out(world: World) -> None:
    assert "not valid" in world.import_bucket(BucketSetup("Old_Bucket", None, False))["bucket"]


def test_events_wait_for_their_target_and_never_reach_one_of_another_kind(world: World) -> None:
    source = photos(notification=events("arn:minio:sqs::primary:kafka"))
    assert "mys3d target add primary kafka kafka://HOST -o topic=..." in world.import_bucket(source)["notification"]
    assert world.settings() == {"notification"}
    world.machine.done(commands.PutTarget(Target(1, "primary", Kind.WEBHOOK, "http://x", (), "", (), b"", NOW), 0))
    assert "another kind" in world.import_bucket(source)["notification"]
    assert world.settings() == set()
    assert world.import_bucket(photos(notification=events("arn:minio:sqs::primary:webhook"))) == {}


@pytest.mark.parametrize("stage", [Stage.COMPLETE, Stage.WITHOUT_OBJECTS])
def test_tags_are_not_written_to_a_bucket_whose_tags_decide_on_access(world: World, stage: Stage) -> None:
    world.machine.done(commands.CreateBucket(BucketName("photos"), UserId(ROOT), BucketConfiguration()))
    world.machine.done(Document(ABAC, AbacStatus, is_heeded=True).put(world.bucket.id, AbacStatus("Enabled")))
    assert "attribute-based" in world.run(world.of_bucket(photos(tagging=TAGS), stage))["tagging"]
    assert world.settings() == set()


@pytest.mark.parametrize("versioning", [ENABLED, b"<Odd/>"])
def test_lifecycle_rules_do_not_delete_for_good_what_keeps_its_versions_at_the_source(
    world: World, versioning: bytes
) -> None:
    world.machine.done(commands.CreateBucket(BucketName("photos"), UserId(ROOT), BucketConfiguration()))
    world.set("versioning", Versioning.SUSPENDED)
    archive = world.of_bucket(photos(versioning=versioning, lifecycle=EXPIRING), Stage.WITHOUT_OBJECTS)
    assert "versioning is not enabled" in world.run(archive, source="")["lifecycle"]
    assert world.settings() == {"versioning"}


@pytest.mark.parametrize("is_minio", [True, False])
def test_a_public_policy_comes_only_from_minio_which_has_nothing_that_limits_it(world: World, is_minio: bool) -> None:
    left_out = world.run(world.of_bucket(photos(is_minio=is_minio, policy=PUBLIC)))
    assert ("policy" in world.settings(), "after the last import" not in left_out.get("policy", "")) == (is_minio,) * 2


def without_sids(text: str) -> bytes:
    """As MinIO stores the policy that `mc anonymous` sends."""
    return text.replace(',"Sid":""', "").encode()


READ, BOTH = (access_text("photos", public) for public in ("read", "read-write"))
EVERYTHING = bucket_policy(statement("Allow", "s3:*", "photos"), statement("Allow", "s3:*"))
IN_ONE_STATEMENT = bucket_policy(
    {
        "Effect": "Allow",
        "Principal": "*",
        "Action": ["s3:GetObject", "s3:ListBucket", "s3:GetBucketLocation"],
        "Resource": ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"],
    }
)
MORE_THAN_DENYING = bucket_policy(*json.loads(DENYING)["Statement"], statement("Allow", "s3:PutObject"))


@pytest.mark.parametrize("has_minio_meaning", [False, True])
@pytest.mark.parametrize(
    ("here", "there", "differences"),
    [
        (READ.encode(), without_sids(READ), set()),
        (BOTH.encode(), without_sids(BOTH), set()),
        (READ.encode(), IN_ONE_STATEMENT, set()),
        (READ.encode(), without_sids(BOTH), {"policy"}),
        (BOTH.encode(), EVERYTHING, {"policy"}),
        (bucket_policy(statement("Allow", resource="photos/open/*")), PUBLIC, {"policy"}),
        (bucket_policy(statement("Allow", resource="photos/open/*")), DENYING, {"policy"}),
        (DENYING, MORE_THAN_DENYING, {"policy"}),
        (BOTH.encode(), without_sids(READ), {"bucket"}),
        (READ.encode(), PUBLIC, {"bucket"}),
        (PUBLIC, bucket_policy(statement("Allow", Condition={"Bool": {"aws:SecureTransport": "true"}})), {"bucket"}),
    ],
)
def test_only_a_policy_that_grants_more_keeps_the_objects_out(
    world: World, here: bytes, there: bytes, differences: set[str], has_minio_meaning: bool
) -> None:
    world.machine.bucket(owner=ROOT)
    world.set("policy", BucketPolicy(wrap(here.decode()) if has_minio_meaning else here.decode()))
    assert world.import_bucket(photos(policy=there)).keys() == differences


@pytest.mark.parametrize(
    "here",
    [
        bucket_policy(statement("Allow", Principal={"AWS": "arn:aws:iam::000000000000:user/bob"})),
        bucket_policy(statement("Allow", "s3:GetObject*"), statement("Deny", resource="photos/private/*")),
    ],
)
def test_what_minio_would_read_as_less_still_counts_here(world: World, here: bytes) -> None:
    world.machine.bucket(owner=ROOT)
    world.set("policy", BucketPolicy(here.decode()))
    source = bucket_policy(statement("Allow", "s3:*"), statement("Deny", resource="photos/private/*"))
    assert "allows more" in world.import_bucket(photos(policy=source))["bucket"]


def test_the_same_rule_under_another_id_is_no_difference(world: World) -> None:
    world.machine.bucket(owner=ROOT)
    here, there = (EXPIRING.replace(b"<Rule>", b"<Rule><ID>%s</ID>" % name) for name in (b"one", b"other"))
    world.set("lifecycle", wanted_of(photos(lifecycle=here)).values["lifecycle"])
    assert world.import_bucket(photos(lifecycle=there)) == {}


@pytest.mark.parametrize("is_minio", [True, False])
@pytest.mark.parametrize("before", ["nothing", "an empty bucket", "objects", "a policy"])
def test_a_bucket_from_minio_drops_leading_slashes_if_nothing_is_in_the_way(
    world: World, before: str, is_minio: bool
) -> None:
    if before != "nothing":
        world.machine.done(commands.CreateBucket(BucketName("photos"), ROOT, BucketConfiguration()))
    if before == "objects":
        world.machine.done(put(world.bucket.id, "k", "x"))
    if before == "a policy":
        world.machine.done(commands.PutPolicy("p", '{"Statement": {"Resource": "arn:aws:s3:::photos//a"}}'))
    world.prepare(photos(is_minio=is_minio))
    assert world.bucket.drops_leading_slash is (is_minio and before in ("nothing", "an empty bucket"))


@pytest.mark.parametrize("exists", [False, True])
def test_a_bucket_from_mys3d_drops_leading_slashes_if_it_did_there(world: World, exists: bool) -> None:
    if exists:
        world.machine.done(commands.CreateBucket(BucketName("photos"), ROOT, BucketConfiguration()))
    world.prepare(replace(photos(is_minio=False), is_marked_as_dropping=True))
    assert world.bucket.drops_leading_slash


def test_a_later_pass_does_not_undo_the_choice_to_keep_leading_slashes(world: World) -> None:
    world.import_bucket(WHOLE)
    world.machine.done(commands.SetLeadingSlash(world.bucket.id, drops=False))
    assert world.import_bucket(WHOLE) == {}
    assert not world.bucket.drops_leading_slash
