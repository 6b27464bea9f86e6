"""A registry without a node around it, and the documents of a source."""

import json
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from msgspec.structs import replace

from mys3d.auth.identities import identified, principal_of
from mys3d.auth.vault import Vault
from mys3d.messages.adapter import recognize
from mys3d.minio.migration import buckets, iam, iam_export
from mys3d.minio.migration.buckets import Stage
from mys3d.minio.migration.draft import Draft, Status
from mys3d.minio.migration.settings import SETTINGS, wanted_of
from mys3d.model.buckets import Bucket
from mys3d.model.imports import BucketSetup, IamSetup
from mys3d.model.names import AccessKey, BucketName, Instant
from mys3d.policy.decide import Resource, decide
from mys3d.policy.facts import Context
from mys3d.registry import invariants, levels, queries
from mys3d.registry.commands import CreateBucket, PutCredential
from tests.registry.conftest import Machine, initialise
from tests.world import FakeEntropy

ROOT = AccessKey("admin")
SOURCE = "old-minio"
NOW = Instant(1_800_000_000_000)
ENABLED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
LOCKED = b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
WEBSITE = b"<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>"


def statement(effect: str, action: str = "s3:GetObject", resource: str = "photos/*", **more: Any) -> dict[str, Any]:
    return {"Effect": effect, "Action": [action], "Resource": [f"arn:aws:s3:::{resource}"], **more}


def policy(*statements: dict[str, Any]) -> dict[str, Any]:
    return {"Version": "2012-10-17", "Statement": list(statements)}


def bucket_policy(*statements: dict[str, Any]) -> bytes:
    return json.dumps(policy(*({"Principal": {"AWS": ["*"]}, **each} for each in statements))).encode()


def lifecycle(*rules: str) -> bytes:
    inside = "".join(f"<Rule><Status>Enabled</Status>{rule}</Rule>" for rule in rules)
    return f"<LifecycleConfiguration>{inside}</LifecycleConfiguration>".encode()


def events(*arns: str) -> bytes:
    inside = "".join(
        f"<QueueConfiguration><Id></Id><Event>s3:ObjectCreated:*</Event><Queue>{arn}</Queue></QueueConfiguration>"
        for arn in arns
    )
    return f"<NotificationConfiguration>{inside}</NotificationConfiguration>".encode()


def photos(*, is_minio: bool = True, unreadable: tuple[str, ...] = (), **documents: bytes) -> BucketSetup:
    named = {name.replace("_", "-"): document for name, document in documents.items()}
    return BucketSetup("photos", Instant(1_600_000_000_000), is_minio, named, dict.fromkeys(unreadable, "Denied."))


PUBLIC = bucket_policy(statement("Allow"))
EXPIRING = lifecycle("<Filter></Filter><Expiration><Days>3</Days></Expiration>")
UNTRANSLATABLE = policy(statement("Deny", Condition={"StringEquals": {"unknown:key": "x"}}))


class Minio:
    """The users of a source."""

    def __init__(self) -> None:
        self.policies: dict[str, Any] = {}
        self.users: dict[str, Any] = {}
        self.groups: dict[str, Any] = {}
        self.svcaccts: dict[str, Any] = {}
        self.user_mappings: dict[str, Any] = {}
        self.group_mappings: dict[str, Any] = {}

    def user(self, name: str, *policies: str, status: str = "enabled", secret: str = "") -> None:
        self.users[name] = {"secretKey": secret or f"secret of {name}", "status": status}
        self.user_mappings[name] = {"policy": ",".join(policies)}

    def group(self, name: str, members: list[str], *policies: str, status: str = "enabled") -> None:
        self.groups[name] = {"status": status, "members": members}
        self.group_mappings[name] = {"policy": ",".join(policies)}

    def account(self, name: str, parent: str, /, **fields: Any) -> None:
        self.svcaccts[name] = {"parent": parent, "secretKey": f"secret of {name}", "status": "on", **fields}

    def setup(self, root: str = "minioadmin") -> IamSetup:
        return IamSetup({f"{name}.json": json.dumps(table).encode() for name, table in vars(self).items()}, root)


class World:
    def __init__(self) -> None:
        self.machine = Machine()
        self.machine.done(replace(initialise("n1"), level=levels.LEVEL))
        self.rows = self.machine.rows
        self.vault, self.entropy = Vault(bytes(32)), FakeEntropy()
        self.machine.done(PutCredential(ROOT, self.seal(ROOT, "root's secret"), "root", True, False))

    def seal(self, access_key: str, secret: str) -> bytes:
        return self.vault.seal(AccessKey(access_key), secret, self.entropy.token(12))

    def draft(self, reconcile: Callable[[Draft], Any], source: str = SOURCE) -> Draft:
        draft = Draft(self.rows, source, NOW)
        reconcile(draft)
        return draft

    def steps(self, reconcile: Callable[[Draft], Any], source: str = SOURCE) -> Iterator[None]:
        """Applies one command at a time."""
        for command in self.draft(reconcile, source).commands:
            self.machine.done(command)
            yield
            if any(isinstance(change, CreateBucket) for step in command.steps for change in step.changes):
                yield from self.steps(reconcile, source)
                return

    def run(self, reconcile: Callable[[Draft], Any], source: str = SOURCE) -> dict[str, str]:
        """One pass. Returns what then still differs, by kind and name."""
        list(self.steps(reconcile, source))
        again = self.draft(reconcile, source)
        assert again.commands == [], "a second pass has nothing to do"
        assert invariants.violations(self.rows) == []
        differences: dict[str, str] = {}
        for entry in again.entries:
            assert recognize(str(entry.text)).id == entry.text.id, "the console reads findings from their rows"
            if entry.status in (Status.LEFT_OUT, Status.PENDING):
                name = f"{entry.kind} {entry.name}".strip()
                differences[name] = f"{differences.get(name, '')} {entry.text}".strip()
        return differences

    def of_bucket(self, setup: BucketSetup, stage: Stage = Stage.COMPLETE) -> Callable[[Draft], bool]:
        return partial(buckets.reconcile, wanted=wanted_of(setup), stage=stage)

    def prepare(self, setup: BucketSetup) -> dict[str, str]:
        return self.run(self.of_bucket(setup, Stage.BEFORE_OBJECTS))

    def import_bucket(self, setup: BucketSetup) -> dict[str, str]:
        self.prepare(setup)
        return self.run(self.of_bucket(setup))

    def of_users(self, minio: Minio, root: str = "minioadmin") -> Callable[[Draft], None]:
        return partial(iam.reconcile, export=iam_export.read(minio.setup(root)), vault=self.vault, entropy=self.entropy)

    def import_users(self, minio: Minio, root: str = "minioadmin", source: str = SOURCE) -> dict[str, str]:
        return self.run(self.of_users(minio, root), source)

    @property
    def bucket(self) -> Bucket:
        bucket = queries.bucket(self.rows, BucketName("photos"))
        assert bucket is not None
        return bucket

    def settings(self) -> set[str]:
        return {name for name, setting in SETTINGS.items() if setting.current(self.rows, self.bucket) is not None}

    def set(self, name: str, value: Any) -> None:
        """As a client would."""
        self.machine.done(SETTINGS[name].change(self.bucket.id, value))

    def secret(self, access_key: str) -> str | None:
        key = queries.credential(self.rows, AccessKey(access_key))
        return None if key is None else self.vault.open(key.access_key, key.sealed_secret)

    def may(self, access_key: str, action: str = "s3:GetObject", path: str = "photos/a") -> bool:
        key = queries.credential(self.rows, AccessKey(access_key))
        if key is None or key.is_disabled:
            return False
        caller, (bucket, _, name) = identified(self.rows, principal_of(self.rows, key)), path.partition("/")
        return decide(caller, action, Resource(name=bucket, key=name), Context()).is_allowed
