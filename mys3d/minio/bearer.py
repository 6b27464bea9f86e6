"""Tokens for scraping metrics, as `mc admin prometheus generate` makes them.        Floor: minio. Called by: the
metrics addresses of MinIO.

Law: a token is good for metrics alone, and for as long as its access key and secret are. It is verified before anything
in it is used, as a signature.
Source: RFC 7519, RFC 7515: a JWT signed by HMAC-SHA512 with the secret key, whose subject is the access key.
"""

import hmac
from base64 import urlsafe_b64decode
from binascii import Error
from typing import Final

import msgspec

from mys3d.api.authenticate import verify_caller
from mys3d.api.services import Services
from mys3d.auth.decisions import decide_now
from mys3d.errors import S3Error
from mys3d.minio.calls import PLACE
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.policy.facts import Context, Principal

_ALGORITHM: Final = "HS512"
_CHARS_MAX: Final = 4096


class _Head(msgspec.Struct, frozen=True):
    alg: str


class _Claims(msgspec.Struct, frozen=True):
    sub: str
    exp: float


async def scraper(services: Services, token: str) -> Principal:
    """Whose token this is, once it may read metrics. Raises S3Error, Unavailable."""
    signed, _, signature = token.rpartition(".")
    head, _, claims = signed.partition(".")
    try:
        if len(token) > _CHARS_MAX or msgspec.json.decode(_bytes(head), type=_Head).alg != _ALGORITHM:
            raise _refused(f"expected a token signed by {_ALGORITHM}")
        said, expected = msgspec.json.decode(_bytes(claims), type=_Claims), _bytes(signature)
    except (Error, ValueError, RecursionError) as error:
        raise _refused("expected a token of: mc admin prometheus generate") from error

    def verify(secret: str) -> None:
        if not hmac.compare_digest(hmac.digest(secret.encode(), signed.encode(), "sha512"), expected):
            raise S3Error("SignatureDoesNotMatch")

    caller = await verify_caller(services, said.sub, verify)
    if said.exp * 1000 <= services.ports.clock.now():
        raise _refused("the token has expired")
    await services.ports.registry.barrier()
    is_allowed = (await decide_now(services.ports, caller, "admin:Prometheus", PLACE, Context())).is_allowed
    if caller.account != ROOT_ACCOUNT or not is_allowed:
        raise _refused("this user may not read metrics: it needs admin:Prometheus")
    return caller


def _refused(why: str) -> S3Error:
    return S3Error("AccessDenied", why)


def _bytes(text: str) -> bytes:
    """Raises ValueError."""
    return urlsafe_b64decode(text.encode("ascii") + b"=" * (-len(text) % 4))
