"""Events of a real node reach a real RabbitMQ once and in order, whatever the broker goes through: `make brokers`."""

import json
import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from importlib import import_module
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.brokers.publisher import BrokerPublisher
from mys3d.model.targets import Kind
from tests.clients.cache import conda
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.outside.brokers import HOST, MESSAGES, TWICE, Site, refused
from tests.system.conftest import DevCluster, start_dev

pytestmark = [
    pytest.mark.campaign,
    pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated"),  # of the consumer in these tests
]

KEYS = [f"k{number}" for number in range(20)]
PATIENCE_SECONDS = 120


class Rabbit:
    """One broker. Its port mapper and its distribution port listen on loopback, too."""

    def __init__(self, site: Site) -> None:
        self.site, self.programs = site, conda("rabbitmq-server=4.2.5")
        listeners = (f"listeners.tcp.1 = {HOST}:{site.plain}", f"listeners.ssl.1 = {HOST}:{site.tls}")
        tls = (f"ssl_options.{each}file = {site.path}/{each}.pem" for each in ("cert", "key"))
        site.write("rabbit.conf", *listeners, *tls, "default_user = ann", "default_pass = hush", "heartbeat = 1")
        site.run(f"{self.programs}/epmd -address {HOST} -port {site.third}", site.third)
        self.variables = {
            **dict.fromkeys(("HOME", "RABBITMQ_MNESIA_BASE", "RABBITMQ_LOG_BASE"), str(site.path)),
            "PATH": f"{self.programs}{os.pathsep}{os.environ['PATH']}",
            "ERL_EPMD_ADDRESS": HOST,
            "ERL_EPMD_PORT": str(site.third),
            "ERL_FLAGS": "-kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none",
            "RABBITMQ_CONFIG_FILE": f"{site.path}/rabbit.conf",
            "RABBITMQ_DIST_PORT": str(site.fourth),
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{site.path}/plugins",
            "RABBITMQ_NODENAME": "test@localhost",
        }
        self.start()

    def start(self) -> None:
        self.kill = self.site.run(f"{self.programs}/rabbitmq-server", self.site.plain, self.site.tls, **self.variables)

    def control(self, command: str) -> None:
        self.site.run(f"{self.programs}/rabbitmqctl {command}", **self.variables)

    @contextmanager
    def channel(self) -> Iterator[Any]:
        pika = import_module("pika")
        url = f"amqp://ann:hush@{HOST}:{self.site.plain}/?heartbeat=0"
        with pika.BlockingConnection(pika.URLParameters(url)) as connection:
            yield connection.channel()

    def declare(self, queue: str, kind: str = "quorum", limit: int = 0) -> None:
        full = {"x-max-length": limit, "x-overflow": "reject-publish"} if limit else {}
        with self.channel() as channel:
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": kind, **full})

    def has_saved(self, queue: str) -> bool:
        """RabbitMQ writes the name of a new quorum queue to disk about a second after it has confirmed the queue.

        If it is killed before that, the queue returns without its messages and without a leader, and serves no client.
        """
        (names,) = self.site.path.glob("*/quorum/*/names.dets")
        return queue.encode() in names.read_bytes()

    def drain(self, queue: str) -> list[bytes]:
        with self.channel() as channel:
            return list(iter(lambda: channel.basic_get(queue, auto_ack=True)[2], None))


class Route:
    """A bucket, a target and a routing key of the same name."""

    def __init__(self, node: DevCluster, rabbit: Rabbit, name: str) -> None:
        self.node, self.rabbit, self.name, self.s3 = node, rabbit, name, node.client()
        words = (name, "amqp", f"amqp://{HOST}:{rabbit.site.plain}", "-o", "user=ann", "-o", f"routing-key={name}")
        assert node.command("target", "add", *words, "--secret-file", "-", given="hush").returncode == 0
        self.s3.create_bucket(Bucket=name)
        rules = {"QueueConfigurations": [{"QueueArn": f"arn:aws:sqs:::{name}", "Events": ["s3:ObjectCreated:*"]}]}
        self.s3.put_bucket_notification_configuration(Bucket=name, NotificationConfiguration=rules)

    def upload(self, keys: list[str]) -> None:
        for key in keys:
            self.s3.put_object(Bucket=self.name, Key=key, Body=b"x")

    def waiting(self) -> Any:
        return next((each for each in self.node.status()["events"] if each["name"] == self.name), None)

    def fails_with(self, words: str) -> int:
        """Wait until the status gives this reason. Returns how many events wait."""
        eventually(lambda: words in (self.waiting() or {}).get("trouble", ""), PATIENCE_SECONDS, words, 0.2)
        return int(self.waiting()["events_count"])

    def received(self) -> list[str]:
        """Drain the queue until no event waits."""
        bodies: list[bytes] = []

        def is_drained() -> bool:
            is_empty = self.waiting() is None
            bodies.extend(self.rabbit.drain(self.name))
            return is_empty

        eventually(is_drained, PATIENCE_SECONDS, "all events are delivered", 0.2)
        return [json.loads(body)["Records"][0]["s3"]["object"]["key"] for body in bodies]


@pytest.fixture(scope="module")
def rabbit(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rabbit]:
    with ExitStack() as ending:
        yield Rabbit(Site(tmp_path_factory.mktemp("rabbit"), ending))


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevCluster]:
    cluster = start_dev(tmp_path_factory.mktemp("node") / "data", free_port_run(1), nodes=1)
    yield cluster
    cluster.stop()


def test_passwords_and_certificates_are_checked(rabbit: Rabbit) -> None:
    rabbit.declare("events", "classic")
    rabbit.site.publish_twice(Kind.AMQP, {"routing-key": "events"})
    assert rabbit.drain("events") == TWICE
    refused(rabbit.site.target(Kind.AMQP, {"routing-key": "events", "exchange": "missing"}))


@pytest.mark.parametrize("kind", ["quorum", "classic"])
def test_a_full_queue_gets_all_events_in_order_once_it_is_drained(node: DevCluster, rabbit: Rabbit, kind: str) -> None:
    rabbit.declare(kind, kind, limit=5)
    route = Route(node, rabbit, kind)
    route.upload(KEYS)
    assert route.fails_with("nack") >= 14  # a quorum queue takes one more than its limit
    assert route.received() == KEYS


def test_events_without_a_route_wait_for_a_queue(node: DevCluster, rabbit: Rabbit) -> None:
    route = Route(node, rabbit, "unrouted")
    route.upload(KEYS)
    assert route.fails_with("NO_ROUTE") == len(KEYS)
    rabbit.declare("unrouted")
    assert route.received() == KEYS


@pytest.mark.parametrize(
    ("alarm", "on", "off"),
    [
        ("memory", "set_vm_memory_high_watermark absolute 1MB", "set_vm_memory_high_watermark 0.6"),
        ("disk", "set_disk_free_limit 1000000GB", "set_disk_free_limit 50MB"),
    ],
)
def test_an_alarm_is_reported_and_repeats_no_event(
    node: DevCluster, rabbit: Rabbit, alarm: str, on: str, off: str
) -> None:
    rabbit.declare(alarm)
    route = Route(node, rabbit, alarm)
    rabbit.control(on)
    try:
        route.upload(KEYS)
        assert route.fails_with(f"blocks publishers: low on {alarm}") == len(KEYS)
        failure = node.command("target", "test", alarm)  # takes as long as another attempt
        assert f"low on {alarm}" in failure.stderr
    finally:
        rabbit.control(off)
    eventually(lambda: route.waiting() is None, PATIENCE_SECONDS, "all events are delivered", 0.2)
    records = [each for body in rabbit.drain(alarm) for each in json.loads(body).get("Records", ())]
    assert [each["s3"]["object"]["key"] for each in records] == KEYS


def test_a_connection_that_was_idle_beyond_the_heartbeat_of_the_broker_still_delivers(
    rabbit: Rabbit, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def publish_with_pauses() -> None:
        publisher, target = BrokerPublisher(), rabbit.site.target(Kind.AMQP, {"routing-key": "idle"})
        for message in MESSAGES[:2]:
            await publisher.publish(target, "hush", [message])
            await trio.sleep(5)  # the broker closes a connection after two or three missed heartbeats
        await publisher.aclose()

    rabbit.declare("idle")
    trio.run(publish_with_pauses)  # with our heartbeat, which overrides the broker's second
    monkeypatch.setattr("mys3d.brokers.clients._HEARTBEAT_SECONDS", 1)
    monkeypatch.setattr(limits, "event_idle_seconds", 0.4)
    trio.run(publish_with_pauses)  # with a new connection
    assert rabbit.drain("idle") == 2 * TWICE[:2]


def test_a_broker_that_is_killed_loses_nothing_and_a_backlog_is_sent_in_order(node: DevCluster, rabbit: Rabbit) -> None:
    rabbit.declare("killed")
    eventually(lambda: rabbit.has_saved("killed"), PATIENCE_SECONDS, "the broker has saved the queue")
    route, later = Route(node, rabbit, "killed"), [f"later{number}" for number in range(2_000)]
    route.upload(KEYS)
    eventually(lambda: route.waiting() is None, PATIENCE_SECONDS, "the first events are confirmed")
    rabbit.kill()
    route.upload(later)
    assert route.fails_with("refused") == len(later)
    rabbit.start()
    try:
        eventually(lambda: (route.waiting() or {}).get("events_count", 0) < len(later), PATIENCE_SECONDS, "it resumes")
    except AssertionError as error:
        error.add_note(f"the status of the target: {route.waiting()}")
        raise
    began = time.monotonic()
    eventually(lambda: route.waiting() is None, PATIENCE_SECONDS, "the backlog is sent")
    print(f"\nthe rest of a backlog of {len(later)} events took {time.monotonic() - began:.1f} s")
    assert route.received() == KEYS + later
