"""Gives tests accounts on a store that is already running, such as a container.

Invariant: no signed request is sent before both ports have responded as those of mys3d. This module starts no process,
and uses nothing that only POSIX systems have.
Source: docs/decisions/0137-attached-fixtures-and-shared-data.md.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Final
from urllib.parse import urlsplit

from .accounts import Key, create_account, delete_account, delete_keys, delete_plain_account
from .client import Client, send
from .errors import StoreError
from .store import Account

_READY_SECONDS: Final = 30.0  # a container that was started just before the tests
_POLL_SECONDS: Final = 0.1
_ADMIN_HINT: Final = (
    "publish the admin port of a container and set MYS3D_ADMIN_BIND=0.0.0.0 in it, or name it with "
    "--mys3d-admin-endpoint"
)


class AttachedStore:
    """Raises StoreError unless the store is mys3d and ready. Without `admin_endpoint`, it is the next port."""

    def __init__(self, endpoint: str, admin_endpoint: str, access_key: str, secret_key: str) -> None:
        self._endpoint = _checked(endpoint)
        self._admin = Client(_checked(admin_endpoint or _next_port(self._endpoint)), access_key, secret_key)
        _wait_until_ready(self._endpoint, _READY_SECONDS, "start the store, or correct --mys3d-endpoint")
        if "x-amz-request-id" not in send("HEAD", f"{self._endpoint}/").headers:  # the admin port is ready too
            raise StoreError(f"{self._endpoint} is not the S3 port of mys3d: correct --mys3d-endpoint")
        _wait_until_ready(self._admin.endpoint, 0, _ADMIN_HINT)
        self._unfinished: list[Account] = []  # created here, and their deletion has failed; oldest first

    @contextmanager
    def new_account(self, key: Key, report: Callable[[str], None]) -> Iterator[Account]:
        """`report` gets a sentence for each account that cannot be deleted whole. Raises StoreError."""
        self._retry_unfinished(report)
        account = Account(self._endpoint, key.access_key, key.secret_key, bucket="")
        name = create_account(self._admin, key, lambda name: self._delete(replace(account, bucket=name), report))
        account = replace(account, bucket=name)
        try:
            account = replace(account, region=self._region_of(name))
            yield account
        finally:
            self._delete(account, report)

    def close(self, report: Callable[[str], None]) -> None:
        """Try the unfinished accounts for the last time, and report those that stay."""
        for account in list(self._unfinished):
            if reason := self._finish(account, report):
                report(f"the account {account.bucket} may stay on {self._endpoint}, even with a working key: {reason}")

    def _region_of(self, bucket: str) -> str:
        """A store names the region of a bucket to anyone, so this also proves that both ports belong together."""
        response, admin = send("HEAD", f"{self._endpoint}/{bucket}"), self._admin.endpoint
        if response.status == 404:
            raise StoreError(f"{admin} belongs to another store than {self._endpoint}: set --mys3d-admin-endpoint")
        if not (region := response.headers["x-amz-bucket-region"]):
            raise StoreError(f"expected the region of {bucket} from {self._endpoint}, found status {response.status}")
        return region

    def _delete(self, account: Account, report: Callable[[str], None]) -> None:
        """A failure is not raised: the account stays unfinished, and `close` reports it if all retries fail too."""
        self._unfinished.append(account)
        with suppress(StoreError):
            if delete_plain_account(self._admin, account):
                self._unfinished.remove(account)
                return
        self._finish(account, report)

    def _retry_unfinished(self, report: Callable[[str], None]) -> None:
        """Only the newest may still have the key that the next test gets. Raises StoreError if it keeps that key."""
        for account in self._unfinished[::-1]:
            if self._finish(account, report):
                delete_keys(self._admin, account.bucket)
                return

    def _finish(self, account: Account, report: Callable[[str], None]) -> str:
        """Return why the account is still unfinished, or nothing."""
        try:
            left = delete_account(self._admin, account)
        except StoreError as error:
            return str(error)
        self._unfinished.remove(account)
        if left:
            report(f"the account {account.bucket} stays on {self._endpoint}, with {' and '.join(left)}")
        return ""


def _checked(endpoint: str) -> str:
    refusal = StoreError("expected an endpoint such as http://127.0.0.1:9000, without a user, a path or a query")
    try:
        parts = urlsplit(endpoint)
        has_address = parts.hostname and parts.port != 0 and "@" not in parts.netloc
    except ValueError:
        raise refusal from None
    if not has_address or parts.scheme not in ("http", "https") or parts.path.strip("/") or parts.query:
        raise refusal
    return f"{parts.scheme}://{parts.netloc}"


def _next_port(endpoint: str) -> str:
    port = urlsplit(endpoint).port
    if port is None:
        raise StoreError(f"{endpoint} has no port from which the admin port follows: set --mys3d-admin-endpoint")
    return f"{endpoint.rpartition(':')[0]}:{port + 1}"


def _wait_until_ready(endpoint: str, seconds: float, hint: str) -> None:
    for attempts_left in range(round(seconds / _POLL_SECONDS), -1, -1):
        try:
            response = send("GET", f"{endpoint}/_mys3d/health/ready")
        except StoreError as error:
            problem = f"{error}; {hint}"
            if not isinstance(error.__cause__, ConnectionError):  # only these are usual while a container starts
                break
        else:
            health = response.json()
            if not isinstance(health, dict) or not {"status", "reasons"} <= health.keys():
                raise StoreError(f"{endpoint} is not mys3d, so no key was used there; {hint}")
            if response.status == 200:
                return
            problem = f"{endpoint} is not ready: {'; '.join(map(str, health['reasons']))}"
        if attempts_left:
            time.sleep(_POLL_SECONDS)
    raise StoreError(problem)
