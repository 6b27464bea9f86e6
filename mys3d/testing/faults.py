"""The faults that one test has asked the load balancer for, and its requests."""

import math
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import astuple, dataclass
from http import HTTPStatus
from typing import Any, Final

NODES: Final = ("n1", "n2", "n3")
REQUESTS_MAX: Final = 100_000  # that a test can look at; older ones are dropped

_CODES: Final = {
    400: "BadRequest",
    403: "AccessDenied",
    404: "NoSuchKey",
    409: "OperationAborted",
    500: "InternalError",
    503: "SlowDown",
}


class _Updatable:
    """Holds the function that updates a request. As a field, it would be part of `asdict` and `astuple`."""

    __slots__ = ("_update",)

    def follow(self, update: Callable[[], None] | None) -> None:
        """Have `update` called whenever an unknown node or status is read, also by `==` and `repr`."""
        self._update = update


@dataclass(slots=True)
class Request(_Updatable):
    """One request that reached the load balancer."""

    method: str
    path: str  # as it was sent, with the query
    node: str | None = None  # None: no node got it
    status: int | None = None  # None: no response was sent, or not yet

    def __post_init__(self) -> None:
        self.follow(None)

    def __getattribute__(self, name: str) -> Any:
        if name in ("node", "status") and object.__getattribute__(self, name) is None and (update := self._update):
            update()
        return object.__getattribute__(self, name)

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy has the present values, and follows nothing."""
        return Request, astuple(self)


@dataclass(frozen=True, slots=True)
class Slowness:
    """How a node's traffic with clients is slowed down."""

    seconds: float = 0.0  # before each response
    bytes_per_second: float = math.inf  # of each body

    def __post_init__(self) -> None:
        if not 0 <= self.seconds < math.inf:
            raise ValueError(f"seconds must be 0 or more, not {self.seconds!r}")
        if not self.bytes_per_second > 0:
            raise ValueError(f"bytes_per_second must be more than 0, not {self.bytes_per_second!r}")


@dataclass(slots=True)
class Error:
    """An error response in place of the next `count` real ones."""

    status: int
    code: str = ""  # empty: the usual one for the status
    count: int = 1
    method: str | None = None  # None: any
    applied: bool = False  # the request is carried out first

    def __post_init__(self) -> None:
        if self.status not in [each for each in HTTPStatus if each >= HTTPStatus.BAD_REQUEST]:
            raise ValueError(f"expected an HTTP error status such as 500 or 503, not {self.status!r}")
        if type(self.count) is not int or self.count < 1:
            raise ValueError(f"count must be a whole number from 1, not {self.count!r}")
        if self.method not in (None, "GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"):
            raise ValueError(f"expected an HTTP method such as 'GET' or 'PUT', not {self.method!r}")
        self.code = self.code or _CODES.get(self.status) or HTTPStatus(self.status).phrase.title().replace(" ", "")


class Faults:
    """Safe for several threads."""

    def __init__(self) -> None:
        self.slowness: dict[str, Slowness] = {}  # by node
        self._errors: list[Error] = []
        self._requests: deque[Request] = deque(maxlen=REQUESTS_MAX)
        self._requests_count = 0  # with those that were dropped
        self._next = 0
        self._lock = threading.Lock()

    def add_error(self, error: Error) -> None:
        with self._lock:
            self._errors.append(error)

    def clear(self) -> None:
        with self._lock:
            self._errors, self.slowness = [], {}

    def route_next_to(self, node: str) -> None:
        with self._lock:
            self._next = NODES.index(node)

    def numbered_requests(self) -> dict[int, Request]:
        """A request keeps its number when older ones are dropped."""
        with self._lock:
            return dict(enumerate(self._requests, self._requests_count - len(self._requests)))

    def admit(self, request: Request) -> Error | None:
        """Record a request, and return the error that it gets."""
        with self._lock:
            self._requests.append(request)
            self._requests_count += 1
            for index, error in enumerate(self._errors):
                if error.method in (None, request.method):
                    error.count -= 1
                    if not error.count:
                        del self._errors[index]
                    return error
        return None

    def next_nodes(self) -> tuple[str, ...]:
        """All nodes, in the order in which one request tries them (round robin)."""
        with self._lock:
            first, self._next = self._next, (self._next + 1) % len(NODES)
        return NODES[first:] + NODES[:first]
