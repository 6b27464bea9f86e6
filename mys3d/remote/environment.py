"""Finds a bucket and its credentials as AWS tools do: in variables and profiles.

Invariant: this blocks, so only commands call it. The metadata service of a cloud is asked only if a profile names it as
its `credential_source`.
Source: AWS SDKs and Tools Reference Guide, "Standardized credential providers" and "Service-specific endpoints".
"""

import os
import re
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

from mys3d.errors import Unavailable
from mys3d.messages import Message, verbatim
from mys3d.remote.address import Address, Credentials, split_url
from mys3d.s3.signer import path_of

_EXPECTED: Final = Message("remote.expected-url")
_CERTIFICATE: Final = re.compile(r"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")


class NoCredentials(ValueError):
    """Neither the variables nor a profile have keys."""


class _NotSent(Exception):
    """Ends a request that was prepared only for its URL."""


@dataclass(frozen=True, slots=True)
class Location:
    """A bucket, or a prefix in one."""

    address: Address
    prefix: str  # empty, or with a slash at its end
    credentials: Callable[[], Credentials]  # renews temporary ones; raises Unavailable


def resolve(url: str, credentials: Credentials | None = None, region: str = "") -> Location:
    """`credentials` and `region` take precedence over the environment. Raises ValueError, NoCredentials."""
    endpoint, bucket, prefix = split_url(url, _EXPECTED)
    if not bucket:
        raise ValueError(Message("remote.invalid-url", expected=_EXPECTED, found=Message("remote.found-url", url=url)))
    region = region or named_region()
    keys = credentials or _from_variables()
    if endpoint and keys is not None:
        return Location(Address(endpoint + path_of(bucket), region or "us-east-1"), prefix, lambda: keys)
    from botocore.exceptions import BotoCoreError, ClientError

    try:
        session = _session()
        region = region or session.get_config_variable("region") or "us-east-1"
        supply = (lambda: keys) if keys is not None else _from_profile(session, verbatim(url))
        address = Address(endpoint + path_of(bucket), region) if endpoint else _by_aws_rules(session, bucket, region)
    except (BotoCoreError, ClientError, OSError) as error:
        raise ValueError(f"{url}: {error}") from error
    return Location(address, prefix, supply)


def named_credentials() -> Credentials | None:
    """The keys in the variables, or those of the profile that AWS_PROFILE names. Raises ValueError, Unavailable."""
    keys = _from_variables()
    if keys is not None or not os.environ.get("AWS_PROFILE"):
        return keys
    from botocore.exceptions import BotoCoreError, ClientError

    try:
        return _from_profile(_session(), Message("remote.profile", name=os.environ["AWS_PROFILE"]))()
    except (BotoCoreError, ClientError, OSError) as error:
        raise ValueError(str(error)) from error


def named_region() -> str:
    """Empty: the variables name none."""
    return os.environ.get("AWS_DEFAULT_REGION") or os.environ.get("AWS_REGION", "")


def _from_variables() -> Credentials | None:
    access, secret, token = (
        os.environ.get(f"AWS_{name}", "") for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN")
    )
    return Credentials(access, secret, token) if access and secret else None


def _session() -> Any:
    import botocore.session

    session = botocore.session.get_session()
    session.set_config_variable("defaults_mode", "legacy")  # "auto" would ask the metadata service for the region
    providers = session.get_component("credential_provider")
    for name in ("container-role", "iam-role"):
        providers.remove(name)
    return session


def _from_profile(session: Any, owner: Message) -> Callable[[], Credentials]:
    source = session.get_credentials()
    if source is None:
        raise NoCredentials(Message("remote.no-keys", owner=owner))
    return partial(_current, source)


def _current(source: Any) -> Credentials:
    from botocore.exceptions import BotoCoreError, ClientError

    try:
        frozen = source.get_frozen_credentials()
    except (BotoCoreError, ClientError, OSError, RuntimeError) as error:
        raise Unavailable(Message("remote.profile-unavailable", cause=str(error))) from error
    return Credentials(frozen.access_key, frozen.secret_key, frozen.token or "")


def _by_aws_rules(session: Any, bucket: str, region: str) -> Address:
    """Let botocore prepare a request, which applies its endpoint rules, AWS_ENDPOINT_URL and addressing_style."""
    from botocore import UNSIGNED
    from botocore.config import Config

    urls: list[str] = []

    def intercept(request: Any, **_: object) -> None:
        urls.append(request.url)
        raise _NotSent

    client = session.create_client("s3", region_name=region, config=Config(signature_version=UNSIGNED))
    client.meta.events.register_first("request-created.s3", intercept)
    with suppress(_NotSent):
        client.head_bucket(Bucket=bucket)
    bundle = session.get_config_variable("ca_bundle")
    certificates = _CERTIFICATE.findall(Path(bundle).read_text(errors="replace")) if bundle else []
    if bundle and not certificates:
        raise ValueError(Message("remote.empty-bundle", path=bundle))
    return Address(urls[0].rstrip("/"), client.meta.region_name, "\n".join(certificates))
