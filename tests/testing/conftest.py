from collections.abc import Iterator
from contextlib import closing

import boto3
import pytest
from botocore.config import Config

from mys3d.testing.client import Client
from mys3d.testing.server import Server
from mys3d.testing.store import ROOT_KEY, Store, single_node

collect_ignore = ["examples"]  # a project of its own: test_plugin.py and `make installs` run it


@pytest.fixture(scope="session")
def shared_node() -> Iterator[Server]:
    with closing(single_node()) as server:
        yield server


@pytest.fixture
def server(shared_node: Server) -> Server:
    if not shared_node.is_running:
        shared_node.start()
    return shared_node


@pytest.fixture
def endpoint(server: Server) -> str:
    return f"http://127.0.0.1:{server.port}"


@pytest.fixture
def admin(server: Server) -> Client:
    return Client(f"http://127.0.0.1:{server.port + 1}", ROOT_KEY, ROOT_KEY)


@pytest.fixture(scope="session")
def connect():
    """`connect(store)` is a client that does not retry."""
    session = boto3.Session()

    def client(store: Store, service: str = "s3", endpoint: str = "", **options):
        return session.client(
            service,
            endpoint_url=endpoint or store.endpoint,
            aws_access_key_id=store.access_key,
            aws_secret_access_key=store.secret_key,
            region_name=store.region,
            config=Config(**{"retries": {"total_max_attempts": 1}, **options}),
        )

    return client
