"""Uploads that are replicas from another mys3d.        Floor: operations. Called by: storing, uploads, replication.

Law: such an upload needs s3:ReplicateObject beside what any upload needs. Policies, quotas, default locks and default
encryption of the bucket hold for it. One that the bucket has already is refused before its body is read.
"""

import re
from typing import Final

from mys3d import limits
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import Method
from mys3d.model.names import ObjectKey
from mys3d.model.objects import Replica, Version
from mys3d.model.uploads import Upload
from mys3d.objects.codec import Codec
from mys3d.objects.encrypted import AlreadyEncrypted
from mys3d.operations.call import Call
from mys3d.policy.decide import Resource
from mys3d.registry import replica_status, replicas
from mys3d.registry.encryption import default_of
from mys3d.s3.checksums import ALGORITHMS
from mys3d.s3.replicas import Envelope, Sealed, read

_ETAG: Final = re.compile(r"[0-9a-f]{32}(-[0-9]{1,5})?")


def status_headers(call: Call, bucket: Bucket, key: ObjectKey, version: Version) -> list[tuple[bytes, bytes]]:
    status = replica_status.status(call.services.ports.registry.view(), bucket, key, version)
    return [] if status is None else [(b"x-amz-replication-status", status.encode())]


async def envelope_of(call: Call, bucket: Bucket, text: str) -> Envelope:
    """Read the header of a replica. Raises S3Error, Unavailable; Rejected, as `refuse_known`."""
    await call.acting("s3:ReplicateObject").check(Resource(bucket, call.key))
    found = read(text, Envelope)
    check_fields(found.replica)
    if found.sealed is not None:
        if Method.CUSTOMER in (default_of(call.services.ports.registry.view(), bucket).blocked or ()):
            raise S3Error("AccessDenied", "The bucket refuses objects that are encrypted with a customer's key.")
        _check_sealed(found.sealed)
    await refuse_known(call, bucket, ObjectKey(call.key), found.replica)
    return found


async def replica_of(
    call: Call, bucket: Bucket, text: str | None, upload: Upload | None = None
) -> tuple[Replica | None, Codec | None]:
    """What the header of a replica says, with a codec if its bytes are encrypted already. Raises as `envelope_of`."""
    if text is None:
        return None, None
    envelope = await envelope_of(call, bucket, text)
    if envelope.sealed is None:
        return envelope.replica, None
    if upload is not None and upload.sealing != envelope.sealed.sealing:
        raise S3Error("InvalidRequest", "The upload was begun with another encryption.")
    return envelope.replica, AlreadyEncrypted(envelope.sealed)


def check_fields(replica: Replica) -> None:
    """Raises S3Error InvalidRequest."""
    if fault := replicas.fault_of(replica):
        raise S3Error("InvalidRequest", f"This does not describe a replica: {fault}")


async def refuse_known(call: Call, bucket: Bucket, key: ObjectKey, replica: Replica) -> None:
    """Raises Rejected (REPLICA_EXISTS, REPLICA_SUPERSEDED), S3Error InvalidBucketState. Apply decides again."""
    registry = call.services.ports.registry
    if replicas.refusal_of(registry.view(), bucket, key, replica) is None:
        return
    await registry.barrier()  # the sender takes a refusal as final
    refusal = replicas.refusal_of(registry.view(), bucket, key, replica)
    if refusal is None:
        return
    if refusal.reason is Reason.NOT_VERSIONED:
        raise S3Error("InvalidBucketState", f"Enable versioning on {bucket.name}: only then it accepts replicas.")
    is_there = await registry.scan(lambda rows: replicas.find(rows, bucket, key, replica.origin, None)) is not None
    raise Rejected(Reason.REPLICA_EXISTS) if is_there else refusal


def _check_sealed(sealed: Sealed) -> None:
    """With any other method a sender could name a key of this cluster."""
    sealing = sealed.sealing
    is_sound = sealing.method == Method.CUSTOMER and not (sealing.key_id or sealing.context or sealing.length)
    is_sound &= all(
        each.algorithm in ALGORITHMS and 0 <= each.parts_count <= limits.parts_max for each in sealed.checksums
    )
    if not (is_sound and _ETAG.fullmatch(sealed.etag)):
        raise S3Error("InvalidRequest", "This does not describe an object that is encrypted with a customer's key.")
