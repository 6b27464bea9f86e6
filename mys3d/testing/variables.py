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
_NO_PROXY: Final = ("no_proxy", "NO_PROXY")


def _variables_for(store: Store) -> dict[str, str]:
    return {
        "AWS_ENDPOINT_URL": store.endpoint,
        "AWS_ACCESS_KEY_ID": store.access_key,
        "AWS_SECRET_ACCESS_KEY": store.secret_key,
        "AWS_REGION": store.region,
        "AWS_DEFAULT_REGION": store.region,
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_ALLOW_HTTP": "true",  # for Rust's object_store: Polars, delta-rs, obstore
    }


VARIABLES: Final = (*_UNSET, *_NO_PROXY, *_variables_for(Store("")))  # all that `directing_clients` changes


@contextmanager
def directing_clients(store: Store, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Point the AWS SDKs at the store, whatever account the developer's shell and files are set up for."""
    variables = _variables_for(store)
    direct = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
    if direct != "*":
        host = urlsplit(store.endpoint).hostname or ""
        variables |= dict.fromkeys(_NO_PROXY, f"{direct},{host}" if direct else host)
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
    before = swap_boto3_session(None)
    clear_s3fs_instances()
    try:
        with pytest.MonkeyPatch.context() as own:
            own.setattr(monkeypatch, "undo", undo_and_redirect)
            yield
    finally:
        swap_boto3_session(before)
        clear_s3fs_instances()


def clear_s3fs_instances() -> None:
    """`S3FileSystem()` returns a cached instance, with the endpoint and the listings of whichever test made it."""
    if (s3fs := sys.modules.get("s3fs")) is not None:
        s3fs.S3FileSystem.clear_instance_cache()


def boto3_session() -> object:
    """None: boto3 has no default session, or is not imported."""
    return getattr(sys.modules.get("boto3"), "DEFAULT_SESSION", None)


def swap_boto3_session(session: object) -> object:
    before = boto3_session()
    if (boto3 := sys.modules.get("boto3")) is not None:
        vars(boto3)["DEFAULT_SESSION"] = session
    return before
