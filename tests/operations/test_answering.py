"""Errors that are not the caller's, as every API on the S3 port tells them."""

from typing import Any

import pytest
from structlog.testing import capture_logs

from mys3d.errors import OutcomeUnknown, Unavailable
from mys3d.operations.answering import failure_of


@pytest.mark.parametrize(("error", "code"), [
    (Unavailable("inner detail"), "SlowDown"),
    (OutcomeUnknown(bytes(16)), "ServiceUnavailable"),
    (ZeroDivisionError("inner detail"), "InternalError"),
])  # fmt: skip
async def test_the_log_gets_the_reason_and_the_caller_a_code(client: Any, error: Exception, code: str) -> None:
    request = client.signed("GET", "/")
    with capture_logs() as lines:
        found = failure_of(request, error)
    assert (found.code, "inner detail" in found.message) == (code, False)
    assert [line["request"] for line in lines] == [request.id]
