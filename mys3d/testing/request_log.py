"""Reads the requests of the running test from the load balancer, which runs in another process.

Invariant: until the test ends, an entry that has no response yet shows the load balancer's present values.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from .errors import StoreError
from .faults import Request


class RequestLog:
    """`read` returns the rows of the injector's action `requests`, and takes its arguments."""

    def __init__(self, read: Callable[..., list[dict[str, Any]]]) -> None:
        self._read = read
        self._unanswered: dict[int, Request] = {}  # those that the test has got, by number

    def entries(self) -> list[Request]:
        """Raises StoreError."""
        return [self._entry(row) for row in self._read()]

    def close(self) -> None:
        """Give the entries their last values, because the next test reuses the numbers."""
        if self._unanswered:
            with suppress(StoreError):  # the load balancer has ended, so they get no response any more
                self.entries()
        for request in self._unanswered.values():
            request.follow(None)
        self._unanswered.clear()

    def _entry(self, row: dict[str, Any]) -> Request:
        number = row["number"]
        request = self._unanswered.get(number) or Request(row["method"], row["path"])
        request.node, request.status = row["node"], row["status"]
        if row["status"] is None:
            self._unanswered[number] = request
            request.follow(partial(self._update, number))
        else:
            self._unanswered.pop(number, None)
            request.follow(None)
        return request

    def _update(self, number: int) -> None:
        for row in self._read(number=number):  # none if the load balancer has dropped it
            self._entry(row)
