"""The admin API of a node, as JSON.

Invariant: no call runs unless the guard admits the caller; `app` consults it before a request comes here.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from http import HTTPStatus
from typing import Final, cast

import msgspec
from quart import Blueprint, Response, request

from mys3d.admin.calls import CALLS, Call, Request
from mys3d.admin.exchange import AdminExchange
from mys3d.admin.fields import refusal
from mys3d.api.pipeline import serve
from mys3d.errors import OutcomeUnknown, Rejected, S3Error, Unavailable, message_of
from mys3d.messages import Message
from mys3d.messages.wire import RECORDS, RECORDS_HEADER, as_record, as_sentence
from mys3d.model.admin_calls import API_PATH, is_loopback
from mys3d.ports import ADMIN, Event, NoAudit
from mys3d.web.admin_keys import CALLER, KeyCaller
from mys3d.web.s3_front import Scope

Note = Callable[[Event], None]
NO_NOTE: Final[Note] = NoAudit().note
Answer = Callable[[Request[object]], Awaitable[object]]  # returns bytes, or what msgspec can write as JSON


def admin_routes(answer: Answer, calls: Mapping[str, Call] = CALLS, note: Note = NO_NOTE) -> Blueprint:
    """One route for each call of the table. `note` takes what the audit log is to say."""
    routes = Blueprint("admin", __name__, url_prefix=API_PATH)

    @routes.route("/<name>", methods=["GET", "POST"])
    async def respond(name: str) -> Response:
        call = calls.get(name)
        if call is None:
            return _json(HTTPStatus.NOT_FOUND, {"error": f"this node has no action {name}"})
        if call.method != request.method:
            return _json(HTTPStatus.METHOD_NOT_ALLOWED, {"error": f"{name} is called by {call.method}"})
        try:
            given = msgspec.json.decode(await request.get_data() or b"{}", type=call.record)
        except msgspec.ValidationError as error:
            return _json(HTTPStatus.BAD_REQUEST, _error(ValueError(refusal(call.record, error))))
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            return _json(HTTPStatus.BAD_REQUEST, {"error": str(error)})
        caller: KeyCaller | None = cast(Scope, request.scope).get(CALLER)
        if caller is not None:
            return await _run(partial(caller.exchange, call, given))
        event = Event("", ADMIN, request.remote_addr or "", name)
        is_refused = call.is_local and not is_from_this_machine(cast(Scope, request.scope))
        return await _run(partial(AdminExchange, call, given, event, _refuse_remote if is_refused else answer, note))

    return routes


def is_from_this_machine(scope: Scope) -> bool:
    """A connection to an address of its own machine comes from that address, or from loopback."""
    client, server = scope["client"], scope["server"]
    return client is not None and (is_loopback(client[0]) or (server is not None and client[0] == server[0]))


async def _refuse_remote(_: Request[object]) -> object:
    raise S3Error("AccessDenied", Message("requests.only-from-this-machine"))


async def _run(exchange: Callable[[], AdminExchange[object]]) -> Response:
    try:
        return _answer(await serve(exchange()))
    except S3Error as error:
        return _json(HTTPStatus.FORBIDDEN, {"error": error.message or error.code, "code": error.code})
    except Rejected as error:
        return _json(HTTPStatus.CONFLICT, _error(error, reason=error.reason))
    except (Unavailable, OutcomeUnknown) as error:
        return _json(HTTPStatus.SERVICE_UNAVAILABLE, _error(error))


def _error(error: Exception, **fields: str) -> dict[str, object]:
    return {"error": str(error), **fields, "message": message_of(error)} if _wants_records() else {"error": str(error)}


def _wants_records() -> bool:
    return request.headers.get(RECORDS_HEADER) == RECORDS


def _answer(value: object) -> Response:
    """Bytes as they are, anything else as JSON."""
    if not isinstance(value, bytes):
        return _json(HTTPStatus.OK, value)
    return Response(value, HTTPStatus.OK.value, {"cache-control": "no-store"}, content_type="application/octet-stream")


def _json(status: HTTPStatus, value: object) -> Response:
    return Response(
        msgspec.json.encode(value, enc_hook=as_record if _wants_records() else as_sentence),
        status.value,
        headers={"cache-control": "no-store"},
        content_type="application/json",
    )
