"""Points the AWS SDKs of the test process, and of its children, at a store."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
from urllib.parse import urlsplit

import pytest

from .store import Store

# They would send requests elsewhere, or with other credentials.
_UNSET: Final = (
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_CREDENTIAL_EXPIRATION",
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "AWS_USE_FIPS_ENDPOINT",
    "AWS_USE_DUALSTACK_ENDPOINT",
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL_S3",
    "AWS_ENDPOINT_URL_S3_CONTROL",
    "AWS_ENDPOINT_URL_STS",
    "AWS_ENDPOINT_URL_IAM",
)


@contextmanager
def directing_clients(store: Store, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Point the AWS SDKs at the store, whatever account the developer's shell and files are set up for."""
    variables = {
        "AWS_ENDPOINT_URL": store.endpoint,
        "AWS_ACCESS_KEY_ID": store.access_key,
        "AWS_SECRET_ACCESS_KEY": store.secret_key,
        "AWS_REGION": store.region,
        "AWS_DEFAULT_REGION": store.region,
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_ALLOW_HTTP": "true",  # for Rust's object_store: Polars, delta-rs, obstore
    }
    direct = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
    if direct != "*":
        host = urlsplit(store.endpoint).hostname or ""
        variables |= dict.fromkeys(("no_proxy", "NO_PROXY"), f"{direct},{host}" if direct else host)
    undo = monkeypatch.undo

    def redirect() -> None:
        for name in _UNSET:
            monkeypatch.delenv(name, raising=False)
        for name, value in variables.items():
            monkeypatch.setenv(name, value)

    def undo_and_redirect() -> None:
        """The test shares `monkeypatch` with us. Undoing its own patches must not bring back the real account."""
        undo()
        redirect()

    redirect()
    # `boto3.client()` caches credentials in a default session. Keep those of this test apart from all others.
    before = _swap_boto3_session(None)
    _clear_s3fs_instances()
    try:
        with pytest.MonkeyPatch.context() as own:
            own.setattr(monkeypatch, "undo", undo_and_redirect)
            yield
    finally:
        _swap_boto3_session(before)
        _clear_s3fs_instances()


def _clear_s3fs_instances() -> None:
    """`S3FileSystem()` returns a cached instance, with the endpoint and the listings of whichever test made it."""
    if (s3fs := sys.modules.get("s3fs")) is not None:
        s3fs.S3FileSystem.clear_instance_cache()


def _swap_boto3_session(session: object) -> object:
    boto3 = sys.modules.get("boto3")
    if boto3 is None:
        return None
    before = getattr(boto3, "DEFAULT_SESSION", None)
    vars(boto3)["DEFAULT_SESSION"] = session
    return before
