"""MinIO's conditions and variables as ours.        Floor: policy (pure). Called by: minio_statements.

Law: a condition that MinIO accepts holds for the same requests as there. One that it refuses has Amazon's meaning if
Amazon knows its key, and is refused otherwise.
Source: the behaviour of MinIO RELEASE.2025-01-20, as `make minio-policies` compares it.
"""

import binascii
import operator
import re
from base64 import b64decode
from collections.abc import Callable, Mapping
from typing import Final

from msgspec.structs import replace

from mys3d.messages import Message
from mys3d.policy import claims, of_buckets
from mys3d.policy.conditions import OPERATORS, Condition, Operator, Value, parsing_condition
from mys3d.policy.minio_facts import FIRST, PREFIX
from mys3d.policy.wildcards import Facts, Pattern, Variable, marked, pattern_of
from mys3d.policy.work import Steps

_CLAIMS: Final = """
    address aud birthdate client_id email family_name gender given_name iss jti middle_name name nickname phone_number
    picture preferred_username profile scope sub upn website
"""


def _same(*keys: str) -> dict[str, str]:
    return {key: key.lower() for key in keys}


def _different(*keys: str) -> dict[str, str]:
    """MinIO ignores the service: aws:groups, jwt:groups and ldap:groups are one key."""
    return {key: PREFIX + key.partition(":")[2] for key in keys}


# MinIO's keys, and ours that have their values. Only these may be variables; any other ${...} is plain text there.
_VARIABLES: Final[Mapping[str, str]] = {
    **_same("aws:SourceIp", "aws:SecureTransport", "aws:CurrentTime", "aws:EpochTime", "s3:x-amz-content-sha256"),
    **_same(*(claims.PREFIX + name for name in _CLAIMS.split())),
    **_different("aws:Referer", "aws:UserAgent", "aws:principaltype", "aws:userid", "aws:username", "aws:groups"),
    **_different("s3:signatureversion", "s3:authType", "s3:signatureAge", "s3:LocationConstraint"),
    **_different("jwt:groups", "ldap:user", "ldap:username", "ldap:groups"),
}
_KEYS: Final[Mapping[str, str]] = {
    **_VARIABLES,
    **_same("s3:prefix", "s3:delimiter", "s3:max-keys"),
    **_same("s3:x-amz-metadata-directive", "s3:x-amz-storage-class"),
    **_same(*(f"s3:x-amz-server-side-encryption{end}" for end in ("", "-customer-algorithm", "-aws-kms-key-id"))),
    **_different("s3:versionid", "s3:ExistingObjectTag", "s3:RequestObjectTag", "s3:RequestObjectTagKeys"),
    **_different("s3:x-amz-copy-source"),
    **_different("s3:object-lock-mode", "s3:object-lock-legal-hold", "s3:object-lock-retain-until-date"),
    **_different("s3:object-lock-remaining-retention-days", "svc:DurationSeconds", "sts:DurationSeconds"),
}
_VARIABLE: Final = re.compile(r"\$\{([^${}]{1,64})\}")
_INTEGER: Final = re.compile(r"[+-]?[0-9]{1,18}")
_TRUTHS: Final = {"1": True, "t": True, "true": True, "0": False, "f": False, "false": False}
_ORDERS: Final[Mapping[str, Callable[[float, float], bool]]] = {
    "Equals": operator.eq,
    "NotEquals": operator.ne,
    "LessThan": operator.lt,
    "LessThanEquals": operator.le,
    "GreaterThan": operator.gt,
    "GreaterThanEquals": operator.ge,
}


def pattern_for(text: str, *, has_wildcards: bool) -> Pattern:
    """A text with MinIO's variables. One without a value stays as it is written."""
    pieces: list[str | Variable] = []
    for index, piece in enumerate(_VARIABLE.split(text)):
        written = f"${{{piece}}}" if index % 2 else piece
        key = _VARIABLES.get(piece) if index % 2 else None
        if key is None:
            pieces.append(marked(written) if has_wildcards else written)
        else:
            pieces.append(Variable(key.replace(PREFIX, PREFIX + FIRST), written))
    return replace(pattern_of(pieces), counts_bytes=has_wildcards and "?" in text)


def translating_condition(name: str, key: str, texts: tuple[str, ...]) -> Steps[Condition]:
    """One key of one operator. Raises ValueError."""
    quantifier, _, plain = name.rpartition(":")
    start, slash, tag = key.partition("/")
    is_known = start in _KEYS and quantifier in ("", "ForAllValues", "ForAnyValue")
    ours = _KEYS[start] + slash + tag if is_known else ""
    words = f"{name} {key} {', '.join(texts)}"
    yield 8 + len(texts) // 4
    if is_known and plain in _OF_TEXTS:
        compare = _OF_TEXTS[plain]
        if compare.is_negated:  # MinIO negates the whole test, and not each comparison
            quantifier = "ForAnyValue" if quantifier == "ForAllValues" else ""
        values: list[Value] = []
        for text in texts:
            values.append(compare.read(text, True))
            yield 6 + len(text) // 8 + 4 * text.count("$")
        return Condition(ours, compare, tuple(values), quantifier, False, words, keeps_empty=True)
    if is_known and plain in _OF_ONE_VALUE and len(texts) == 1:
        compare, if_exists = _OF_ONE_VALUE[plain], plain.endswith("IfExists")
        return Condition(ours, compare, (compare.read(texts[0], False),), "", if_exists, words, keeps_empty=True)
    if is_known and plain == "Null" and len(texts) == 1:
        return Condition(ours, None, (_truth(texts[0]),), "", False, words, keeps_empty=True)
    if is_known and plain in ("IpAddress", "NotIpAddress"):  # MinIO adds /32 to addresses of IPv6 too
        name, texts = plain, tuple(text if "/" in text else f"{text}/32" for text in texts)
    condition = yield from parsing_condition(name, key, texts, has_variables=True)
    if not (is_known or _is_amazons(key)):
        raise ValueError(Message("policy.minio-key", found=key))
    return replace(condition, key=ours or condition.key)


def _is_amazons(key: str) -> bool:
    start, slash, _ = key.lower().partition("/")
    return start + slash in of_buckets.KEYS or start.startswith((claims.PREFIX, "iam:", "sts:"))


def _literal(text: str, _: bool) -> Pattern:
    return pattern_for(text, has_wildcards=False)


def _wild(text: str, _: bool) -> Pattern:
    return pattern_for(text, has_wildcards=True)


def _decoded(text: str, _: bool) -> Pattern:
    try:
        return _literal(b64decode(text, validate=True).decode(), True)
    except (binascii.Error, ValueError) as error:
        raise ValueError(Message("policy.base64-text", found=text)) from error


def _truth(text: str) -> bool:
    if text.lower() not in _TRUTHS:
        raise ValueError(Message("policy.boolean", found=text))
    return _TRUTHS[text.lower()]


def _truth_as_written(text: str, _: bool) -> Pattern:
    """MinIO accepts "False", and compares it with "false" letter by letter."""
    _truth(text)
    return pattern_of([text])


def _is_equal_in_lower_case(wanted: Value, value: str, facts: Facts) -> bool:
    assert isinstance(wanted, Pattern)
    text = wanted.text(facts, 2 * len(value))  # `lower` makes at most two characters of one
    return text is not None and text.lower() == value.lower()


def _of_integers(holds: Callable[[float, float], bool]) -> Operator:
    def compare(wanted: Value, value: str, _: Facts) -> bool:
        assert isinstance(wanted, float)
        return _INTEGER.fullmatch(value) is not None and holds(float(value), wanted)

    return Operator(OPERATORS["NumericEquals"].read, compare)


def _is_another_date(wanted: Value, value: str, facts: Facts) -> bool:
    return any(OPERATORS[name].compare(wanted, value, facts) for name in ("DateLessThan", "DateGreaterThan"))


_EQUAL: Final = OPERATORS["StringEquals"].compare
_LIKE: Final = OPERATORS["StringLike"].compare
_OF_TEXTS: Final[Mapping[str, Operator]] = {
    "StringEquals": Operator(_literal, _EQUAL),
    "StringNotEquals": Operator(_literal, _EQUAL, is_negated=True),
    "StringEqualsIgnoreCase": Operator(_literal, _is_equal_in_lower_case),
    "StringNotEqualsIgnoreCase": Operator(_literal, _is_equal_in_lower_case, is_negated=True),
    "StringLike": Operator(_wild, _LIKE),
    "StringNotLike": Operator(_wild, _LIKE, is_negated=True),
    "BinaryEquals": Operator(_decoded, _EQUAL),
}
# None of these is negated: at MinIO NumericNotEquals and DateNotEquals fail for a key without a value.
_OF_ONE_VALUE: Final[Mapping[str, Operator]] = {
    **{f"Numeric{name}": _of_integers(holds) for name, holds in _ORDERS.items()},
    "NumericGreaterThanIfExists": _of_integers(operator.gt),
    **{f"Date{name}": OPERATORS[f"Date{name}"] for name in _ORDERS},
    "DateNotEquals": Operator(OPERATORS["DateEquals"].read, _is_another_date),
    "Bool": Operator(_truth_as_written, _EQUAL),
}
