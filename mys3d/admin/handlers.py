"""Which function handles which call.

Invariant: a handler returns the response type that its request declares; mypy checks that.
"""

import inspect
from collections.abc import Awaitable, Callable
from typing import Any, Final, Generic, NamedTuple, ParamSpec, TypeVar

from mys3d.admin.calls import Request

_Parameters = ParamSpec("_Parameters")
_Response = TypeVar("_Response")


class Handler(NamedTuple, Generic[_Response]):
    function: Callable[..., Awaitable[_Response]]
    parameters: tuple[str, ...]  # fields of `Services`, `request` and `caller`


HANDLERS: Final[dict[type[Request[object]], Handler[Any]]] = {}  # `handles` keeps each pair of types equal


class handles(Generic[_Response]):  # noqa: N801 # it is used as a decorator
    """Register the decorated function as the handler of a request type."""

    def __init__(self, record: type[Request[_Response]]) -> None:
        self._record: Final = record

    def __call__(
        self, function: Callable[_Parameters, Awaitable[_Response]]
    ) -> Callable[_Parameters, Awaitable[_Response]]:
        assert self._record not in HANDLERS, f"{self._record.__name__} has two handlers"
        HANDLERS[self._record] = Handler(function, tuple(inspect.signature(function).parameters))
        return function


def handler_of(request: Request[_Response]) -> Handler[_Response]:
    return HANDLERS[type(request)]
