"""Targets: servers elsewhere that receive events or copies of objects.

Invariant: only operators define targets. The owner of a bucket can name one, but never an address, so no S3 request
makes a node connect to a place of the caller's choice.
"""

import enum
import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Final
from urllib.parse import urlsplit

import msgspec

from mys3d.messages import Message
from mys3d.model.capabilities import OPTIONAL, Feature
from mys3d.model.names import Instant

ALERTS: Final = ":alerts"  # the row of the webhook for problems: no operator can give this name, and no ARN has it
IMPORT: Final = ":import"  # the row with the keys of the store that an import reads
INTERNAL: Final = (ALERTS, IMPORT)
NO_BUCKET: Final = ("/",)  # as `Target.buckets`: a pattern that matches no name
ALLOW_WITHOUT: Final = "allow-without"  # an option: features, separated by commas, that replicas may lack
NAME: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}")  # it is part of ARNs
_ADDRESS: Final = re.compile(r"[!-~]+")


class Kind(enum.StrEnum):
    """The protocol of a target. The words are stored, and end the ARNs of MinIO."""

    S3 = "s3"
    WEBHOOK = "webhook"
    AMQP = "amqp"
    KAFKA = "kafka"
    MQTT = "mqtt"
    NATS = "nats"
    REDIS = "redis"


class Form(msgspec.Struct, frozen=True):
    """What a kind of target takes."""

    schemes: tuple[str, str]  # without and with TLS
    required: tuple[str, ...] = ()  # options
    optional: tuple[str, ...] = ()


FORMS: Final[Mapping[Kind, Form]] = {
    Kind.S3: Form(("http", "https"), ("bucket", "access-key"), ("region", ALLOW_WITHOUT)),
    Kind.WEBHOOK: Form(("http", "https")),
    Kind.AMQP: Form(("amqp", "amqps"), ("routing-key", "user"), ("exchange",)),
    Kind.KAFKA: Form(("kafka", "kafkas"), ("topic",), ("user", "mechanism", "other-brokers")),
    Kind.MQTT: Form(("mqtt", "mqtts"), ("topic",), ("user",)),
    Kind.NATS: Form(("nats", "tls"), ("subject",), ("user", "jetstream")),
    Kind.REDIS: Form(("redis", "rediss"), ("key",), ("user", "type")),
}
CHOICES: Final[Mapping[str, tuple[str, ...]]] = {
    "jetstream": ("on", "off"),
    "mechanism": ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"),
    "type": ("list", "stream"),
}


class Target(msgspec.Struct, frozen=True, array_like=True):
    """The row of one target."""

    format: int
    name: str
    kind: Kind
    address: str  # a URL without user and password
    options: tuple[tuple[str, str], ...]  # by name; `FORMS` lists them
    authority: str  # PEM certificates to trust; empty: those of the system
    buckets: tuple[str, ...]  # patterns of the names of buckets that may use it; empty: all may
    sealed_secret: bytes  # under the cluster's key; empty: there is none
    changed_at: Instant
    id: int = 0  # the log entry that added it, set by the registry; a replacement keeps it

    def option(self, name: str, default: str = "") -> str:
        return dict(self.options).get(name, default)

    def allows_without(self, feature: Feature) -> bool:
        """True when the operator has accepted that replicas lack a feature which the target does not have."""
        return feature in self.option(ALLOW_WITHOUT).split(",")

    def is_at(self, address: str, authority: str, options: Mapping[str, str]) -> bool:
        """True when a target with these values would send its secret to the same servers, in the same way.

        The key of a store may open other buckets too, so its bucket counts as well.
        """
        is_same = all(self.option(name) == options.get(name, "") for name in ("other-brokers", "mechanism", "bucket"))
        return is_same and (self.address, self.authority) == (address, authority)

    def admits(self, bucket: str) -> bool:
        """True when the bucket of this name may use it."""
        return admits_bucket(self.buckets, bucket)


def admits_bucket(patterns: tuple[str, ...], bucket: str) -> bool:
    return not patterns or any(fnmatchcase(bucket, pattern) for pattern in patterns)


class EventBacklog(msgspec.Struct, frozen=True):
    """The events that a target has not accepted yet."""

    name: str
    events_count: int
    oldest_seconds: int
    trouble: Message  # empty: the last delivery did not fail


def mistake(name: str, kind: Kind, address: str, options: Mapping[str, str]) -> Message | None:
    """What is wrong with the definition of a target. None: nothing."""
    form = FORMS[kind]
    if not NAME.fullmatch(name):
        return Message("targets.invalid-name")
    known = (*form.required, *form.optional)
    if unknown := [each for each in options if each not in known]:
        if not known:
            return Message("targets.no-options", kind=kind, option=unknown[0])
        return Message("targets.unknown-option", kind=kind, option=unknown[0], known=known)
    if missing := [each for each in form.required if not options.get(each)]:
        return Message("targets.missing-option", kind=kind, option=missing[0])
    if wrong := [each for each in options if each in CHOICES and options[each] not in CHOICES[each]]:
        return Message("targets.invalid-choice", option=wrong[0], choices=CHOICES[wrong[0]])
    if any(each not in OPTIONAL for each in options.get(ALLOW_WITHOUT, "").split(",") if each):
        return Message("targets.invalid-features", option=ALLOW_WITHOUT, choices=OPTIONAL)
    if not all(value.isprintable() for value in options.values()):
        return Message("targets.control-in-option")
    return mistake_in_address(address, form)


def mistake_in_address(address: str, form: Form) -> Message | None:
    """None: nothing is wrong with it."""
    expected = Message("targets.invalid-address", plain=form.schemes[0], secure=form.schemes[1])
    try:
        parts = urlsplit(address)
        is_whole = bool((parts.hostname or "").encode("idna")) and parts.port != 0
    except ValueError:
        return expected
    if parts.username is not None:
        return Message("targets.password-in-address")
    return None if is_whole and parts.scheme in form.schemes and _ADDRESS.fullmatch(address) else expected
