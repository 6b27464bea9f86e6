"""How to connect and publish to each kind of broker.

Invariant: publishing returns only when the broker has confirmed every message. A library is imported when its first
target is used. With TLS, the certificate and the host name are always verified.
"""

import logging
import ssl
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from importlib import import_module
from typing import Any, Final, NamedTuple
from urllib.parse import unquote, urlsplit

from mys3d import limits
from mys3d.brokers.amqp import AmqpConnection
from mys3d.errors import Unavailable
from mys3d.messages import Message, verbatim
from mys3d.model import events
from mys3d.model.targets import FORMS, Kind, Target

Publish = Callable[[Sequence[events.Message]], None]
Client = Callable[[Target, str], AbstractContextManager[Publish]]  # takes the secret

_HEARTBEAT_SECONDS: Final = 60  # of AMQP, whatever the broker proposes; MQTT's default is the same
assert 2 * limits.event_idle_seconds < _HEARTBEAT_SECONDS


class Place(NamedTuple):
    host: str
    port: int
    path: str
    tls: ssl.SSLContext | None

    @property
    def server(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def place_of(target: Target, plain_port: int, tls_port: int) -> Place:
    parts = urlsplit(target.address)
    has_tls = parts.scheme == FORMS[target.kind].schemes[1]
    tls = ssl.create_default_context(cadata=target.authority or None) if has_tls else None
    if tls is not None:
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT  # since Python 3.13; it refuses a CA of `openssl req -x509`
    return Place(
        parts.hostname or "", parts.port or (tls_port if has_tls else plain_port), unquote(parts.path[1:]), tls
    )


def _library(name: str) -> Any:
    """Import a library and silence its log: it would repeat at each attempt what the duty reports once."""
    logging.getLogger(name).setLevel(logging.CRITICAL + 1)
    return import_module(name)


@contextmanager
def _redis(target: Target, secret: str) -> Iterator[Publish]:
    place, key = place_of(target, 6379, 6379), target.option("key")
    with _library("redis").Redis(
        place.host,
        place.port,
        db=int(place.path or 0),
        username=target.option("user") or None,
        password=secret or None,
        ssl=place.tls is not None,
        ssl_ca_data=target.authority or None,
        ssl_check_hostname=True,
        socket_timeout=limits.event_seconds,
        socket_connect_timeout=limits.event_seconds,
        retry=None,
        protocol=2,
    ) as client:

        def publish(messages: Sequence[events.Message]) -> None:
            batch = client.pipeline()
            for message in messages:
                if target.option("type") == "stream":
                    batch.xadd(key, {"key": message.key, "event": message.body})
                else:
                    batch.rpush(key, message.body)
            batch.execute()

        yield publish


@contextmanager
def _amqp(target: Target, secret: str) -> Iterator[Publish]:
    pika, place = _library("pika"), place_of(target, 5672, 5671)
    parameters = pika.ConnectionParameters(
        place.host,
        place.port,
        place.path or "/",
        pika.PlainCredentials(target.option("user"), secret),
        ssl_options=None if place.tls is None else pika.SSLOptions(place.tls, place.host),
        socket_timeout=limits.event_seconds,
        stack_timeout=limits.event_seconds,
        heartbeat=_HEARTBEAT_SECONDS,
        client_properties={"connection_name": "mys3d"},
    )
    with closing(AmqpConnection(pika, target.option("exchange"), target.option("routing-key"))) as connection:
        connection.open(parameters)
        yield connection.publish


@contextmanager
def _kafka(target: Target, secret: str) -> Iterator[Publish]:
    kafka = _library("kafka")

    def network(**settings: object) -> object:
        """A producer that fails to start would leave its sockets open."""
        return starting.enter_context(closing(kafka.KafkaProducer.DEFAULT_CONFIG["kafka_client"](**settings)))

    def publish(messages: Sequence[events.Message]) -> None:
        sent = [producer.send(target.option("topic"), each.body, each.key.encode()) for each in messages]
        for each in sent:
            each.get(limits.event_seconds)

    with ExitStack() as starting:
        try:
            producer = _producer(kafka, network, target, secret)
        except kafka.errors.KafkaTimeoutError as error:  # the library gives no cause
            raise Unavailable(Message("connection.broker-unreachable")) from error
        starting.pop_all()
    try:
        yield publish
    finally:
        producer.close(timeout=0)


def _producer(kafka: Any, network: Callable[..., object], target: Target, secret: str) -> Any:
    place, user, wait_ms = place_of(target, 9092, 9093), target.option("user"), int(1000 * limits.event_seconds)
    return kafka.KafkaProducer(
        bootstrap_servers=[place.server, *filter(None, target.option("other-brokers").split(","))],
        kafka_client=network,
        client_id="mys3d",
        acks="all",
        enable_idempotence=True,
        max_in_flight_requests_per_connection=1,
        security_protocol=("SASL_" if user else "") + ("PLAINTEXT" if place.tls is None else "SSL"),
        ssl_context=place.tls,
        sasl_mechanism=target.option("mechanism", "PLAIN") if user else None,
        sasl_plain_username=user or None,
        sasl_plain_password=secret or None,
        bootstrap_timeout_ms=wait_ms,
        max_block_ms=wait_ms,
        request_timeout_ms=wait_ms,
    )


@contextmanager
def _mqtt(target: Target, secret: str) -> Iterator[Publish]:
    """Version 5, because a broker of version 3 acknowledges a message that it refuses."""
    paho, place, answers = _library("paho.mqtt.client"), place_of(target, 1883, 8883), list[Any]()
    client = paho.Client(paho.CallbackAPIVersion.VERSION2, protocol=paho.MQTTv5, reconnect_on_failure=False)
    client.on_connect = client.on_publish = lambda _client, _data, _about, reason, _more: answers.append(reason)
    client.max_inflight_messages = 10  # the least that common brokers accept by default
    if target.option("user"):
        client.username_pw_set(target.option("user"), secret or None)
    if place.tls is not None:
        client.tls_set_context(place.tls)

    def expect(count: int) -> None:
        deadline = time.monotonic() + limits.event_seconds
        while count > 0:
            fault = client.loop()
            if refusals := [each for each in answers if each.is_failure]:
                raise Unavailable(Message("connection.broker-refused", cause=str(refusals[0])))
            if fault or time.monotonic() > deadline:
                raise Unavailable(verbatim(paho.error_string(fault)) if fault else Message("connection.broker-late"))
            count -= len(answers)
            answers.clear()

    def publish(messages: Sequence[events.Message]) -> None:
        for message in messages:
            client.publish(target.option("topic"), message.body, qos=1)
        expect(len(messages))

    client.connect(place.host, place.port)
    try:
        expect(1)
        yield publish
    finally:
        client.disconnect()


@contextmanager
def _nats(target: Target, secret: str) -> Iterator[Publish]:
    """The library needs asyncio, so it gets a loop that runs only during a call."""
    import asyncio

    client, place, errors = _library("nats").NATS(), place_of(target, 4222, 4222), list[Exception]()
    subject, user = target.option("subject"), target.option("user")

    async def note(error: Exception) -> None:
        errors.append(error)

    async def publish(messages: Sequence[events.Message]) -> None:
        stream = client.jetstream(timeout=limits.event_seconds) if target.option("jetstream") == "on" else client
        for message in messages:
            await stream.publish(subject, message.body)
        for _ in range(2):  # the first ping can overtake messages in the buffer of the library
            await client.flush(limits.event_seconds)
        if errors:  # a missing permission is reported beside the messages
            raise errors[0]

    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as loop:
        connecting = client.connect(
            f"{'nats' if place.tls is None else 'tls'}://{place.server}",
            error_cb=note,
            name="mys3d",
            tls=place.tls,
            allow_reconnect=False,
            max_reconnect_attempts=1,
            reconnect_time_wait=0,
            **({"user": user, "password": secret} if user else {"token": secret or None}),
        )
        try:
            loop.run(connecting)
            errors.clear()
            yield lambda messages: loop.run(publish(messages))
        finally:
            loop.run(asyncio.wait_for(client.close(), limits.event_seconds))


CLIENTS: Final[Mapping[Kind, Client]] = {
    Kind.AMQP: _amqp,
    Kind.KAFKA: _kafka,
    Kind.MQTT: _mqtt,
    Kind.NATS: _nats,
    Kind.REDIS: _redis,
}
