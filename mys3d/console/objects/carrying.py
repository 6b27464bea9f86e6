"""Carries the results of a scan from one request of its page to the next.

Invariant: the node keeps nothing, so leaving the page ends the scan. What comes back is only shown to its sender.
"""

import base64
from typing import Final, TypeVar

import msgspec
from quart import request

from mys3d import limits
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit

State = TypeVar("State", bound=msgspec.Struct)
_FIELD: Final = "carried"


def fits(state: msgspec.Struct) -> bool:
    return len(msgspec.msgpack.encode(state)) <= limits.console_carried_bytes_max


def fields_of(state: msgspec.Struct) -> dict[str, str]:
    return {_FIELD: base64.urlsafe_b64encode(msgspec.msgpack.encode(state)).decode()}


def carried(visit: Visit, first: State) -> State:
    """The state that the form has brought back, or else `first`. Raises FieldError."""
    if request.method != "POST" or not visit.given.get(_FIELD):  # a link must not be able to invent results
        return first
    try:
        return msgspec.msgpack.decode(base64.urlsafe_b64decode(visit.given[_FIELD]), type=type(first))
    except (ValueError, RecursionError) as error:
        raise FieldError("", visit.t("This search cannot be continued. Start it again.")) from error
