"""Events, replication and encryption keys, set up and watched by visible controls alone."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest

from tests.browser.driving import Person
from tests.free_ports import free_port_run
from tests.system.conftest import DevCluster, start_dev

pytestmark = pytest.mark.slow


class Webhook(HTTPServer):
    """Accepts the messages that come with its token."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Receiver)
        self.messages: list[Any] = []
        self.url = f"http://127.0.0.1:{self.server_port}/events"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()


class Receiver(BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        message = json.loads(self.rfile.read(int(self.headers["content-length"])))
        is_known = self.headers["authorization"] == "Bearer open-sesame"
        self.server.messages += [message] if is_known else []
        self.send_response(204 if is_known else 401)
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        """The test reads the messages instead."""


@pytest.fixture
def webhook() -> Iterator[Webhook]:
    server = Webhook()
    yield server
    server.stop()


@pytest.fixture
def other(tmp_path: Path) -> Iterator[DevCluster]:
    cluster = start_dev(tmp_path / "other", free_port_run(), 1)
    yield cluster
    cluster.stop()


def test_a_webhook_is_tested_receives_an_event_and_then_fails(person: Person, webhook: Webhook) -> None:
    s3 = person.cluster.client()
    s3.create_bucket(Bucket="scans")
    person.press("Event targets")
    person.press("Add target")
    person.fill("Name", "indexer")
    person.choose("Type", "Kafka")
    person.field("Topic")
    person.choose("Type", "Webhook")
    assert "Topic" not in person.text
    person.fill("URL", webhook.url)
    person.press("Test")
    person.sees("The webhook refused the token")
    person.fill("Token", "open-sesame")
    person.press("Test")
    person.sees("The test event was accepted.")
    person.check_accessibility()
    person.press("Save")
    person.sees("The target indexer was saved.")
    person.press("Test")
    person.sees("indexer accepted the test event.")

    person.open("bucket-events?name=scans")
    person.press("Add rule")
    person.choose("Target", "indexer (Webhook)")
    person.fill("Suffix", ".pdf")
    person.press("Save")
    person.sees("Select at least one type of event.")
    person.check_accessibility()
    person.tick("Object created")
    person.press("Save")
    person.sees("The rule was saved.")
    s3.put_object(Bucket="scans", Key="first.pdf", Body=b"1")
    person.until(lambda: "first.pdf" in str(webhook.messages), "the webhook has the event")

    webhook.stop()
    for key in ("second.pdf", "third.pdf"):
        s3.put_object(Bucket="scans", Key=key, Body=b"1")
    person.until(lambda: "Failing" in person.text and "2 events have been" in person.text, "the page refreshes", 40)
    person.check_accessibility()
    person.press("Event targets")
    person.sees("Waiting events")
    person.sees("The connection was refused.")
    person.check_accessibility()
    person.press("Actions for indexer")
    person.press("Skip events")
    person.press("Continue")
    person.sees("1 event will never be delivered")
    person.press("Skip events")
    person.sees("second.pdf")
    person.press("Done")
    person.until(lambda: "second.pdf" not in person.text, "the list is shown again")
    person.press("Actions for indexer")
    person.press("Remove")
    person.sees("1 waiting event will be discarded.")
    person.press("Remove target")
    person.sees("The target indexer was removed.")


def test_a_bucket_is_replicated_to_a_second_cluster(person: Person, other: DevCluster) -> None:
    s3, remote = person.cluster.client(), other.client()
    s3.create_bucket(Bucket="ledgers")
    s3.put_object(Bucket="ledgers", Key="2025.csv", Body=b"old")
    person.press("Replication")
    person.press("Add replication")
    person.choose("Source bucket", "ledgers")
    person.fill("Endpoint", other.node("n1")["s3"])
    person.fill("Remote bucket", "ledgers-copy")
    person.fill("Access key", other.facts["access_key"])
    person.fill("Secret key", "not-the-secret")
    person.press("Save")
    person.sees("The remote store denied access.")
    person.check_accessibility()
    person.fill("Secret key", other.facts["secret_key"])
    person.press("Test")
    person.sees("Saving will create the remote bucket.")
    person.press("Save")
    person.sees("Versioning will be turned on")
    person.press("Start replication")
    person.sees("Replication has started.")
    s3.put_object(Bucket="ledgers", Key="2026.csv", Body=b"new")
    person.until(lambda: remote.list_objects_v2(Bucket="ledgers-copy")["KeyCount"] == 2, "both objects have arrived")
    assert remote.get_object(Bucket="ledgers-copy", Key="2026.csv")["Body"].read() == b"new"
    person.until(lambda: "Up to date" in person.text and "Copied versions\n2" in person.text, "the page refreshes", 40)
    person.check_accessibility()

    person.press("Verify")
    person.press("Start verification")
    person.sees("No differences found. 2 versions were compared.")
    person.check_accessibility()
    person.open("replication")
    person.sees("ledgers-copy")
    person.check_accessibility()
    person.press("Manage")
    person.press("Actions for ledgers-copy")
    person.press("Remove")
    person.press("Remove replication")
    person.sees("This bucket is not replicated")


def test_an_encryption_key_is_created_and_rotated(person: Person) -> None:
    s3 = person.cluster.client()
    s3.create_bucket(Bucket="payroll")
    person.press("Encryption keys")
    person.press("Create key")
    person.fill("Name", "finance")
    person.check_accessibility()
    person.press("Create key")
    person.sees("The encryption key finance was created.")
    s3.put_object(Bucket="payroll", Key="may", Body=b"42", ServerSideEncryption="aws:kms", SSEKMSKeyId="finance")
    person.check_accessibility()
    person.find("button[value=finance]").click()
    person.sees("Existing objects are not encrypted again.")
    person.press("Rotate key")
    person.sees("New objects now use version 2 of finance.")
    assert s3.get_object(Bucket="payroll", Key="may")["Body"].read() == b"42"
