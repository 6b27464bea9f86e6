"""The table of MinIO's calls."""

import pytest

from mys3d.minio.calls import TABLE, Fields, call
from mys3d.minio.exchange import FAMILIES
from mys3d.model.declarations import Impact


def test_every_call_that_changes_something_has_a_right_or_decides_by_itself() -> None:
    assert FAMILIES
    own = {name for (_, name), row in TABLE.items() if row.allows_own}
    assert own == {
        "accountinfo",
        "add-service-account",
        "add-user",
        "change-my-password",
        "kms/key/create",
        "kms/key/list",
        "kms/key/status",
        "delete-service-account",
        "info-access-key",
        "info-service-account",
        "list-access-keys-bulk",
        "list-service-accounts",
        "update-service-account",
        "user-info",
    }


def test_a_call_is_in_the_table_once() -> None:
    with pytest.raises(AssertionError, match="twice"):
        call("GET", "info", Fields, "admin:ServerInfo", Impact.READ)(_nothing)


async def _nothing(*_: object) -> None: ...
