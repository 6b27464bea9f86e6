"""Which function handles which call.

Invariant: a handler returns the response type that its request declares; mypy checks that.
"""

import inspect
from collections.abc import Awaitable, Callable
from functools import cache
from typing import Any, Final, Generic, ParamSpec, TypeVar

from mys3d.admin.calls import Request

_Parameters = ParamSpec("_Parameters")
_Response = TypeVar("_Response")


HANDLERS: Final[dict[type[Request[object]], Callable[..., Awaitable[Any]]]] = {}  # `handles` keeps the types equal


class handles(Generic[_Response]):  # noqa: N801 # it is used as a decorator
    """Register the decorated function as the handler of a request type."""

    def __init__(self, record: type[Request[_Response]]) -> None:
        self._record: Final = record

    def __call__(
        self, function: Callable[_Parameters, Awaitable[_Response]]
    ) -> Callable[_Parameters, Awaitable[_Response]]:
        assert self._record not in HANDLERS, f"{self._record.__name__} has two handlers"
        HANDLERS[self._record] = function
        return function


def handler_of(request: Request[_Response]) -> tuple[Callable[..., Awaitable[_Response]], tuple[str, ...]]:
    """The function, and the names of its parameters."""
    function = HANDLERS[type(request)]
    return function, parameters_of(function)


@cache
def parameters_of(function: Callable[..., object]) -> tuple[str, ...]:
    """Fields of `Services`, `request` and `caller`."""
    return tuple(inspect.signature(function).parameters)
