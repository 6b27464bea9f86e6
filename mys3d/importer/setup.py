"""The bucket settings and users of an import.

Invariant: every method decides from the rows as they are now, so it can be called again after a crash, also on another
node. What cannot be applied raises nothing: the plan and the comparison name it. All methods raise Unavailable, and
those that write also OutcomeUnknown.
"""

from functools import partial
from typing import Final

from mys3d.api.services import Services
from mys3d.auth import data_keys
from mys3d.auth.data_keys import KeyRefused
from mys3d.errors import Rejected, S3Error, message_of
from mys3d.importer.source import Details, Unreadable
from mys3d.messages import Message
from mys3d.minio.migration import buckets, exposure, iam, iam_export
from mys3d.minio.migration.buckets import Stage
from mys3d.minio.migration.draft import (
    Draft,
    MayRemove,
    Status,
    any_removal,
    as_comparison,
    as_plan,
    carry_out,
    try_out,
)
from mys3d.minio.migration.settings import wanted_of
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.model.imports import BucketSetup, Finding, IamSetup
from mys3d.model.names import BucketName
from mys3d.objects.codec import PLAIN, Codec
from mys3d.objects.encrypted import Encrypted
from mys3d.ports import ObjectPorts
from mys3d.registry import queries
from mys3d.registry.encryption import default_of
from mys3d.registry.import_marks import USER, DeleteImportMarks, has_marks
from mys3d.s3.key_ids import checked_key_id


class Setup:
    def __init__(self, services: Services, identity: str) -> None:
        """`identity`: that of the source."""
        assert identity, "a source has an identity"
        self._ports: Final = services.ports
        self._vault: Final = services.vault
        self._identity: Final = identity

    async def plan_bucket(self, bucket: BucketSetup) -> tuple[bool, list[Finding]]:
        """False: its objects must not be imported. Changes nothing."""

        def plan(draft: Draft) -> bool:
            is_usable = self._reconcile(bucket, Stage.COMPLETE, draft)
            if is_usable:
                exposure.note_local_readers(draft, bucket.name)
            return is_usable

        draft, is_usable = await try_out(self._ports, self._identity, plan)
        return is_usable, as_plan(draft.entries)

    async def prepare_bucket(self, bucket: BucketSetup, may_remove: MayRemove = any_removal) -> Bucket | None:
        """Create it, with what has to be in place before its objects. None: they must not be imported."""
        if not await self._write(bucket, Stage.BEFORE_OBJECTS, may_remove):
            return None
        return queries.bucket(self._ports.registry.view(), BucketName(bucket.name))

    async def finish_bucket(self, bucket: BucketSetup, may_remove: MayRemove = any_removal) -> None:
        """Apply the other settings, after its objects."""
        await self._write(bucket, Stage.COMPLETE, may_remove)

    async def compare_bucket(self, bucket: BucketSetup, may_remove: MayRemove = any_removal) -> list[Finding]:
        reconcile = partial(self._reconcile, bucket, Stage.COMPLETE)
        draft, _ = await try_out(self._ports, self._identity, reconcile, may_remove)
        return as_comparison(draft.entries)

    def _reconcile(self, bucket: BucketSetup, stage: Stage, draft: Draft) -> bool:
        has_key_server = self._ports.key_server is not None
        return buckets.reconcile(draft, wanted_of(bucket), stage, has_key_server=has_key_server)

    async def _write(self, bucket: BucketSetup, stage: Stage, may_remove: MayRemove) -> bool:
        _, is_usable = await carry_out(self._ports, self._identity, partial(self._reconcile, bucket, stage), may_remove)
        if is_usable:
            await buckets.create_default_key(self._ports, self._vault, bucket.name)
        return is_usable

    async def encryption_for(self, bucket: Bucket, details: Details) -> Codec:
        """For one new version or upload: as at the source, or else the bucket's default. Raises Unreadable."""
        rule = default_of(self._ports.registry.view(), bucket)
        try:
            if details.encryption == Method.CLUSTER:
                rule = DefaultEncryption(Method.CLUSTER)
            elif details.encryption:
                key_id = checked_key_id("KMSMasterKeyID", details.key_id) if details.key_id else rule.key_id
                rule = DefaultEncryption(Method.NAMED, key_id)
            wanted = rule.wanted()
            if wanted is None:
                return PLAIN
            await buckets.create_key(self._ports, self._vault, data_keys.name_of(wanted))
            return Encrypted(*await data_keys.new_key(self._ports, self._vault, wanted))
        except (KeyRefused, Rejected, S3Error) as error:
            raise Unreadable(Message("imports.not-encryptable", why=str(error).removesuffix("."))) from error

    async def plan_iam(self, iam: IamSetup) -> list[Finding]:
        def plan(draft: Draft) -> None:
            self._reconcile_iam(iam, draft)
            draft.say(Status.NOTE, USER, "", _root_note(draft, iam.root_access_key))
            exposure.note_imported_readers(draft)

        return as_plan((await try_out(self._ports, self._identity, plan))[0].entries)

    async def apply_iam(self, iam: IamSetup, may_remove: MayRemove = any_removal) -> None:
        await carry_out(self._ports, self._identity, partial(self._reconcile_iam, iam), may_remove)

    async def compare_iam(self, iam: IamSetup, may_remove: MayRemove = any_removal) -> list[Finding]:
        draft, _ = await try_out(self._ports, self._identity, partial(self._reconcile_iam, iam), may_remove)
        return as_comparison(draft.entries)

    def _reconcile_iam(self, setup: IamSetup, draft: Draft) -> None:
        try:
            export = iam_export.read(setup)
        except iam_export.BadExport as error:
            text = Message("migration.users-left-out", why=message_of(error))
            if setup.unreadable:  # a whole sentence, which is recognised only with its full stop
                text = Message("migration.users-unreadable", why=f"{error}.")
            draft.say(Status.LEFT_OUT, USER, "", text)
            return
        iam.reconcile(draft, export, self._vault, self._ports.entropy)


def _root_note(draft: Draft, access_key: str) -> Message:
    """The secret of the source's root is not in its export, and a volume does not name its access key either."""
    if access_key and not buckets.is_root(draft.rows, access_key):
        return Message("migration.other-root-key", access_key=access_key)
    return Message("migration.root-key")


async def forget_setup(ports: ObjectPorts) -> None:
    """Forget what all imports wrote of settings and users, which count as made here from then on."""
    await ports.registry.barrier()
    while has_marks(ports.registry.view()):
        await ports.registry.propose(DeleteImportMarks())
