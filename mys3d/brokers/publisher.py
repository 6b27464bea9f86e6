"""Runs the blocking client of a broker in a thread. Implements ports.Publisher.

Invariant: a connection is used by one thread at a time, and is closed after any failure but `Declined`. A client that
hangs keeps its one thread and gets no other, so it takes none from the disks and its messages cannot overtake each
other. No client sends heartbeats between two calls, so a connection that was idle for long is replaced.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.brokers.amqp import Declined
from mys3d.brokers.clients import CLIENTS, Client, Publish
from mys3d.errors import Unavailable, message_of
from mys3d.messages import Message, verbatim
from mys3d.model import events
from mys3d.model.targets import Kind, Target

_STEPS: Final = 3  # connect, send, confirm: the libraries limit each by `limits.event_seconds`
_CLOSE_SECONDS: Final = 1.0  # a node that stops waits no longer; the thread finishes alone

log = structlog.get_logger("mys3d.brokers")


class BrokerPublisher:
    """One connection to one target, opened at the first use."""

    def __init__(self, clients: Mapping[Kind, Client] = CLIENTS) -> None:
        self._clients: Final = clients
        self._thread: Final = trio.CapacityLimiter(1)
        self._open: Final = ExitStack()
        self._publish: Publish | None = None
        self._is_closed = False
        self._used_at = 0.0

    async def publish(self, target: Target, secret: str, messages: Sequence[events.Message]) -> None:
        with trio.move_on_after(_STEPS * limits.event_seconds):
            return await self._run(partial(self._send, target, secret, messages))
        raise Unavailable(Message("connection.no-confirmation", seconds=_STEPS * limits.event_seconds))

    async def aclose(self) -> None:
        self._is_closed = True
        with trio.move_on_after(_CLOSE_SECONDS, shield=True):
            await self._run(self._disconnect)

    async def _run(self, work: Callable[[], None]) -> None:
        await trio.to_thread.run_sync(work, abandon_on_cancel=True, limiter=self._thread)

    def _send(self, target: Target, secret: str, messages: Sequence[events.Message]) -> None:
        if time.monotonic() - self._used_at > limits.event_idle_seconds:
            self._disconnect()
        try:
            if self._publish is None:
                self._publish = self._open.enter_context(self._clients[target.kind](target, secret))
            self._publish(messages)
        except Declined:
            raise
        except ImportError as error:
            raise Unavailable(Message("connection.missing-library", cause=str(error), kind=target.kind)) from error
        except Exception as error:  # noqa: BLE001 (the errors of the libraries have no common base)
            self._disconnect()
            why = str(error) or repr(error)
            if isinstance(error, Unavailable) and not (secret and secret in why):
                raise Unavailable(message_of(error)) from None
            raise Unavailable(verbatim(why.replace(secret, "...") if secret else why)) from None
        finally:
            self._used_at = time.monotonic()
            if self._is_closed:
                self._disconnect()

    def _disconnect(self) -> None:
        self._publish = None
        try:
            self._open.close()
        except Exception as error:  # noqa: BLE001 (closing a broken connection fails in many ways, and loses nothing)
            log.debug("broker.not_closed", why=type(error).__name__)
