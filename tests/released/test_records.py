"""The comparison with a record overlooks only added fields and volatile values."""

from typing import Any

import pytest

from tests.released.records import differences, normalised

RESPONSE = {"id": 7, "created_at": 1_700_000_000_000, "free_bytes": 2**30, "count": 0, "notes": ["a"], "job": None}


def compared(result: dict[str, Any]) -> list[str]:
    return differences(normalised(("call x", RESPONSE)), ("call x", result))


def test_added_fields_and_volatile_values_are_no_difference() -> None:
    assert compared(RESPONSE | {"id": 8, "created_at": 1_800_000_000_000, "free_bytes": 2**30 - 1, "new": 1}) == []


@pytest.mark.parametrize(
    "change",
    [
        {"id": "7"},
        {"created_at": 1_700_000_000},
        {"free_bytes": 2**29},
        {"count": 1},
        {"count": False},
        {"count": 0.0},
        {"notes": ["a", "b"]},
        {"notes": [{"text": "a"}]},
        {"crash": "Traceback"},
    ],
    ids=str,
)
def test_a_changed_value_or_type_is_a_difference(change: dict[str, Any]) -> None:
    assert len(compared(RESPONSE | change)) == 1


@pytest.mark.parametrize("field", RESPONSE)
def test_a_missing_field_is_a_difference(field: str) -> None:
    assert len(compared({name: value for name, value in RESPONSE.items() if name != field})) == 1
