"""Webhooks for events: `mc admin config` set, get and reset for `notify_webhook`.        Floor: minio.

Called by: front.
Law: these are the targets of `mys3d target`. No other part of MinIO's configuration is accepted. A token is never
returned, and never follows its target to another address. Source: MinIO's documentation, "Publish Events to Webhook".
"""

import re
from typing import Final

from mys3d.admin import calls
from mys3d.admin.transfer.targets import ensure_webhook, remove
from mys3d.auth.targets import secret_of
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.minio import errors, instead
from mys3d.minio.calls import Body, Desk, Fields, call
from mys3d.model.declarations import Impact
from mys3d.model.targets import ALERTS, Kind, Target
from mys3d.registry import targets
from mys3d.s3.message import Response

_RIGHT: Final = "admin:ConfigUpdate"
_SUBSYSTEM: Final = "notify_webhook"
_UNNAMED: Final = "_"
# Events wait in the registry, so the keys of the queue change nothing.
_KEYS: Final = ("enable", "endpoint", "auth_token", "queue_dir", "queue_limit", "client_cert", "client_key", "comment")
_WITH_SPACES: Final = ("auth_token", "comment")
_OTHER_KEY: Final = re.compile(r"[a-z_]+=[^=]")  # and not the padding of a token
_APPLIED: Final = (b"x-minio-config-applied", b"true")  # without it `mc` asks for a restart


class Line(Fields, frozen=True):
    text: str  # `notify_webhook:NAME endpoint=URL auth_token=TOKEN`


class OfSubsystem(Fields, frozen=True):
    key: str = ""


@call("PUT", "set-config-kv", Line, _RIGHT, Impact.GRANT, secrets=("text",), body=Body.SEALED_TEXT)
async def set_webhook(desk: Desk, request: Line) -> Response:
    name, words = _read(request.text)
    before, values = _webhook(desk, name), _values(words)
    address = values.get("endpoint", "" if before is None else before.address)
    token = values.get("auth_token")
    if token is None:
        token = secret_of(desk.parts.vault, before) if before is not None and before.address == address else ""
    await ensure_webhook(desk.ports, desk.parts.vault, name, address, token)
    return Response(200, [_APPLIED])


@call("DELETE", "del-config-kv", Line, _RIGHT, Impact.CHANGE, secrets=("text",), body=Body.SEALED_TEXT)
async def remove_webhook(desk: Desk, request: Line) -> Response:
    name, words = _read(request.text)
    if words:
        raise S3Error(errors.INVALID, "A webhook is reset as a whole. To change one value use: mc admin config set")
    if _webhook(desk, name) is None:
        raise S3Error(errors.INVALID, f"There is no webhook {name}.")
    await remove(desk.ports, calls.RemoveTarget(name))
    return Response(200, [_APPLIED])


@call("GET", "get-config-kv", OfSubsystem, _RIGHT, Impact.READ, is_sealed=True)
async def get_webhooks(desk: Desk, request: OfSubsystem) -> bytes:
    name, _ = _read(request.key)
    everything = await desk.ports.registry.scan(targets.targets)
    webhooks = [each for each in everything if each.kind is Kind.WEBHOOK and each.name != ALERTS]
    chosen = [each for each in webhooks if ":" not in request.key or each.name == name]
    if not chosen and ":" in request.key:
        raise S3Error(errors.INVALID, f"There is no webhook {name}.")
    return "".join(f"{_SUBSYSTEM}:{each.name} endpoint={each.address}\n" for each in chosen).encode()


def _read(line: str) -> tuple[str, list[str]]:
    """The name of the webhook, and the words after it. Raises S3Error."""
    first, *rest = line.split(maxsplit=1) or [""]
    subsystem, _, name = first.partition(":")
    if subsystem != _SUBSYSTEM:
        raise S3Error("NotImplemented", instead.sentence("set-config-kv"))
    if name == ALERTS:
        raise S3Error(errors.INVALID, "This name is reserved.")
    return name or _UNNAMED, rest[0].split(" ") if rest else []


def _values(words: list[str]) -> dict[str, str]:
    """Raises S3Error for a key that would change what the receiver gets, and is not supported."""
    values: dict[str, str] = {}
    key = ""
    for word in words:  # `mc` joins its arguments with spaces and without quotes, as in `auth_token=Bearer abc`
        name, equals, value = word.partition("=")
        if equals and name in _KEYS:
            key, values[name] = name, value
        elif key in _WITH_SPACES and not _OTHER_KEY.match(word):
            values[key] += f" {word}"
        elif word:
            raise S3Error(errors.INVALID, f"expected KEY=VALUE, with the keys {', '.join(_KEYS)}")
    values = {key: value.strip().strip("\"'") for key, value in values.items()}
    if values.get("enable", "on") not in ("on", "true"):
        raise S3Error("NotImplemented", "A webhook cannot be switched off. To remove it use: mc admin config reset")
    if values.get("client_cert") or values.get("client_key"):
        raise S3Error("NotImplemented", "Client certificates are not supported: use auth_token.")
    return values


def _webhook(desk: Desk, name: str) -> Target | None:
    """Raises S3Error if a target of another kind has this name."""
    target = targets.target(desk.ports.registry.view(), name)
    if target is not None and target.kind is not Kind.WEBHOOK:
        raise S3Error(errors.INVALID, Message("minio.other-kind", name=name, kind=target.kind))
    return target
