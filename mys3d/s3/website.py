"""Websites in buckets: what is configured, and where a request is sent.

Invariant: a configuration is refused as a whole when some part of it would never have an effect. What a visitor sends
is text in every page and in every header.
Source: S3 API, PutBucketWebsite; S3 User Guide, "Hosting a static website using Amazon S3", "Configuring a redirect".
"""

import re
from collections.abc import Mapping
from html import escape
from http import HTTPStatus
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.registry.documents import Document
from mys3d.s3 import uri
from mys3d.s3.schema import Element

_HOST: Final = re.compile(r"[A-Za-z0-9._-]{1,253}(:[0-9]{1,5})?")
_LONE_PERCENT: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")
_DELIMITERS: Final = "/?#:@!$&'()*+,;=%"  # RFC 3986, 2.2, without the brackets of a host; and the sign of an escape
_REDIRECTS: Final = frozenset(("301", "302", "303", "304", "305", "307", "308"))


class ErrorDocument(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")]


class IndexDocument(msgspec.Struct, frozen=True):
    suffix: Annotated[str, Element("Suffix")]


class RedirectAllRequestsTo(msgspec.Struct, frozen=True):
    host: Annotated[str, Element("HostName")]
    protocol: Annotated[str | None, Element("Protocol")] = None


class Condition(msgspec.Struct, frozen=True):
    error: Annotated[str | None, Element("HttpErrorCodeReturnedEquals")] = None
    prefix: Annotated[str | None, Element("KeyPrefixEquals")] = None


class Redirect(msgspec.Struct, frozen=True):
    host: Annotated[str | None, Element("HostName")] = None
    code: Annotated[str | None, Element("HttpRedirectCode")] = None
    protocol: Annotated[str | None, Element("Protocol")] = None
    prefix: Annotated[str | None, Element("ReplaceKeyPrefixWith")] = None
    key: Annotated[str | None, Element("ReplaceKeyWith")] = None


class RoutingRule(msgspec.Struct, frozen=True):
    redirect: Annotated[Redirect, Element("Redirect")]
    condition: Annotated[Condition | None, Element("Condition")] = None


class RoutingRules(msgspec.Struct, frozen=True):
    rules: Annotated[tuple[RoutingRule, ...], Element("RoutingRule")]


class WebsiteConfiguration(msgspec.Struct, frozen=True):
    error: Annotated[ErrorDocument | None, Element("ErrorDocument")] = None
    index: Annotated[IndexDocument | None, Element("IndexDocument")] = None
    all_to: Annotated[RedirectAllRequestsTo | None, Element("RedirectAllRequestsTo")] = None
    routing: Annotated[RoutingRules | None, Element("RoutingRules")] = None


WEBSITE: Final = Document("website", WebsiteConfiguration)


def check(wanted: WebsiteConfiguration) -> None:
    """Raise S3Error InvalidArgument, InvalidRequest for what S3 would not serve."""
    if wanted.all_to is not None:
        if wanted != WebsiteConfiguration(all_to=wanted.all_to):
            why = Message("s3_settings.website-redirect-all")
            raise _invalid("RedirectAllRequestsTo", "not null", why)
        _check_place(wanted.all_to.host, wanted.all_to.protocol)
        return
    if wanted.index is None:
        why = Message("s3_settings.website-no-index")
        raise _invalid("IndexDocument", "null", why)
    if not wanted.index.suffix or "/" in wanted.index.suffix:
        raise _invalid("IndexDocument", wanted.index.suffix, Message("s3_settings.website-index"))
    if wanted.error is not None and not 1 <= len(wanted.error.key.encode()) <= limits.key_bytes_max:
        raise _invalid("ErrorDocument", wanted.error.key, Message("s3_settings.website-error-page"))
    rules = () if wanted.routing is None else wanted.routing.rules
    if len(rules) > limits.routing_rules_max:
        why = Message("s3_settings.website-rules", count=len(rules), most=limits.routing_rules_max)
        raise S3Error("InvalidRequest", why)
    for rule in rules:
        _check_rule(rule)


def _check_rule(rule: RoutingRule) -> None:
    redirect, condition = rule.redirect, rule.condition
    if condition == Condition():
        raise S3Error("InvalidRequest", Message("s3_settings.website-empty-condition"))
    if redirect == Redirect():
        raise S3Error("InvalidRequest", Message("s3_settings.website-empty-redirect"))
    if redirect.prefix is not None and redirect.key is not None:
        raise S3Error("InvalidRequest", Message("s3_settings.website-two-keys"))
    if redirect.code is not None and redirect.code not in _REDIRECTS:
        why = Message("s3_settings.website-redirect-code", code=redirect.code)
        raise S3Error("InvalidRequest", why)
    error = None if condition is None else condition.error
    if error is not None and not (len(error) == 3 and error.isascii() and error.isdigit() and error[0] in "45"):
        why = Message("s3_settings.website-error-code", code=error)
        raise S3Error("InvalidRequest", why)
    _check_place(redirect.host, redirect.protocol)


def _check_place(host: str | None, protocol: str | None) -> None:
    if host is not None and _HOST.fullmatch(host) is None:
        raise _invalid("HostName", host, Message("s3_settings.website-host"))
    if protocol not in (None, "http", "https"):
        raise S3Error("InvalidRequest", Message("s3_settings.website-protocol"))


def _invalid(name: str, value: str, message: Message) -> S3Error:
    return S3Error("InvalidArgument", message, ArgumentName=name, ArgumentValue=value)


def redirected(site: WebsiteConfiguration, key: str, error: int, origin: str) -> tuple[int, str] | None:
    """Status and address of the first rule that applies to a request; None: none does.

    `error`: the status that it would get; 0: nothing was looked for yet. `origin`: scheme and host of the request.
    """
    if site.all_to is not None:
        return 301, _address(origin, site.all_to.protocol, site.all_to.host, _encoded(key))
    for rule in () if site.routing is None else site.routing.rules:
        condition = rule.condition or Condition()
        if condition.error != (str(error) if error else None) or not key.startswith(condition.prefix or ""):
            continue
        found = rule.redirect
        if found.key is not None:
            path = _replacement(found.key)
        elif found.prefix is not None:
            path = _replacement(found.prefix) + _encoded(key.removeprefix(condition.prefix or ""))
        else:
            path = _encoded(key)
        return int(found.code or 301), _address(origin, found.protocol, found.host, path)
    return None


def _encoded(key: str) -> str:
    return uri.encode(key.encode(), safe="/")


def _replacement(text: str) -> str:
    """As in S3, the owner writes part of a URL and not a key: `#!/` begins a fragment, and `?page=` a query."""
    return uri.encode(_LONE_PERCENT.sub("%25", text).encode(), safe=_DELIMITERS)


def _address(origin: str, protocol: str | None, host: str | None, path: str) -> str:
    scheme, _, own = origin.partition("://")
    return f"{protocol or scheme}://{host or own}/{path}"


_PAGE: Final = """<!doctype html>
<html><head><meta charset="utf-8"><title>{title}</title></head>
<body><h1>{title}</h1>
<ul>{rows}</ul>
</body></html>
"""


def error_page(status: int, fields: Mapping[str, str]) -> bytes:
    """What visitors see where a site has no page of its own for an error."""
    title = f"{status} {HTTPStatus(status).phrase}"
    rows = "".join(f"\n<li>{escape(name)}: {escape(text)}</li>" for name, text in fields.items() if text)
    return _PAGE.format(title=escape(title), rows=rows).encode(errors="replace")
