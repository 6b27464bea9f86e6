"""What the audit log learns of a call of the admin API."""

from contextlib import nullcontext

import pytest

from mys3d.admin import calls
from mys3d.admin.exchange import AdminExchange
from mys3d.api.pipeline import serve
from mys3d.errors import OutcomeUnknown, Reason, Rejected, S3Error
from mys3d.ports import ADMIN, Event


async def statuses(request: calls.Request, error: Exception | None = None) -> list[int]:
    heard: list[Event] = []

    async def answer(_: calls.Request) -> None:
        if error is not None:
            raise error

    with nullcontext() if error is None else pytest.raises(type(error)):
        await serve(AdminExchange(calls.call_of(request), request, Event("", ADMIN, ""), answer, heard.append))
    return [event.status for event in heard]


@pytest.mark.parametrize(("error", "status"), [
    (None, 200), (Rejected(Reason.USER_EXISTS), 409), (OutcomeUnknown(bytes(16)), 503), (ZeroDivisionError(), 500),
])  # fmt: skip
async def test_a_change_is_noted_however_it_ends(error: Exception | None, status: int) -> None:
    assert await statuses(calls.CreateUser("ann"), error) == [status]


async def test_a_read_is_noted_when_it_is_refused_or_shows_a_secret() -> None:
    assert await statuses(calls.ChangeRights("ann")) == []
    assert await statuses(calls.ListUsers(), S3Error("AccessDenied")) == [403]
    assert await statuses(calls.ShowRootKey()) == [200]
