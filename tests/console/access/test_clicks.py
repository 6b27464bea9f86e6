"""Policies that can be clicked together."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mys3d.console.access.clicks import RIGHTS, Clicks, rows_of, text_of
from mys3d.policy.language import parse_policy
from mys3d.policy.ready_made import ACTIONS
from mys3d.policy.ready_made import text_of as ready_made

ROWS = st.builds(
    Clicks,
    st.sets(st.sampled_from(RIGHTS), min_size=1).map(lambda found: tuple(each for each in RIGHTS if each in found)),
    st.lists(st.sampled_from(["photos", "letters-2026"]), unique=True).map(tuple),
    st.sampled_from(["", "incoming/", "é ü/a"]),
)


def test_a_policy_reads_as_it_was_clicked() -> None:
    found = json.loads(text_of([Clicks(("list", "read"), ("photos",), "incoming/")]))
    assert found["Statement"] == [
        {"Effect": "Allow", "Action": ["s3:GetBucketLocation"], "Resource": ["arn:aws:s3:::photos"]},
        {
            "Effect": "Allow",
            "Action": ["s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads"],
            "Resource": ["arn:aws:s3:::photos"],
            "Condition": {"StringLike": {"s3:prefix": "incoming/*"}},
        },
        {"Effect": "Allow", "Action": ["s3:GetObject*"], "Resource": ["arn:aws:s3:::photos/incoming/*"]},
    ]


@given(st.lists(ROWS, min_size=1, max_size=3))
def test_clicks_become_a_policy_and_the_policy_becomes_clicks(rows: list[Clicks]) -> None:
    text = text_of(rows)
    assert parse_policy(text, has_principals=False).statements
    again = rows_of(text)
    assert again is not None
    assert text_of(again) == text


@pytest.mark.parametrize(
    "text",
    [
        "", "{", "[]", "3", '{"Statement": []}', '{"Statement": 5}', '{"Statement": [{}]}', "[" * 5000,
        text_of([Clicks(("read",))]).replace("Allow", "Deny"),
        text_of([Clicks(("read",))]).replace('"Version"', '"Id": "mine", "Version"'),
        *(ready_made(name) for name in ACTIONS),
    ],
)  # fmt: skip
def test_what_clicks_cannot_say_stays_text(text: str) -> None:
    assert rows_of(text) is None
