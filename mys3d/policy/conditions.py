"""Conditions of a policy's statement: when does it apply?

Invariant: a condition is read once, and evaluated as the IAM documentation says for keys without a value, with one, and
with several. A key that Amazon knows and this store never sets has no value.
Source: IAM User Guide, "IAM JSON policy elements: Condition operators", "Creating a condition with multiple keys or
values"; Service Authorization Reference, "Condition keys for Amazon S3".
"""

import binascii
import re
from base64 import b64decode
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from math import isfinite
from typing import Final

import msgspec

from mys3d.messages import Message
from mys3d.policy.wildcards import ARN_PARTS, Facts, Match, Pattern, in_bytes, match, match_arn, parse_pattern
from mys3d.policy.work import Steps

_SEVERAL: Final = frozenset(("s3:requestobjecttagkeys",))  # keys that may have several values
# Keys whose values no caller chooses. Not the id of an encryption key, which is a header that anyone can send.
_NARROW: Final = frozenset(
    (
        "aws:principalorgid", "aws:sourcearn", "aws:sourceaccount", "aws:sourceowner", "aws:sourcevpc",
        "aws:sourcevpce", "aws:userid", "aws:username", "s3:dataaccesspointaccount", "s3:dataaccesspointarn",
    )
)  # fmt: skip
_OF_ACCOUNTS: Final = frozenset(("aws:principalaccount", "aws:principalarn", "aws:userid"))
_IN_ACCOUNT: Final = re.compile(r"arn:aws:(iam|sts)::[0-9]{12}:")
_FOLDED_CHARS_MAX: Final = 3  # that `casefold` makes of one

Value = Pattern | float | bool | bytes | IPv4Network | IPv6Network


class Operator(msgspec.Struct, frozen=True):
    """`read` takes a value of the policy and whether it may have variables, and raises ValueError; `compare` holds a
    value of the request against it."""

    read: Callable[[str, bool], Value]
    compare: Callable[[Value, str, Facts], Match]
    is_negated: bool = False


class Condition(msgspec.Struct, frozen=True, gc=False):
    """One key of one operator."""

    key: str  # in lower case
    operator: Operator | None  # None: Null, which asks whether the key has no value
    values: tuple[Value, ...]
    quantifier: str  # ForAllValues, ForAnyValue, or empty
    if_exists: bool
    words: str  # as people read it in a reason
    is_narrow: bool = False  # it lets through few callers, whom its author knows. Source: as `Statement.is_public`
    names_account: bool = False  # it lets through only callers of accounts that it names
    keeps_empty: bool = False  # an empty text is a value like any other, as at MinIO

    def holding(self, facts: Facts) -> Steps[bool]:
        """Whether a request meets it."""
        found = facts(self.key) or ()
        yield 2 + len(found) // 64
        is_null = not (found if self.keeps_empty else any(found))  # an empty text is null, as a missing key is
        if self.operator is None:
            return is_null in self.values
        if is_null and self.quantifier:
            return self.quantifier == "ForAllValues"
        if not found:
            return self.if_exists or self.operator.is_negated
        compare, is_negated = self.operator.compare, self.operator.is_negated
        is_all = self.quantifier == "ForAllValues" or (is_negated and not self.quantifier)
        for value in found:
            is_met, work = False, len(value) // 64
            for wanted in self.values:
                yield work + (wanted.work if isinstance(wanted, Pattern) else 1)
                outcome = compare(wanted, value, facts)
                if outcome if isinstance(outcome, bool) else (yield from outcome):
                    is_met = True
                    break
            if (is_met != is_negated) != is_all:
                return not is_all
        return is_all


def parsing_condition(name: str, key: str, texts: tuple[str, ...], *, has_variables: bool) -> Steps[Condition]:
    """Read one key of an operator as the policy writes both. Raises ValueError."""
    quantifier, colon, operator_name = name.rpartition(":")
    if colon and quantifier not in ("ForAllValues", "ForAnyValue"):
        raise ValueError(Message("policy.quantifier", found=quantifier))
    words, key = f"{name} {key} {', '.join(texts)}", key.lower()
    yield 6 + len(texts) // 4
    if operator_name == "Null":
        return Condition(key, None, tuple({_truth(text, False): None for text in texts}), "", False, words)
    plain = operator_name.removesuffix("IfExists")
    operator = OPERATORS.get(plain)
    if operator is None:
        raise ValueError(Message("policy.operator", found=name))
    if not quantifier and key in _SEVERAL:
        raise ValueError(Message("policy.needs-quantifier", name=name))
    values: list[Value] = []
    is_narrow = names_account = not (operator.is_negated or plain != operator_name or quantifier == "ForAllValues")
    for text in texts:
        value = operator.read(text, has_variables)
        values.append(value)
        is_narrow, names_account = is_narrow and _is_narrow(key, value), names_account and _is_account(key, value)
        yield 2 + 2 * value.work if isinstance(value, Pattern) else 12
    return Condition(key, operator, tuple(values), quantifier, plain != operator_name, words, is_narrow, names_account)


def _is_narrow(key: str, value: Value) -> bool:
    if key == "aws:sourceip" and isinstance(value, IPv4Network | IPv6Network):
        return value.prefixlen >= (8 if isinstance(value, IPv4Network) else 32) or value.is_private
    return key in _NARROW and isinstance(value, Pattern) and value.is_fixed


def _is_account(key: str, value: Value) -> bool:
    if key not in _OF_ACCOUNTS or not isinstance(value, Pattern):
        return False
    return value.is_fixed or _IN_ACCOUNT.match(value.widest) is not None


# --- values -----------------------------------------------------------------------------------------------------
def _literal(text: str, has_variables: bool) -> Pattern:
    return parse_pattern(text, has_wildcards=False, has_variables=has_variables)


def _wild(text: str, has_variables: bool) -> Pattern:
    return parse_pattern(text, has_wildcards=True, has_variables=has_variables)


def _arn(text: str, has_variables: bool) -> Pattern:
    if text != "*" and text.count(":") < ARN_PARTS - 1:
        raise ValueError(Message("policy.arn", found=text))
    return _wild(text, has_variables)


def _number(text: str, _: bool) -> float:
    found = _numeric(text)
    if found is None:
        raise ValueError(Message("policy.number", found=text))
    return found


def _moment(text: str, _: bool) -> float:
    found = _instant(text)
    if found is None:
        raise ValueError(Message("policy.date", found=text))
    return found


def _truth(text: str, _: bool) -> bool:
    if text.lower() not in ("true", "false"):
        raise ValueError(Message("policy.boolean", found=text))
    return text.lower() == "true"


def _binary(text: str, _: bool) -> bytes:
    try:
        return b64decode(text, validate=True)
    except (binascii.Error, ValueError) as error:
        raise ValueError(Message("policy.base64", found=text)) from error


def _network(text: str, _: bool) -> IPv4Network | IPv6Network:
    try:
        return ip_network(text, strict=False)
    except ValueError as error:
        raise ValueError(Message("policy.network", found=text)) from error


def _numeric(text: str) -> float | None:
    try:
        found = float(text)
    except ValueError:
        return None
    return found if isfinite(found) else None


def _instant(text: str) -> float | None:
    """Seconds since 1970. A date without a zone is UTC."""
    if text.isdecimal():
        return _numeric(text)
    try:
        found = datetime.fromisoformat(text)
    except ValueError:
        return None
    return (found if found.tzinfo else found.replace(tzinfo=UTC)).timestamp()


@lru_cache(maxsize=256)  # a client sends more than one request
def _address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        found = ip_address(text)
    except ValueError:
        return None
    return found.ipv4_mapped or found if isinstance(found, IPv6Address) else found


# --- comparisons ------------------------------------------------------------------------------------------------
def _is_equal(wanted: Value, value: str, facts: Facts) -> bool:
    assert isinstance(wanted, Pattern)
    return wanted.text(facts, len(value)) == value


def _is_equal_in_any_case(wanted: Value, value: str, facts: Facts) -> bool:
    assert isinstance(wanted, Pattern)
    text = wanted.text(facts, _FOLDED_CHARS_MAX * len(value))
    return text is not None and text.casefold() == value.casefold()


def _is_like(wanted: Value, value: str, facts: Facts) -> Match:
    assert isinstance(wanted, Pattern)
    text = wanted.text(facts, len(value))
    if text is None:
        return False
    return match(in_bytes(text), in_bytes(value)) if wanted.counts_bytes else match(text, value)


def _is_like_arn(wanted: Value, value: str, facts: Facts) -> Match:
    assert isinstance(wanted, Pattern)
    text = wanted.text(facts, len(value))
    return text is not None and match_arn(text, value)


def _compared(read: Callable[[str], float | None], holds: Callable[[float, float], bool]) -> Callable[..., bool]:
    def compare(wanted: Value, value: str, _: Facts) -> bool:
        assert isinstance(wanted, float)
        found = read(value)
        return found is not None and holds(found, wanted)

    return compare


def _is_truth(wanted: Value, value: str, _: Facts) -> bool:
    return value.lower() == ("true" if wanted else "false")


def _is_binary(wanted: Value, value: str, _: Facts) -> bool:
    """Only the value in the policy is in Base64."""
    return value.encode(errors="surrogatepass") == wanted


def _is_within(wanted: Value, value: str, _: Facts) -> bool:
    assert isinstance(wanted, IPv4Network | IPv6Network)
    found = _address(value)
    return found is not None and found in wanted


def _ordered(kind: str, read: Callable[[str, bool], Value], of: Callable[[str], float | None]) -> dict[str, Operator]:
    """The six comparisons of numbers or dates."""
    return {
        f"{kind}Equals": Operator(read, _compared(of, float.__eq__)),
        f"{kind}NotEquals": Operator(read, _compared(of, float.__eq__), is_negated=True),
        f"{kind}LessThan": Operator(read, _compared(of, float.__lt__)),
        f"{kind}LessThanEquals": Operator(read, _compared(of, float.__le__)),
        f"{kind}GreaterThan": Operator(read, _compared(of, float.__gt__)),
        f"{kind}GreaterThanEquals": Operator(read, _compared(of, float.__ge__)),
    }


OPERATORS: Final[Mapping[str, Operator]] = {
    "StringEquals": Operator(_literal, _is_equal),
    "StringNotEquals": Operator(_literal, _is_equal, is_negated=True),
    "StringEqualsIgnoreCase": Operator(_literal, _is_equal_in_any_case),
    "StringNotEqualsIgnoreCase": Operator(_literal, _is_equal_in_any_case, is_negated=True),
    "StringLike": Operator(_wild, _is_like),
    "StringNotLike": Operator(_wild, _is_like, is_negated=True),
    **_ordered("Numeric", _number, _numeric),
    **_ordered("Date", _moment, _instant),
    "Bool": Operator(_truth, _is_truth),
    "BinaryEquals": Operator(_binary, _is_binary),
    "IpAddress": Operator(_network, _is_within),
    "NotIpAddress": Operator(_network, _is_within, is_negated=True),
    "ArnEquals": Operator(_arn, _is_like_arn),
    "ArnLike": Operator(_arn, _is_like_arn),
    "ArnNotEquals": Operator(_arn, _is_like_arn, is_negated=True),
    "ArnNotLike": Operator(_arn, _is_like_arn, is_negated=True),
}
