"""Sessions of roles, for users of OpenID providers.

Invariant: a token counts only if the account of the role has registered its provider, and the audience is one that the
account expects. The request is not signed: nothing but the token says who sends it.
Source: STS API Reference, AssumeRoleWithWebIdentity; IAM User Guide, "Available keys for AWS OIDC federation", "Pass
session tags in AWS STS".
"""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from msgspec import Meta

from mys3d import limits
from mys3d.auth.issuers import Claims, invalid, issuer_of
from mys3d.iam.actions import STS, action
from mys3d.iam.attached import stored_policy
from mys3d.iam.sts_roles import OfSession, SessionName, issue_for
from mys3d.iam.sts_tags import Marks
from mys3d.iam.sts_trust import Role, account_of, check_federated, find_role, refused
from mys3d.messages import Message
from mys3d.model.access import IdentityProvider
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.registry import queries
from mys3d.registry.accounts import PROVIDERS
from mys3d.s3.xml import Tree

_TAGS: Final = "https://aws.amazon.com/tags"
_SOURCE: Final = "https://aws.amazon.com/source_identity"
_KEPT: Final = ("sub", "aud", "azp", "amr")  # claims that every session keeps. As there


class AssumeRoleWithWebIdentity(OfSession, frozen=True, kw_only=True):
    role_arn: str
    role_session_name: SessionName
    web_identity_token: Annotated[str, Meta(min_length=4, max_length=limits.identity_token_chars_max)]
    web_identity_access_token: str = ""  # clients made for MinIO send these two, which mean nothing here
    web_identity_refresh_token: str = ""


_SECRETS: Final = ("WebIdentityToken", "WebIdentityAccessToken", "WebIdentityRefreshToken")


@action(STS, AssumeRoleWithWebIdentity, Impact.CHANGE, is_signed=False, secrets=_SECRETS)
async def assume_role_with_web_identity(call: Call, request: AssumeRoleWithWebIdentity) -> Tree:
    token = request.web_identity_token.strip()  # SDKs send a token file as it is, with its line end
    account, issuer = account_of(request.role_arn), issuer_of(token)
    name = issuer.partition("://")[2]
    provider = PROVIDERS.of(call.services.ports.registry.view(), account, name) if name else None
    if provider is None or provider.url != issuer:
        raise invalid(Message("sts.no-provider", issuer=issuer[:200], account=account))
    claims = await call.services.issuers.claims(issuer, token)
    claims = {**(call.user_info or {}), **claims}
    _check_names(claims)
    role = await call.services.ports.registry.scan(lambda reader: find_role(reader, request.role_arn))
    audience = _audience(provider, claims, is_mapped=role is None or role.rights.trust_maps_audience)
    if role is None:
        raise refused(call, request.role_arn, "there is no such role")
    marks, provider_arn = _marks(claims), f"arn:aws:iam::{account}:oidc-provider/{name}"
    said = {f"{name}:{claim}".lower(): values for claim, value in claims.items() if (values := _texts(value))}
    further = {"sts:rolesessionname": (request.role_session_name,), "aws:federatedprovider": (provider_arn,)}
    await check_federated(call, role, provider_arn, {**marks.said, **said, **further})
    kept = tuple(
        (f"{name}:{claim}", value) for claim in _kept(call, role, request, claims) for value in _texts(claims[claim])
    )
    facts = (*marks.facts, *kept, ("aws:FederatedProvider", provider_arn))
    call.event.caller, answer = issue_for(call, role, request, request.role_session_name, facts)
    subject = str(claims.get("sub", ""))
    return {**answer, "SubjectFromWebIdentityToken": subject, "Audience": audience, "Provider": provider_arn}


def _check_names(claims: Mapping[str, object]) -> None:
    """Raise S3Error InvalidIdentityToken when two claims would be one condition key: these ignore letter case."""
    seen: dict[str, str] = {}
    for name in claims:
        if seen.setdefault(name.lower(), name) != name:
            raise invalid(Message("sts.similar-claims", one=seen[name.lower()][:100], other=name[:100]))


def _audience(provider: IdentityProvider, claims: Claims, *, is_mapped: bool) -> str:
    """The registered client id that a token is for. Raises S3Error InvalidIdentityToken when it is for another one.

    `is_mapped`: azp takes the place of aud, as at Amazon. Otherwise either of them may match, as in release 0.2.
    """
    audiences, parties = _texts(claims.get("aud")), _texts(claims.get("azp"))
    is_replaced = is_mapped and any(parties)
    named = parties if is_replaced else (*audiences, *parties)
    found = next((each for each in named if each in provider.clients), None)
    if found is None:
        expected = ", ".join(provider.clients) or Message("sts.any-audience")
        given = ", ".join(named) or Message("sts.no-audience")
        message_id = "sts.other-party" if is_replaced else "sts.other-audience"
        raise invalid(Message(message_id, expected=expected, found=given))
    return found


def _kept(call: Call, role: Role, request: OfSession, claims: Claims) -> list[str]:
    """Claims that policies may ask about as long as the session lasts: with all of them its token would be long."""
    view = call.services.ports.registry.view()
    limits_of_session = (stored_policy(role.acting(call), each.arn) for each in request.policy_arns)
    names = (*role.rights.policies, role.rights.boundary, *limits_of_session)
    named = (queries.policy(view, name) for name in names)
    texts = [text for _, text in role.rights.inline] + [each.text for each in named if each is not None]
    asked = "".join((*texts, request.policy)).lower()
    return [claim for claim in claims if claim in _KEPT or f":{claim.lower()}" in asked]


def _marks(claims: Claims) -> Marks:
    """Raises S3Error InvalidIdentityToken."""
    found: Any = claims.get(_TAGS, {})
    tags = found.get("principal_tags", {}) if isinstance(found, Mapping) else None
    if not isinstance(tags, Mapping):
        raise invalid(Message("sts.tags-claim", name=_TAGS))
    _check_names(tags)
    pairs = tuple((name, text) for name, value in tags.items() for text in _texts(value))
    return Marks(pairs, _texts(found.get("transitive_tag_keys")), "".join(_texts(claims.get(_SOURCE))))


def _texts(value: object) -> tuple[str, ...]:
    """The values of a claim as conditions compare them; none for an object."""
    if isinstance(value, bool):
        return (str(value).lower(),)
    if isinstance(value, str | int | float):
        return (str(value),)
    plain = value if isinstance(value, list) else ()
    return tuple(text for each in plain if not isinstance(each, list) for text in _texts(each))
