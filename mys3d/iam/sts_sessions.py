"""What all actions that give temporary credentials have in common.        Floor: iam. Called by: sts files.

Law: a session ends no later than the access key or the session that asked for it.
Source: STS API Reference, AssumeRole; IAM User Guide, "Temporary security credentials in IAM".
"""

from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.access.policy_sizes import check_understood
from mys3d.admin.access.users import new_secret
from mys3d.auth.sessions import mark_of, new_access_key, seal
from mys3d.auth.vault import NONCE_BYTES
from mys3d.errors import S3Error, Unavailable
from mys3d.iam.attached import checked, stored_policy
from mys3d.iam.wire import Parameters
from mys3d.messages import Message
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey, Instant
from mys3d.model.sessions import Session
from mys3d.operations.call import Call
from mys3d.policy import minio
from mys3d.policy.language import PolicyFault
from mys3d.registry import members, queries
from mys3d.s3 import dates
from mys3d.s3.xml import Tree

SECONDS_MIN: Final = 900
_ROOT_SECONDS_MAX: Final = 3600  # whatever root asks for. As there, GetSessionToken
PolicyText = Annotated[str, Meta(max_length=limits.session_token_chars_max)]


class PolicyArn(Parameters, frozen=True):
    """A policy that a session is limited to."""

    arn: str = msgspec.field(name="arn")  # in lower case, unlike every other parameter


def begin(call: Call, seconds: int, **about: Any) -> Session:
    """A session from now on. `about`: fields of `Session`; without any the caller goes on as itself."""
    caller, now = call.caller, call.services.ports.clock.now()
    itself: dict[str, Any] = {"user": caller.user, "is_root": caller.is_root, "member": caller.member} | about
    if itself["is_root"]:
        seconds = min(seconds, _ROOT_SECONDS_MAX)
    key, mark, ends_at = AccessKey(""), b"", Instant(now + seconds * 1000)
    if caller.via is not None:
        key, mark = caller.via.key, caller.via.key_mark
        itself["login"] = caller.via.login
        itself["is_derived"] = caller.via.is_derived or not caller.via.name
        ends_at = min(ends_at, caller.via.ends_at)
    elif caller.access_key:
        found = _credential(call)
        secrets = call.services.vault.accepted(found.access_key, found.sealed_secret, now)
        key, mark = found.access_key, mark_of(secrets[-1] if caller.has_former_secret else secrets[0])
        ends_at = ends_at if found.expires_at is None else min(ends_at, found.expires_at)
    secret = new_secret(call.services.ports.entropy)
    return Session(secret=secret, issued_at=now, ends_at=ends_at, key=key, key_mark=mark, **itself)


def _credential(call: Call) -> Credential:
    found = queries.credential(call.services.ports.registry.view(), call.caller.access_key)
    if found is None:  # since its signature was verified
        raise S3Error("InvalidClientTokenId", "The access key was deleted.")
    if found.sealed_secret != call.caller.sealed:  # a secret that counts no longer must not begin a session
        raise Unavailable(Message("keys.secret-replaced", access_key=found.access_key))
    return found


def limited(call: Call, policy: str, policy_arns: tuple[PolicyArn, ...], *, is_minio: bool = False) -> dict[str, Any]:
    """Fields of a session with these policies, which are those of the caller's account.

    `is_minio`: `policy` has MinIO's meaning. While a member runs release 0.2, all members read it as that one does.
    Raises S3Error: MalformedPolicyDocument, NoSuchEntity, ValidationError; Unavailable.
    """
    view = call.services.ports.registry.view()
    if policy and is_minio and members.lowest_level(view) >= members.MINIO_POLICIES:
        try:
            policy = minio.wrap(policy)
        except PolicyFault as fault:
            raise S3Error("MalformedPolicyDocument", f"{fault}.") from fault
    check_understood(view, policy)
    texts = (checked(policy),) if policy else ()
    return {"texts": texts, "policies": tuple(stored_policy(call, each.arn) for each in policy_arns)}


def issue(call: Call, session: Session) -> tuple[AccessKey, Tree]:
    """Seal a session. Returns its access key, and what an answer says of it. Raises S3Error PackedPolicyTooLarge."""
    entropy = call.services.ports.entropy
    access_key = new_access_key(entropy)
    token = seal(call.services.vault, access_key, session, entropy.token(NONCE_BYTES))
    credentials: Tree = {
        "AccessKeyId": access_key,
        "SecretAccessKey": session.secret,
        "SessionToken": token,
        "Expiration": dates.iso_date(session.ends_at),
    }
    if not (session.texts or session.policies or session.facts):
        return access_key, {"Credentials": credentials}
    percent = -(-100 * len(token) // limits.session_token_chars_max)
    return access_key, {"Credentials": credentials, "PackedPolicySize": str(percent)}
