"""CORS: which pages of other origins may use a bucket.

Invariant: the first rule that matches decides, and the response names only what that rule allows; without these headers
a browser hides the response from the page. No rule gives access: permissions are checked as for any other request.
Source: S3 User Guide, "Using cross-origin resource sharing (CORS)"; S3 API, PutBucketCors; Fetch, "CORS protocol".
"""

import re
from collections.abc import Sequence
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.cors import CorsRule
from mys3d.s3.message import CONTROL
from mys3d.s3.schema import Element

BUCKET: Final = "BUCKET"  # the resource that has rules, as errors name it
METHODS: Final = ("GET", "PUT", "POST", "DELETE", "HEAD")  # S3 API, CORSRule, AllowedMethod
_HEADER_NAME: Final = re.compile(r"[!#$%&'+.^_`|~0-9A-Za-z-]+")  # RFC 9110, 5.6.2, without the wildcard
_AGE_STOP: Final = 2**31  # S3 API, MaxAgeSeconds: an integer of 32 bits

_VARY: Final = (b"vary", b"Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
_ANY: Final = "*"
_READABLE: Final = ("*", "ETag", "x-amz-version-id", "x-amz-request-id")  # with credentials, "*" is no wildcard
_NOT_ENABLED: Final = "CORSResponse: CORS is not enabled for this bucket."
_NOT_ALLOWED: Final = (
    "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / "
    "Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec."
)  # Amazon's words, with their misspelling: people search for them, and the tests of minio-go compare them

Headers = list[tuple[bytes, bytes]]


class CORSRule(msgspec.Struct, frozen=True):
    methods: Annotated[tuple[str, ...], Element("AllowedMethod")]
    origins: Annotated[tuple[str, ...], Element("AllowedOrigin")]
    headers: Annotated[tuple[str, ...], Element("AllowedHeader")] = ()
    exposed: Annotated[tuple[str, ...], Element("ExposeHeader")] = ()
    max_age_seconds: Annotated[int | None, Element("MaxAgeSeconds")] = None
    id: Annotated[str, Element("ID")] = ""


class CORSConfiguration(msgspec.Struct, frozen=True):
    rules: Annotated[tuple[CORSRule, ...], Element("CORSRule")]


def rules_of(configuration: CORSConfiguration) -> tuple[CorsRule, ...]:
    """Raises S3Error."""
    rules = tuple(map(_rule, configuration.rules))
    check(rules)
    return rules


def _rule(request: CORSRule) -> CorsRule:
    return CorsRule(
        _stripped(request.methods),
        _stripped(request.origins),
        _stripped(request.headers),
        _stripped(request.exposed),
        request.max_age_seconds,
        request.id,
    )


def _stripped(texts: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(text.strip() for text in texts)


def check(rules: Sequence[CorsRule]) -> None:
    """Raises S3Error: MalformedXML, InvalidRequest."""
    if not rules:
        raise S3Error("MalformedXML")
    if len(rules) > limits.cors_rules_max:
        raise S3Error(
            "InvalidRequest",
            Message("s3_settings.cors-rules", most=limits.cors_rules_max),
        )
    for rule in rules:
        _check_rule(rule)


def _check_rule(rule: CorsRule) -> None:
    if not rule.methods or not rule.origins or (rule.max_age_seconds or 0) >= _AGE_STOP:
        raise S3Error("MalformedXML")
    if len(rule.id) > limits.cors_rule_id_chars_max:
        raise S3Error("InvalidRequest", Message("s3_settings.cors-id", most=limits.cors_rule_id_chars_max))
    for method in rule.methods:
        if method not in METHODS:
            raise S3Error("InvalidRequest", Message("s3_settings.cors-method", method=method))
    for name, patterns in (("AllowedOrigin", rule.origins), ("AllowedHeader", rule.headers)):
        for pattern in patterns:
            if pattern.count(_ANY) > 1:
                raise S3Error("InvalidRequest", Message("s3_settings.cors-wildcards", name=name, pattern=pattern))
    for name in rule.exposed:
        if _ANY in name:
            raise S3Error("InvalidRequest", Message("s3_settings.cors-exposed-wildcard", name=name))
        if _HEADER_NAME.fullmatch(name) is None:
            raise S3Error("InvalidRequest", Message("s3_settings.cors-exposed-name", name=name))


def rule_for(origins: tuple[str, ...]) -> CorsRule:
    """Pages of these origins may send and read anything. For buckets without rules."""
    return CorsRule(METHODS, origins, (_ANY,), _READABLE)


def requested_headers(text: str | None) -> tuple[str, ...]:
    """The names in Access-Control-Request-Headers, in lower case. Raises S3Error BadRequest when there are too many."""
    names = tuple(name.strip().lower() for name in (text or "").split(",", limits.cors_requested_headers_max))
    if "," in names[-1]:
        raise S3Error(
            "BadRequest", f"Access-Control-Request-Headers has at most {limits.cors_requested_headers_max} names."
        )
    return tuple(dict.fromkeys(name for name in names if name))


def preflight(
    rules: Sequence[CorsRule], origin: str, method: str, requested: Sequence[str], resource: str = BUCKET
) -> Headers:
    """Return the response headers that let a browser send `method` with the headers `requested`.

    `resource`: its type, as errors name it.
    Raises S3Error: AccessForbidden, BadRequest (a method that no rule can have, or too many headers).
    """
    if not rules:
        raise S3Error("AccessForbidden", _NOT_ENABLED, Method=method, ResourceType=BUCKET)
    if method not in METHODS:
        raise S3Error("BadRequest", f"Access-Control-Request-Method is one of {', '.join(METHODS)}.")
    if len(requested) * sum([len(rule.headers) for rule in rules]) > limits.cors_comparisons_max:
        raise S3Error("BadRequest", f"{len(requested)} headers are too many for the rules of this bucket.")
    found = find(rules, origin, method, requested)
    if found is None:
        raise S3Error("AccessForbidden", _NOT_ALLOWED, Method=method, ResourceType=resource)
    headers = _headers_of(found, origin)
    if requested:
        headers.append((b"access-control-allow-headers", ", ".join(requested).encode()))
    return [*headers, _VARY]


def answered(rules: Sequence[CorsRule], origin: str, method: str) -> Headers:
    """Return the CORS headers of a response to a page. A bucket with rules always sends Vary, for caches."""
    if not rules:
        return []
    found = find(rules, origin, method, ())
    return [*([] if found is None else _headers_of(found, origin)), _VARY]


def find(rules: Sequence[CorsRule], origin: str, method: str, requested: Sequence[str]) -> CorsRule | None:
    """The first rule that has the method, the origin and every header."""
    if CONTROL.search(origin) is not None:  # it would be sent back in a header
        return None
    for rule in rules:
        if method in rule.methods and _has(rule.origins, origin) and _has_all(rule.headers, requested):
            return rule
    return None


def _headers_of(rule: CorsRule, origin: str) -> Headers:
    is_any = _ANY in rule.origins
    headers = [
        ("access-control-allow-origin", _ANY if is_any else origin),
        ("access-control-allow-methods", ", ".join(rule.methods)),
    ]
    if not is_any:  # Fetch standard: credentials need an origin by name, not "*"
        headers.append(("access-control-allow-credentials", "true"))
    if rule.exposed:
        headers.append(("access-control-expose-headers", ", ".join(rule.exposed)))
    if rule.max_age_seconds is not None:
        headers.append(("access-control-max-age", str(rule.max_age_seconds)))
    return [(name.encode(), value.encode("latin-1")) for name, value in headers]


def _has_all(patterns: Sequence[str], names: Sequence[str]) -> bool:
    """Compare header names without regard to case; `names` are in lower case."""
    if not names or _ANY in patterns:
        return True
    lower = [pattern.lower() for pattern in patterns]
    return all(_has(lower, name) for name in names)


def _has(patterns: Sequence[str], text: str) -> bool:
    return any(_fits(pattern, text) for pattern in patterns)


def _fits(pattern: str, text: str) -> bool:
    head, star, tail = pattern.partition(_ANY)
    if not star:
        return pattern == text
    return len(text) >= len(head) + len(tail) and text.startswith(head) and text.endswith(tail)
