"""The object lock configuration of a bucket as XML.

Source: S3 API, PutObjectLockConfiguration.
"""

import re
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.locks import LockRules, Mode
from mys3d.s3.schema import Element

_NUMBER: Final = re.compile(r"-?[0-9]{1,9}")


class EventHoldDuration(msgspec.Struct, frozen=True):
    """LIMIT: how long an object stays after an event. It is refused: no event ends a hold here."""

    days: Annotated[str | None, Element("Days")] = None
    years: Annotated[str | None, Element("Years")] = None


class DefaultRetention(msgspec.Struct, frozen=True):
    mode: Annotated[str, Element("Mode")] = ""
    days: Annotated[str | None, Element("Days")] = None
    years: Annotated[str | None, Element("Years")] = None
    event_hold: Annotated[EventHoldDuration | None, Element("DefaultEventHold")] = None


class ObjectLockRule(msgspec.Struct, frozen=True):
    retention: Annotated[DefaultRetention | None, Element("DefaultRetention")] = None


class ObjectLockConfiguration(msgspec.Struct, frozen=True):
    enabled: Annotated[str, Element("ObjectLockEnabled")] = ""
    rule: Annotated[ObjectLockRule | None, Element("Rule")] = None


def rules_of(request: ObjectLockConfiguration) -> LockRules:
    """Raises S3Error MalformedXML, InvalidRetentionPeriod."""
    if request.enabled != "Enabled":
        raise S3Error("MalformedXML")
    retention = None if request.rule is None else request.rule.retention
    if request.rule is None:
        return LockRules()
    if retention is None or (retention.days is None) == (retention.years is None):
        raise S3Error("MalformedXML")
    if retention.event_hold is not None:
        raise S3Error("NotImplemented", Message("s3_settings.default-event-hold"))
    mode = mode_of(retention.mode)
    days, years = _period_of(retention.days), _period_of(retention.years)
    if days + 365 * years > limits.retention_days_max:
        raise S3Error("InvalidRetentionPeriod", Message("s3_settings.retention-too-long"))
    return LockRules(mode, days, years)


def _period_of(text: str | None) -> int:
    """Raises S3Error InvalidRetentionPeriod, MalformedXML."""
    if text is None:
        return 0
    if _NUMBER.fullmatch(text.strip()) is None:
        raise S3Error("MalformedXML")
    if int(text) <= 0:
        raise S3Error("InvalidRetentionPeriod")
    return int(text)


def mode_of(text: str) -> Mode:
    """Raises S3Error MalformedXML."""
    try:
        return Mode(text)
    except ValueError as error:
        raise S3Error("MalformedXML") from error
