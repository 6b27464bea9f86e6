"""Wildcards and variables, against what their documentation says in plain words."""

from fnmatch import fnmatchcase

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mys3d.policy.wildcards import matches, parse_pattern

FACTS = {"aws:username": ("ann",), "aws:tagkeys": ("a", "b"), "s3:prefix": ("*",), "aws:referer": ("",)}


def is_like(pattern, text):
    read = parse_pattern(pattern, has_wildcards=True, has_variables=True).text(FACTS.get, len(text))
    return read is not None and matches(read, text)


@given(st.text("ab*?", max_size=12), st.text("ab", max_size=12))
def test_wildcards_are_those_of_a_shell(pattern, text):
    assert is_like(pattern, text) == fnmatchcase(text, pattern)


@pytest.mark.parametrize(
    ("pattern", "text", "is_match"),
    [
        ("home/${aws:username}/*", "home/ann/x", True),
        ("home/${aws:username}/*", "home/bob/x", False),
        ("home/${aws:missing}/*", "home//x", False),
        ("home/${aws:missing, 'guest'}/*", "home/guest/x", True),
        ("${aws:TagKeys}", "a", False),  # which of them?
        ("home/${aws:Referer}*", "home/ann", False),  # an empty value is none
        ("home/${aws:Referer, 'guest'}", "home/guest", True),
        ("${*}${?}${$}", "*?$", True),
        ("${*}", "x", False),
        ("${s3:prefix}", "x", False),  # what a client says is no wildcard
        ("${s3:prefix}", "*", True),
    ],
)
def test_variables_stand_for_what_a_request_says(pattern, text, is_match):
    assert is_like(pattern, text) is is_match


@pytest.mark.parametrize(
    ("pattern", "fault"),
    [
        ("a${aws:username", r"expected } after \$\{aws:username"),
        ("${username}", r"expected a condition key such as \$\{aws:username\}, found \$\{username\}"),
        ("${aws:username, guest}", "expected a default in single quotes"),
    ],
)
def test_a_variable_that_is_none_is_refused(pattern, fault):
    with pytest.raises(ValueError, match=fault):
        parse_pattern(pattern, has_wildcards=True, has_variables=True)


def test_without_variables_a_dollar_is_a_dollar():
    assert parse_pattern("${aws:username}", has_wildcards=True, has_variables=False).text(FACTS.get, 0) == (
        "${aws:username}"
    )
