"""Each condition operator, with the key absent, with one value and with several."""

import pytest

from mys3d.policy.conditions import OPERATORS, parsing_condition
from mys3d.policy.work import finish


def parse_condition(*arguments, has_variables):
    return finish(parsing_condition(*arguments, has_variables=has_variables))


def holds(name, wanted, *found):
    condition = parse_condition(name, "aws:Key", wanted if isinstance(wanted, tuple) else (wanted,), has_variables=True)
    return finish(condition.holding({"aws:key": found or None}.get))


@pytest.mark.parametrize(
    ("name", "wanted", "yes", "no"),
    [
        ("StringEquals", "Ann", "Ann", "ann"),
        ("StringEquals", "a*", "a*", "ab"),
        ("StringEqualsIgnoreCase", "Ann", "aNN", "bob"),
        ("StringLike", "a*b?", "axxbc", "axxb"),
        ("NumericEquals", "10", "10.0", "11"),
        ("NumericLessThan", "10", "9", "10"),
        ("NumericLessThanEquals", "10", "10", "10.5"),
        ("NumericGreaterThan", "10", "11", "10"),
        ("NumericGreaterThanEquals", "10", "10", "ten"),
        ("DateEquals", "2026-01-31T00:00:00Z", "1769817600", "2026-01-31T00:00:01Z"),
        ("DateLessThan", "2026-01-31", "2026-01-30T23:59:59Z", "2026-01-31T00:00:00Z"),
        ("DateGreaterThan", "1769817600", "2026-01-31T02:00:00+01:00", "2026-01-31T00:00:00+01:00"),
        ("Bool", "true", "true", "false"),
        ("BinaryEquals", "aGk=", "hi", "aGk="),
        ("IpAddress", "192.0.2.0/24", "192.0.2.7", "192.0.3.7"),
        ("IpAddress", "192.0.2.7", "::ffff:192.0.2.7", "unknown"),
        ("IpAddress", "2001:db8::/32", "2001:db8::1", "192.0.2.7"),
        ("ArnLike", "arn:aws:iam::*:user/a*", "arn:aws:iam::1:user/ann", "arn:aws:iam:x:y:1:user/ann"),
        ("ArnEquals", "arn:aws:s3:::b/*", "arn:aws:s3:::b/k:1", "arn:aws:s3::b/k"),
    ],
)
def test_a_value_is_compared(name, wanted, yes, no):
    assert holds(name, wanted, yes)
    assert not holds(name, wanted, no)
    assert not holds(name, wanted), "a key without a value never matches"
    assert holds(f"{name}IfExists", wanted)
    assert not holds(f"{name}IfExists", wanted, no)


@pytest.mark.parametrize("name", [name for name, operator in OPERATORS.items() if operator.is_negated])
def test_a_negated_operator_holds_where_its_opposite_does_not(name):
    wanted = {"Numeric": "1", "Date": "1", "NotIp": "192.0.2.1", "Arn": "arn:aws:s3:::a"}
    value = next((text for start, text in wanted.items() if name.startswith(start)), "a")
    assert not holds(name, value, value)
    assert holds(name, value), "a key without a value is not equal to anything"
    assert not holds(name, (value, value), value), "none of several values may match"


@pytest.mark.parametrize(
    ("name", "found", "is_so"),
    [
        ("ForAllValues:StringEquals", (), True),
        ("ForAllValues:StringEquals", ("a", "b"), True),
        ("ForAllValues:StringEquals", ("a", "c"), False),
        ("ForAnyValue:StringEquals", (), False),
        ("ForAnyValue:StringEquals", ("a", "c"), True),
        ("ForAnyValue:StringEquals", ("c", "d"), False),
        ("ForAllValues:StringNotEquals", ("c", "d"), True),
        ("ForAllValues:StringNotEquals", ("a", "d"), False),
        ("ForAnyValue:StringNotEquals", ("a", "d"), True),
        ("ForAnyValue:StringNotEquals", ("a", "b"), False),
    ],
)
def test_several_values_of_a_request_are_compared_one_by_one(name, found, is_so):
    assert holds(name, ("a", "b"), *found) is is_so


def test_a_key_of_several_values_needs_a_set_operator():
    for name in ("ForAllValues:StringLike", "ForAnyValue:StringNotEqualsIfExists", "Null"):
        assert parse_condition(name, "s3:RequestObjectTagKeys", ("true",), has_variables=True)
    with pytest.raises(ValueError, match="expected ForAllValues:StringLike or ForAnyValue:StringLike"):
        parse_condition("StringLike", "s3:RequestObjectTagKeys", ("a",), has_variables=True)


def test_null_says_whether_a_key_has_a_value():
    assert holds("Null", "true")
    assert not holds("Null", "true", "x")
    assert holds("Null", "false", "x")


def test_an_empty_value_is_null_and_still_equal_to_an_empty_text():
    assert holds("Null", "true", "")
    assert not holds("Null", "false", "")
    assert holds("ForAllValues:StringEquals", "a", "")
    assert not holds("ForAnyValue:StringNotEquals", "a", "")
    assert holds("StringEquals", "", "")
    assert not holds("StringEqualsIfExists", "a", "")


@pytest.mark.parametrize(
    ("name", "wanted", "fault"),
    [
        ("StringIs", "a", "expected a condition operator such as StringEquals, found StringIs"),
        ("ForSome:StringEquals", "a", "expected ForAllValues: or ForAnyValue:"),
        ("NumericEquals", "ten", "expected a number, found ten"),
        ("NumericEquals", "nan", "expected a number"),
        ("DateEquals", "yesterday", "expected a date"),
        ("Bool", "maybe", "expected true or false"),
        ("Null", "maybe", "expected true or false"),
        ("BinaryEquals", "?", "expected Base64"),
        ("IpAddress", "10.0.0.0/99", "expected an address or a range"),
        ("ArnLike", "bucket", "expected an ARN"),
    ],
)
def test_what_cannot_be_compared_is_refused(name, wanted, fault):
    with pytest.raises(ValueError, match=fault):
        holds(name, wanted)
