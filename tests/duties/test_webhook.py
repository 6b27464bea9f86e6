"""The pause that a webhook asks for. tests/admin/test_alerts.py has its storage and its requests."""

import pytest

from mys3d.duties.webhook import retry_seconds

NOW = 1_700_000_000_000


@pytest.mark.parametrize(
    ("header", "seconds"),
    [
        ("120", 120),
        ("1.5", 1.5),
        ("999999999", 3600),
        ("Tue, 14 Nov 2023 22:15:20 GMT", 120),
        ("Tue, 14 Nov 2000 22:15:20 GMT", 0),
        ("Tue, 14 Nov 99999999999999999999 22:15:20 GMT", 0),
        *((each, 0) for each in ("", "-5", "nan", "soon")),
    ],
)
def test_retry_after_is_seconds_or_a_date_within_an_hour(header: str, seconds: float) -> None:
    assert retry_seconds(header, NOW) == seconds
