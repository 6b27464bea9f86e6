"""A key server with Vault's transit API. Implements ports.KeyServer. Made by: node.

Invariant: a named key never leaves the server, and no request creates one. The wrapping keys that the server hands out
are kept in memory only, and are used for at most a minute before the server has to confirm them again. Logins go
through `auth.logins`, which keeps refused ones from locking the role.
Source: Vault API, "Transit secrets engine" (generate data key, decrypt data), "AppRole auth method" (login),
"/sys/health".
"""

import math
import re
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Annotated, Final, Generic, TypeVar

import msgspec
import trio

from mys3d import limits
from mys3d.auth.data_keys import KEY_BYTES, KeyRefused, NoSuchKey
from mys3d.auth.logins import AddressRefused, LoginRefused, Logins, RoleLocked
from mys3d.config.record import Kms
from mys3d.errors import Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.encryption import OWN_KEY, USUAL_KEY
from mys3d.ports import Http, HttpAnswer, HttpRequest, WrappingKey
from mys3d.runtime.meters import Counter

REQUESTS: Final = Counter(
    "mys3d_key_server_requests_total", "Requests to the key server: ok, refused or failed.", "result"
)
_NAME: Final = re.compile(r"\w[\w.-]{0,127}", re.ASCII)  # clients choose it, and it becomes part of a path
_WRONG_NETWORK: Final = "CIDR restrictions"  # in Vault's reason; the status is that of a wrong secret id
T = TypeVar("T")


class _Opened(msgspec.Struct):
    plaintext: Annotated[bytes, msgspec.Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)]


class _Generated(_Opened):
    ciphertext: Annotated[str, msgspec.Meta(min_length=1, max_length=limits.wrapped_key_chars_max)]


class _Data(msgspec.Struct, Generic[T]):
    data: T


class _Token(msgspec.Struct):
    client_token: str


class _Login(msgspec.Struct):
    auth: _Token


class _Errors(msgspec.Struct):
    errors: list[str]


class Transit:
    """The key server of one node."""

    def __init__(self, http: Http, settings: Kms, logins: Logins | None = None) -> None:
        """`logins`: None: this is the only client of the role."""
        self._http: Final = http
        self._settings: Final = settings
        self._token = settings.token
        self._login: Final = trio.Lock()
        self._logged_in_at = -math.inf
        self._is_unreachable = False  # the last request got no answer
        self._logins: Final = logins or Logins()
        self._places: Final = trio.Semaphore(limits.key_server_requests_max)
        # By name and wrapped form, the oldest first. An empty wrapped form: the key for new objects.
        self._kept: Final[dict[tuple[str, str], tuple[float, WrappingKey]]] = {}

    async def wrapping_key(self, name: str) -> WrappingKey:
        return await self._key(self._settings.key if name in (OWN_KEY, USUAL_KEY) else name, "", self._generate)

    async def unwrap(self, name: str, wrapped: str) -> WrappingKey:
        return await self._key(name, wrapped, self._decrypt)

    async def _key(self, name: str, wrapped: str, fetch: Callable[[str, str], Awaitable[WrappingKey]]) -> WrappingKey:
        if (found := self._recall(name, wrapped)) is not None:
            return found
        if not _NAME.fullmatch(name):
            raise NoSuchKey(Message("kms.invalid-name", name=name))
        with trio.move_on_after(2 * limits.key_server_seconds):
            async with self._places:
                found = self._recall(name, wrapped)  # another request may have fetched it meanwhile
                if found is None:
                    found = await fetch(name, wrapped)
                    self._keep(wrapped, found)
                    self._keep(found.wrapped, found)
                return found
        raise Unavailable(Message("kms.too-slow"))

    def _recall(self, name: str, wrapped: str) -> WrappingKey | None:
        until, key = self._kept.get((name, wrapped), (-math.inf, None))
        return key if trio.current_time() < until else None

    def _keep(self, wrapped: str, key: WrappingKey) -> None:
        self._kept.pop((key.name, wrapped), None)
        if len(self._kept) >= limits.wrapping_keys_max:
            del self._kept[next(iter(self._kept))]
        self._kept[key.name, wrapped] = (trio.current_time() + limits.wrapping_key_seconds, key)

    async def _generate(self, name: str, _: str) -> WrappingKey:
        """Not by `encrypt`, which creates a key for a mistyped name if the token allows that."""
        answer = await self._call(f"datakey/plaintext/{name}", {"bits": 8 * KEY_BYTES})
        if answer.status == HTTPStatus.BAD_REQUEST:
            raise NoSuchKey(Message("kms.unusable-key", name=name, reason=_reason(answer)))
        found = _result(name, answer, _Data[_Generated]).data
        return WrappingKey(name, found.ciphertext, found.plaintext)

    async def _decrypt(self, name: str, wrapped: str) -> WrappingKey:
        answer = await self._call(f"decrypt/{name}", {"ciphertext": wrapped})
        return WrappingKey(name, wrapped, _result(name, answer, _Data[_Opened]).data.plaintext)

    async def _call(self, action: str, fields: Mapping[str, object]) -> HttpAnswer:
        """Vault answers 403 both for an expired token and for a missing right: a new login tells them apart."""
        if not self._token:
            await self._log_in()
        path, token = f"{self._settings.mount}/{action}", self._token
        answer = await self._post(path, fields, token)
        if answer.status != HTTPStatus.FORBIDDEN:
            return answer
        await self._log_in()
        return answer if token == self._token else await self._post(path, fields, self._token)

    async def _log_in(self) -> None:
        """Get a token for the role, unless the present one is new: clients must not cause a login for each request."""
        if not self._settings.role_id:
            return
        async with self._login:
            if trio.current_time() - self._logged_in_at < limits.key_server_seconds:
                return
            if self._is_unreachable:  # other nodes wait while this one logs in, so it must not wait for a timeout then
                await self._send("GET", "sys/health", b"", "")
            await self._logins.attempt(self._send_login)

    async def _send_login(self) -> None:
        """Raises LoginRefused, RoleLocked, AddressRefused, Unavailable."""
        fields = {"role_id": self._settings.role_id, "secret_id": self._settings.secret_id}
        answer = await self._post("auth/approle/login", fields, "")
        what = Message("kms.the-login")
        if _is_refusal(answer):
            why = Message("kms.error-response", request=what, reason=_reason(answer))
            if answer.status == HTTPStatus.FORBIDDEN:
                raise RoleLocked(why)
            raise AddressRefused(why) if _WRONG_NETWORK in _reason(answer) else LoginRefused(why)
        self._token = _parsed(what, answer, _Login).auth.client_token
        self._logged_in_at = trio.current_time()

    async def _post(self, path: str, fields: Mapping[str, object], token: str) -> HttpAnswer:
        return await self._send("POST", path, msgspec.json.encode(fields), token)

    async def _send(self, method: str, path: str, body: bytes, token: str) -> HttpAnswer:
        settings = self._settings
        headers = {"content-type": "application/json", "x-vault-token": token, "x-vault-namespace": settings.namespace}
        request = HttpRequest(
            method,
            f"{settings.url}/v1/{path}",
            {name: value for name, value in headers.items() if value},
            body,
            limits.key_server_seconds,
        )
        try:
            answer = await self._http.send(request)
        except Unavailable as error:
            self._is_unreachable = True
            REQUESTS.add(1, "failed")
            raise Unavailable(Message("kms.unreachable", cause=message_of(error))) from error
        self._is_unreachable = False
        REQUESTS.add(1, "ok" if answer.status == HTTPStatus.OK else "refused" if _is_refusal(answer) else "failed")
        return answer


def _is_refusal(answer: HttpAnswer) -> bool:
    return answer.status in (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN)


def _result(name: str, answer: HttpAnswer, kind: type[T]) -> T:
    """Raises KeyRefused, Unavailable."""
    if _is_refusal(answer):
        raise KeyRefused(Message("kms.key-refused", name=name, reason=_reason(answer)))
    return _parsed(Message("kms.a-request", name=name), answer, kind)


def _parsed(what: Message, answer: HttpAnswer, kind: type[T]) -> T:
    """Raises Unavailable, which never quotes a successful answer: it may hold a key."""
    if answer.status != HTTPStatus.OK:
        raise Unavailable(Message("kms.error-response", request=what, reason=_reason(answer)))
    try:
        return msgspec.json.decode(answer.body, type=kind)
    except (ValueError, RecursionError):
        raise Unavailable(Message("kms.not-vault", request=what)) from None


def _reason(answer: HttpAnswer) -> str:
    try:
        errors = msgspec.json.decode(answer.body, type=_Errors).errors
    except (ValueError, RecursionError):
        errors = []
    return " ".join([*"; ".join(errors)[: limits.audit_text_chars_max].split(), f"(status {answer.status})"])
