"""A connection to an AMQP 0-9-1 broker, with publisher confirms.

Invariant: a message is delivered only when the broker has acknowledged it and has not returned it as unroutable. The
connection outlasts a refusal and an alarm of the broker, so a message whose confirmation comes late is not sent twice.
The library's loop runs only during a call; `publisher` replaces a connection that was idle for too long for heartbeats.
Source: RabbitMQ, "Consumer Acknowledgements and Publisher Confirms" and "Blocked Connection Notifications".
"""

import os
import socket
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message, verbatim
from mys3d.model import events

_CLOSE_SECONDS: Final = 0.5


class Declined(Unavailable):
    """The broker does not take messages now, and the connection stays usable."""


class AmqpConnection:
    """Call `open`, then `publish` any number of times, and always `close`."""

    def __init__(self, pika: Any, exchange: str, routing_key: str) -> None:
        self._pika: Final = pika
        self._exchange: Final = exchange
        self._routing_key: Final = routing_key
        self._loop: Final = _loop_of(pika)
        self._connection: Any = None
        self._channel: Any = None
        self._is_ready = False
        self._failure = ""  # why the connection or the channel ended
        self._alarm = ""  # why the broker has stopped reading
        self._refusal: Message | None = None
        self._last_tag = 0
        self._unconfirmed: Final[dict[int, bytes]] = {}  # bodies, by their delivery tags
        self._returned: Final[set[bytes]] = set()
        self._confirmed: Final[dict[bytes, None]] = {}  # bodies that the caller has not heard of yet, oldest first

    def open(self, parameters: object) -> None:
        """Raises Unavailable."""
        self._connection = self._pika.SelectConnection(
            parameters, self._on_open, self._on_end, self._on_end, custom_ioloop=self._loop
        )
        self._expect(lambda: self._is_ready)

    def publish(self, messages: Sequence[events.Message]) -> None:
        """Return when all are confirmed. Raises Declined, Unavailable."""
        self._expect(lambda: not self._unconfirmed)  # of a call that an alarm interrupted
        self._refusal = None
        properties = self._pika.BasicProperties(content_type="application/json", delivery_mode=2)
        for _, body in messages:
            if body not in self._confirmed:
                self._last_tag += 1
                self._unconfirmed[self._last_tag] = body
                self._channel.basic_publish(self._exchange, self._routing_key, body, properties, mandatory=True)
        self._expect(lambda: not self._unconfirmed)
        if self._refusal:
            raise Declined(self._refusal)
        for _, body in messages:
            self._confirmed.pop(body, None)

    def close(self) -> None:
        """A broker that is blocked or gone does not answer the request to close, so the socket is then shut down."""
        connection = self._connection
        try:
            if connection is not None and not connection.is_closed:
                if not connection.is_closing:
                    connection.close()
                if not self._run(lambda: connection.is_closed, _CLOSE_SECONDS):
                    self._loop.shut_down_sockets()
                    self._run(lambda: connection.is_closed, _CLOSE_SECONDS)
        finally:
            self._loop.close()

    def _expect(self, is_done: Callable[[], bool]) -> None:
        self._run(lambda: is_done() or bool(self._failure), limits.event_seconds)
        if self._failure:
            raise Unavailable(verbatim(self._failure))
        if is_done():
            return
        if self._alarm:
            raise Declined(Message("connection.broker-blocks", cause=self._alarm))
        raise Unavailable(Message("connection.broker-timeout", seconds=limits.event_seconds))

    def _run(self, is_done: Callable[[], bool], seconds: float) -> bool:
        """Run the library's loop, which each callback stops. False: the time is up."""
        deadline = time.monotonic() + seconds
        while not is_done() and (left := deadline - time.monotonic()) > 0:
            timer = self._loop.call_later(left, self._loop.stop)
            self._loop.start()
            self._loop.remove_timeout(timer)
        return is_done()

    def _on_open(self, connection: Any) -> None:
        connection.add_on_connection_blocked_callback(self._on_alarm)
        connection.add_on_connection_unblocked_callback(self._on_alarm)
        self._channel = connection.channel(on_open_callback=self._on_channel)
        self._channel.add_on_close_callback(self._on_end)

    def _on_channel(self, channel: Any) -> None:
        channel.add_on_return_callback(self._on_return)
        channel.confirm_delivery(self._on_confirm, self._on_ready)

    def _on_ready(self, _frame: object) -> None:
        self._is_ready = True
        self._loop.stop()

    def _on_end(self, _source: object, error: BaseException) -> None:
        self._failure = self._failure or str(error) or repr(error)
        self._loop.stop()

    def _on_alarm(self, _connection: object, frame: Any) -> None:
        self._alarm = getattr(frame.method, "reason", "")

    def _on_return(self, _channel: object, method: Any, _properties: object, body: bytes) -> None:
        """The broker returns an unroutable message first, and then acknowledges it."""
        self._returned.add(body)
        self._refusal = Message("connection.unroutable", key=self._routing_key, cause=method.reply_text)

    def _on_confirm(self, frame: Any) -> None:
        method = frame.method
        last = method.delivery_tag
        for tag in [each for each in self._unconfirmed if each == last or (method.multiple and each < last)]:
            body = self._unconfirmed.pop(tag)
            if body in self._returned:
                self._returned.remove(body)
            elif isinstance(method, self._pika.spec.Basic.Ack):
                self._confirmed[body] = None
            else:
                self._refusal = Message("connection.nack")
        while len(self._confirmed) > 2 * limits.changes_dropped_max:  # their events were skipped or dropped meanwhile
            del self._confirmed[next(iter(self._confirmed))]
        self._loop.stop()


def _loop_of(pika: Any) -> Any:
    """The library's loop, able to end a connection without the broker: the library has no public way to do that."""

    class Loop(pika.adapters.select_connection.IOLoop):  # type: ignore[misc] # the library is imported at its first use
        def __init__(self) -> None:
            super().__init__()
            self._sockets: set[int] = set()

        def add_handler(self, descriptor: int, handler: object, events: int) -> None:
            self._sockets.add(descriptor)
            super().add_handler(descriptor, handler, events)

        def remove_handler(self, descriptor: int) -> None:
            self._sockets.discard(descriptor)
            super().remove_handler(descriptor)

        def shut_down_sockets(self) -> None:
            for descriptor in self._sockets:
                with socket.socket(fileno=os.dup(descriptor)) as duplicate, suppress(OSError):  # it has ended already
                    duplicate.shutdown(socket.SHUT_RDWR)

    return Loop()
