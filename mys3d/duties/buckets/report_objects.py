"""Objects that the store writes itself: access logs and inventories.

Invariant: they are ordinary objects of the target bucket and of its owner, with its versioning, locks and encryption.
"""

from collections.abc import AsyncIterator, Iterable

from mys3d.auth.data_keys import KeyRefused, new_key
from mys3d.auth.decisions import policy_of
from mys3d.auth.needs import Need
from mys3d.auth.vault import Vault
from mys3d.engine.budget import BufferBudget
from mys3d.engine.hashing import MD5
from mys3d.engine.put import StoredBody
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages import Message
from mys3d.model.acl import Acl, Grants, Ownership, private_to
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.changes import THE_STORE
from mys3d.model.names import BucketName, ObjectKey
from mys3d.model.objects import Content, Sealing
from mys3d.objects.codec import PLAIN
from mys3d.objects.encrypted import Encrypted
from mys3d.objects.write import NewObject, Pieces, commit, prepare
from mys3d.policy.decide import Resource
from mys3d.policy.delivery import Origin, Service, may_deliver, policy_says
from mys3d.ports import ObjectPorts, Ports
from mys3d.ports.requesters import CAUSE
from mys3d.registry import queries
from mys3d.registry.encryption import default_of
from mys3d.registry.owners import owner_element
from mys3d.registry.transaction import Reader


async def each(pieces: Iterable[bytes]) -> AsyncIterator[bytes]:
    """Finished pieces as the body of an object."""
    for piece in pieces:
        yield piece


def target_now(ports: ObjectPorts, service: Service, origin: Origin, name: BucketName, key: str) -> Bucket:
    """The bucket to write to. Raises Rejected: NO_SUCH_BUCKET, LOCKED (its owner does not allow it)."""
    view = ports.registry.view()
    found = queries.bucket(view, name)
    if found is None:
        raise Rejected(Reason.NO_SUCH_BUCKET, name)
    if not may_deliver(service, origin, found, policy_of(view, found), found.stored_key(key)):
        raise Rejected(Reason.LOCKED, Message("buckets.report-refused", bucket=name, service=service.value, key=key))
    return found


def origin_of(reader: Reader, bucket: Bucket) -> Origin:
    return Origin(bucket.name, bucket.owner, owner_element(reader, bucket.owner)["ID"])


def needs_to_deliver(
    reader: Reader, service: Service, origin: Origin, author: Author | None, name: BucketName, key: str
) -> list[Need]:
    """What an author needs for one object: nothing where the policy of another account invites the service."""
    target = queries.bucket(reader, name)
    key = key if target is None else target.stored_key(key)
    is_foreign = author is not None and target is not None and target.owner not in (origin.owner, author.user)
    if is_foreign and target is not None and policy_says(service, origin, target, policy_of(reader, target), key):
        return []
    return [Need("s3:PutObject", Resource(target, key, name=name), {"x-amz-acl": "bucket-owner-full-control"})]


async def deliver(
    ports: Ports,
    budget: BufferBudget,
    vault: Vault,
    target: Bucket,
    key: str,
    body: AsyncIterator[bytes],
    content_type: str,
    grants: Grants = (),
    encryption: Sealing | None = None,
) -> StoredBody:
    """Store one object and compute its MD5. `grants` add to what its owner may do. `encryption` None: the bucket's.

    Raises Rejected, Unavailable, OutcomeUnknown.
    """
    acl = Acl(target.owner, (*grants, *private_to(target.owner))) if grants else None
    if target.ownership is Ownership.BUCKET_OWNER_ENFORCED:
        acl = None
    wanted = encryption or default_of(ports.registry.view(), target).wanted()
    try:
        codec = PLAIN if wanted is None else Encrypted(*await new_key(ports, vault, wanted))
    except KeyRefused as error:
        raise Rejected(Reason.LOCKED, message_of(error).received_as(str(error))) from error
    new = NewObject(target, ObjectKey(target.stored_key(key)), Content(content_type), codec, acl)
    outer = CAUSE.set(THE_STORE)
    try:
        prepared = await prepare(ports, budget, new, Pieces(body), frozenset([MD5]))
        await commit(ports, prepared)
    finally:
        CAUSE.reset(outer)
    return prepared.stored
