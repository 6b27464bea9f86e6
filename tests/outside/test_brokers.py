"""Redis, NATS, Mosquitto and Kafka, with a password, with and without TLS: `make brokers`."""

import asyncio
import gc
import os
from collections.abc import Iterator
from contextlib import ExitStack, aclosing
from importlib import import_module
from itertools import islice
from pathlib import Path

import pytest

from mys3d.brokers.publisher import BrokerPublisher
from mys3d.errors import Unavailable
from mys3d.model.events import Message
from mys3d.model.targets import Kind
from tests.clients.cache import conda, debian
from tests.outside.brokers import HOST, MESSAGES, TWICE, Site, refused
from tests.outside.stores import REDIS

MOSQUITTO = "mosquitto=2.0.20"
# paho and kafka-python leave the socket of a failed handshake to the garbage collector.
pytestmark = [pytest.mark.campaign, pytest.mark.filterwarnings("ignore:unclosed <ssl.SSLSocket")]


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with ExitStack() as ending:
        yield Site(tmp_path, ending)
    gc.collect()


def test_redis(site: Site) -> None:
    tls = (f"tls-port {site.tls}", "tls-cert-file cert.pem", "tls-key-file key.pem", "tls-auth-clients no")
    site.write("conf", f"bind {HOST}", f"port {site.plain}", "user ann on >hush ~* +@all", *tls)
    site.run(f"{conda(REDIS)}/redis-server conf", site.plain, site.tls)
    site.publish_twice(Kind.REDIS, {"key": "list"})
    site.publish_twice(Kind.REDIS, {"key": "stream", "type": "stream"})
    refused(site.target(Kind.REDIS, {"key": "stream"}))
    with import_module("redis").Redis(HOST, site.plain) as reader:
        reader.config_set("maxmemory", 1)
        refused(site.target(Kind.REDIS, {"key": "list"}))
        assert reader.lrange("list", 0, -1) == TWICE
        assert [fields[b"event"] for _, fields in reader.xrange("stream")] == TWICE


def test_nats(site: Site) -> None:
    site.tls = site.plain
    user = 'authorization {users: [{user: ann, password: hush, permissions: {publish: {deny: "closed"}}}]}'
    site.write("conf", user, 'tls {cert_file: "cert.pem", key_file: "key.pem"}', "allow_non_tls: true")
    site.run(f"{debian('nats-server')} -c conf -a {HOST} -p {site.plain} -js -sd .", site.plain)
    with asyncio.Runner() as loop:
        reader = loop.run(import_module("nats").connect(f"nats://ann:hush@{HOST}:{site.plain}"))
        loop.run(reader.jetstream().add_stream(name="kept", subjects=["events"]))
        site.publish_twice(Kind.NATS, {"subject": "events"})
        site.publish_twice(Kind.NATS, {"subject": "events", "jetstream": "on"})
        found = [loop.run(reader.jetstream().get_msg("kept", number + 1)).data for number in range(2 * len(TWICE))]
        loop.run(reader.jetstream().add_stream(name="full", subjects=["full"], max_msgs=1, discard="new"))
        loop.run(reader.jetstream().publish("full", b"{}"))
        refused(site.target(Kind.NATS, {"subject": "full", "jetstream": "on"}))
        loop.run(reader.close())
    assert found == 2 * TWICE
    refused(site.target(Kind.NATS, {"subject": "closed"}))
    refused(site.target(Kind.NATS, {"subject": "without-stream", "jetstream": "on"}))


def test_mqtt(site: Site) -> None:
    programs = conda(MOSQUITTO)
    site.run(f"{programs}/mosquitto_passwd -c -b passwords ann hush")
    site.write("acl", "user ann", "topic events")
    listeners = (f"listener {site.plain} {HOST}", f"listener {site.tls} {HOST}", "certfile cert.pem", "keyfile key.pem")
    site.write("conf", "user root", "password_file passwords", "acl_file acl", *listeners)
    site.run(f"{programs.parent}/sbin/mosquitto -c conf", site.plain, site.tls)
    paho, found = import_module("paho.mqtt.client"), []
    reader = paho.Client(paho.CallbackAPIVersion.VERSION2)
    reader.username_pw_set("ann", "hush")
    reader.on_message = lambda _client, _data, message: found.append(message.payload)
    reader.connect(HOST, site.plain)
    reader.subscribe("events")
    for _ in ("CONNACK", "SUBACK"):
        reader.loop()
    site.publish_twice(Kind.MQTT, {"topic": "events"})
    while len(found) < len(TWICE) and reader.loop() == 0 and found:
        pass
    reader.disconnect()
    assert found == TWICE
    refused(site.target(Kind.MQTT, {"topic": "closed"}))


def command_of(site: Site, kind: Kind) -> str:
    """Starts a broker without TLS."""
    if kind is Kind.NATS:
        return f"{debian('nats-server')} -a {HOST} -p {site.plain} --user ann --pass hush"
    if kind is Kind.REDIS:
        site.write("conf", f"bind {HOST}", f"port {site.plain}", "user ann on >hush ~* +@all")
        return f"{conda(REDIS)}/redis-server conf"
    site.write("conf", "user root", "allow_anonymous true", f"listener {site.plain} {HOST}")
    return f"{conda(MOSQUITTO).parent}/sbin/mosquitto -c conf"


@pytest.mark.parametrize(("kind", "option"), [(Kind.REDIS, "key"), (Kind.NATS, "subject"), (Kind.MQTT, "topic")])
async def test_a_publisher_resumes_after_its_broker_is_killed(site: Site, kind: Kind, option: str) -> None:
    command, target = command_of(site, kind), site.target(kind, {option: "events"})
    async with aclosing(BrokerPublisher()) as publisher:
        for _ in range(2):
            kill = site.run(command, site.plain)
            await publisher.publish(target, "hush", MESSAGES)
            kill()
            for _ in ("on the broken connection", "on a new one"):
                with pytest.raises(Unavailable):
                    await publisher.publish(target, "hush", MESSAGES[:1])


@pytest.mark.filterwarnings("ignore:(read|open)_text is deprecated")  # inside the library, with Python 3.11
def test_kafka(site: Site) -> None:
    if "KAFKA_HOME" not in os.environ:
        pytest.skip("neither Debian nor conda-forge has Kafka: set KAFKA_HOME to test it")
    ports = {"SASL_PLAINTEXT": site.plain, "SASL_SSL": site.tls, "PLAINTEXT": site.third, "CONTROLLER": site.fourth}
    login = 'plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="hush";'
    site.write("both.pem", *((site.path / each).read_text() for each in ("key.pem", "cert.pem")))
    site.write(
        "conf",
        *("process.roles=broker,controller", "node.id=1", f"log.dirs={site.path}/data", "log.cleaner.enable=false"),
        *(f"controller.quorum.voters=1@{HOST}:{site.fourth}", "controller.listener.names=CONTROLLER"),
        "listeners=" + ",".join(f"{name}://{HOST}:{port}" for name, port in ports.items()),
        "listener.security.protocol.map=" + ",".join(f"{n}:{n.replace('CONTROLLER', 'PLAINTEXT')}" for n in ports),
        *("sasl.enabled.mechanisms=PLAIN", f"listener.name.sasl_plaintext.{login}", f"listener.name.sasl_ssl.{login}"),
        *("ssl.keystore.type=PEM", "ssl.keystore.location=both.pem"),
    )
    java = f"java -Xmx400m -XX:TieredStopAtLevel=1 -cp {os.environ['KAFKA_HOME']}/libs/*"
    site.run(f"{java} kafka.tools.StorageTool format -t bXlzM2QtdGVzdC1rYWZrYQ -c conf")
    site.run(f"{java} kafka.Kafka conf", *ports.values())
    site.publish_twice(Kind.KAFKA, {"topic": "events"})
    reader = import_module("kafka").KafkaConsumer(
        "events", bootstrap_servers=f"{HOST}:{site.third}", auto_offset_reset="earliest", consumer_timeout_ms=20_000
    )
    found = [Message(each.key.decode(), each.value) for each in islice(reader, len(TWICE))]
    reader.close()
    assert found == 2 * MESSAGES
