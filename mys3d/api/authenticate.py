"""Who sent this request?        Floor: api. Called by: dispatch, iam, minio.

Law: the signature of a request is verified before anything in it is used. An unknown access key costs the same work as
a wrong signature, though the error code tells them apart, as in S3.
"""

from collections.abc import Callable, Mapping
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d.api import public_host
from mys3d.api.services import Services
from mys3d.auth import sessions
from mys3d.auth.identities import principal_of
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey, Instant
from mys3d.policy.decide import ANONYMOUS
from mys3d.policy.facts import Principal
from mys3d.ports.secret_fences import UNCONFIRMED, UnconfirmedSecret
from mys3d.registry import queries
from mys3d.registry.keyring import SecretFence
from mys3d.registry.snapshot_buckets import real_bucket
from mys3d.s3 import dates, location, sigv2, sigv4, uri
from mys3d.s3.chunked import ChunkSigner
from mys3d.s3.message import Request
from mys3d.s3.signing import TOKEN, Way, hoisted
from mys3d.s3.table import Wire

_DUMMY_SECRET: Final = "the secret that an unknown access key is compared with"
_CLAIMS_V4: Final[Mapping[Way, Callable[[Request, Instant], sigv4.Claim]]] = {
    Way.HEADER_V4: sigv4.read_claim,
    Way.QUERY_V4: sigv4.read_query_claim,
}


class Signer(msgspec.Struct, frozen=True):
    """Who sent a request, and with Signature Version 4 what is needed to check the chunks of its body."""

    principal: Principal
    key: bytes = b""
    claim: sigv4.Claim | None = None

    def chunk_signer(self) -> ChunkSigner:
        """Raises S3Error InvalidRequest: chunks are signed in Version 4 alone."""
        if self.claim is None:
            raise S3Error("InvalidRequest", "Signed chunks need a request that is signed by Signature Version 4.")
        claim = self.claim
        return ChunkSigner(self.key, claim.timestamp, claim.scope, claim.signature, claim.access_key)


async def authenticate(services: Services, request: Request, way: Way, wire: Wire) -> Signer:
    """Verify the signature of a request's head. Raises S3Error, Unavailable."""
    token = wire.headers.get(TOKEN) or (_token_in(wire.query) if wire.query and way.is_query else None)
    read_claim = _CLAIMS_V4.get(way)
    if read_claim is None:
        if way is Way.ANONYMOUS:
            return Signer(ANONYMOUS)
        return await _authenticate_v2(services, request, way, wire, token)
    claim = read_claim(request, services.ports.clock.now())
    check_region(services, claim, wire.target.bucket)
    found: list[bytes] = []

    def verify(secret: str) -> None:
        found.append(services.signing_keys.key(secret, claim.date, claim.region))
        public_host.verify(services.endpoint, request, claim, found[-1])

    principal = await verify_caller(services, claim.access_key, verify, token)
    return Signer(principal, found[-1], claim)


def _token_in(query: Mapping[str, str]) -> str | None:
    return next((value for name, value in query.items() if name.lower() == TOKEN), None)


async def _authenticate_v2(services: Services, request: Request, way: Way, wire: Wire, token: str | None) -> Signer:
    check_v2_accepted(services)
    now = services.ports.clock.now()
    claim = sigv2.read_query_claim(request, now) if way is Way.QUERY_V2 else sigv2.read_claim(request, now)
    above = uri.bucket_of_host(wire.headers.get("host", ""), services.domains)
    said = hoisted(way, wire.query)
    return Signer(
        await verify_caller(
            services, claim.access_key, lambda secret: sigv2.verify(request, claim, secret, said, above), token
        )
    )


def check_v2_accepted(services: Services) -> None:
    """Raise S3Error InvalidRequest when Signature Version 2 is turned off."""
    if not services.accepts_v2:
        raise S3Error(
            "InvalidRequest",
            sigv4.REQUIRED,
            additionalMessage="Signature Version 2 is turned off in this store (setting s3.signature_v2).",
        )


def check_region(services: Services, claim: sigv4.Claim, bucket: str) -> None:
    """Raises S3Error that names the right region, in a header too: the answer to HEAD has no body.

    SDKs sign for the region that a new bucket is to be in, and go on doing so when they ask for the list of all.
    """
    if claim.region == services.region or services.compatibility.accepts_any_region:
        return
    found = real_bucket(services.ports.registry.view(), bucket) if bucket else None
    if found is None:
        if location.has_buckets(claim.region, services.region):
            return
        region = services.region
    elif not found.configuration.location_constraint and claim.region == location.DEFAULT_REGION:
        return  # for S3 a bucket without a constraint is there
    else:
        region = location.region_of(found.configuration.location_constraint, services.region)
    if claim.region != region:
        headers = ((location.REGION_HEADER, region),) if bucket else ()
        raise sigv4.wrong_region(claim, region).with_headers(*headers)


async def verify_caller(
    services: Services, access_key: str, verify: Callable[[str], None], token: str | None = None
) -> Principal:
    """Return the owner of the key, once `verify` has accepted its secret. Raises S3Error, Unavailable.

    `token`: of temporary credentials; None: the request has none.
    """
    if token is not None:
        return await _verify_session(services, access_key, verify, token)
    registry, name = services.ports.registry, AccessKey(access_key)
    credential = queries.credential(registry.view(), name)
    try:
        return _verify_key(services, name, credential, verify)
    except S3Error as error:
        if error.code not in ("InvalidAccessKeyId", "SignatureDoesNotMatch"):
            raise
        await registry.barrier()  # the key may have been created, rotated or enabled through another node
        current = queries.credential(registry.view(), name)
        if current is None and queries.cluster(registry.view()) is None:  # clients that came too early try again
            raise Unavailable(Message("requests.no-keys-yet")) from None
        if current == credential:
            raise
    return _verify_key(services, name, current, verify)


def _verify_key(
    services: Services, access_key: AccessKey, credential: Credential | None, verify: Callable[[str], None]
) -> Principal:
    secrets: tuple[str, ...] = (_DUMMY_SECRET,)
    now = services.ports.clock.now()
    if credential is not None:
        secrets = services.vault.accepted(credential.access_key, credential.sealed_secret, now)
    try:
        is_former = _verify_one(secrets, verify)
    except S3Error as error:
        if credential is None:
            raise S3Error("InvalidAccessKeyId", AWSAccessKeyId=access_key) from None
        if error.code == "SignatureDoesNotMatch":
            error.fields.setdefault("AWSAccessKeyId", access_key)
        raise
    if credential is None:
        raise S3Error("InvalidAccessKeyId", AWSAccessKeyId=access_key)
    if credential.expires_at is not None and credential.expires_at <= now:
        expired = Message("keys.refused-as-expired", time=dates.iso_date(credential.expires_at))
        raise S3Error("InvalidAccessKeyId", expired, AWSAccessKeyId=access_key)
    view = services.ports.registry.view()
    if queries.is_key_refused(view, credential):
        raise S3Error("InvalidAccessKeyId", Message("keys.refused-as-disabled"), AWSAccessKeyId=access_key)
    services.key_uses.note(credential, now)
    caller = principal_of(view, credential)
    return replace(caller, has_former_secret=is_former, verified_at=now)


def confirm_at_commit(services: Services, caller: Principal) -> bool:
    """Have the commands of this request confirm the caller's secret. False: the caller needs a read barrier instead.

    Only root's own access key qualifies: nothing but its replacement or `root_access` can take its permissions.
    Raises Unavailable.
    """
    if not caller.is_root or caller.via is not None or not caller.sealed:
        return False
    name, vault = caller.access_key, services.vault
    secret = vault.accepted(name, caller.sealed, caller.verified_at)[-1 if caller.has_former_secret else 0]

    def verify_again() -> None:
        view = services.ports.registry.view()
        key = queries.credential(view, name)
        if key is not None and queries.is_key_refused(view, key):
            raise Unavailable(Message("minio_access.key-refused-meanwhile", access_key=name))
        if key is None or secret not in vault.accepted(name, key.sealed_secret, caller.verified_at):
            raise Unavailable(Message("requests.secret-replaced", access_key=name))

    UNCONFIRMED.set(UnconfirmedSecret(SecretFence.of(name, caller.sealed), verify_again))
    return True


async def verify_claim(services: Services, request: Request, claim: sigv4.Claim) -> tuple[Principal, str]:
    """Who signed a request that is not for S3, and with which secret. Raises S3Error, Unavailable."""
    accepted: list[str] = []

    def verify(secret: str) -> None:
        key = services.signing_keys.key(secret, claim.date, claim.region, claim.service)
        public_host.verify(services.endpoint, request, claim, key)
        accepted.append(secret)

    caller = await verify_caller(services, claim.access_key, verify, request.header(TOKEN.encode()))
    return caller, accepted[-1]


async def _verify_session(services: Services, access_key: str, verify: Callable[[str], None], token: str) -> Principal:
    """Return who has temporary credentials. Raises S3Error, Unavailable.

    Another node may know more: a later cluster key, or the access key and the role that the session depends on.
    """
    registry, vault, now = services.ports.registry, services.vault, services.ports.clock.now()
    if sessions.generation_of(token) > vault.generation:
        await registry.barrier()
    session, generation = sessions.unseal(vault, access_key, token, now), vault.generation
    try:
        verify(session.secret)
    except S3Error as error:
        if error.code == "SignatureDoesNotMatch":
            error.fields.setdefault("AWSAccessKeyId", access_key)
        raise
    if not sessions.is_alive(registry.view(), vault, session, now):
        await registry.barrier()
        if not sessions.is_alive(registry.view(), vault, session, now):
            raise S3Error("ExpiredToken")
    key = queries.credential(registry.view(), session.key) if session.key else None
    caller = sessions.principal_of(AccessKey(access_key), session)
    return replace(caller, sealed=b"" if key is None else key.sealed_secret, verified_at=now, key_generation=generation)


def _verify_one(secrets: tuple[str, ...], verify: Callable[[str], None]) -> bool:
    """Accept a signature that one of the secrets made. True: the former one did. Raises S3Error as `verify`."""
    try:
        verify(secrets[0])
        return False
    except S3Error as error:
        if error.code != "SignatureDoesNotMatch" or len(secrets) == 1 or isinstance(error, public_host.Altered):
            raise
        verify(secrets[1])
        return True
