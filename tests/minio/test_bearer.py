"""Tokens of `mc admin prometheus generate` are good for metrics."""

import hmac
import json
from base64 import urlsafe_b64encode

import pytest

from mys3d.errors import S3Error
from mys3d.minio.bearer import scraper
from tests.minio.conftest import Attach, Caller
from tests.operations.conftest import NOW

LATER = NOW // 1000 + 60


def token_of(caller: Caller, algorithm: str = "HS512", until: float = LATER) -> str:
    def part(text: bytes) -> str:
        return urlsafe_b64encode(text).decode().rstrip("=")

    claims = {"sub": caller.store.access_key, "iss": "prometheus", "exp": until}
    signed = f"{part(json.dumps({'alg': algorithm, 'typ': 'JWT'}).encode())}.{part(json.dumps(claims).encode())}"
    return f"{signed}.{part(hmac.digest(caller.store.secret.encode(), signed.encode(), 'sha512'))}"


async def test_root_and_users_with_the_right_may_scrape(root: Caller, ann: Caller, attach: Attach) -> None:
    assert (await scraper(root.store.services, token_of(root))).is_root
    with pytest.raises(S3Error, match="admin:Prometheus"):
        await scraper(ann.store.services, token_of(ann))
    await attach("ann", "diagnostics")
    assert (await scraper(ann.store.services, token_of(ann))).access_key == "ann"


async def test_what_is_no_valid_token_is_refused(root: Caller) -> None:
    for token in (
        "",
        "a.b.c",
        "ä.b.c",
        token_of(root, "none"),
        token_of(root, until=LATER - 61),
        token_of(root.as_key(root.store.access_key, "another secret")),
        token_of(root.as_key("NOBODY", "another secret")),
        token_of(root)[:-2],
        token_of(root) + "A" * 5000,
    ):
        with pytest.raises(S3Error):
            await scraper(root.store.services, token)


@pytest.mark.parametrize("part_index", [0, 1])
async def test_a_deeply_nested_token_is_refused(root: Caller, part_index: int) -> None:
    parts = token_of(root).split(".")
    parts[part_index] = urlsafe_b64encode(b'{"x":' + b"[" * 2800).decode().rstrip("=")
    with pytest.raises(S3Error, match="expected a token of: mc admin prometheus generate"):
        await scraper(root.store.services, ".".join(parts))
