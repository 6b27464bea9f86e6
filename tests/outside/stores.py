"""Real S3 stores of other makers on loopback, installed from conda-forge at first use."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch

import boto3
from botocore.config import Config

from mys3d.cli.bench import others
from tests.clients.cache import conda

PACKAGES = {"minio": "minio-server=2025.01.20.14.49.07", "garage": "garage=2.2.0", "seaweedfs": "seaweedfs=4.18"}
REDIS = "redis-server=8.8.0"


@dataclass(frozen=True)
class Store:
    name: str
    version: str
    url: str
    access_key: str
    secret_key: str
    region: str
    authority: str | None = None  # the file of its certificate authority, if it uses TLS

    def s3(self) -> Any:
        """A client that shares no code with the one that is tested."""
        config = Config(request_checksum_calculation="when_required", response_checksum_validation="when_required")
        return boto3.session.Session(self.access_key, self.secret_key, region_name=self.region).client(
            "s3", endpoint_url=self.url, config=config, verify=self.authority
        )


@contextmanager
def running(name: str) -> Iterator[Store]:
    """One node of a store in PACKAGES, with a key that may create buckets."""
    path = f"{conda(PACKAGES[name])}{os.pathsep}{os.environ['PATH']}"
    setup = "seaweedfs-leveldb" if name == "seaweedfs" else name  # conda-forge builds it without SQLite
    with patch.dict(os.environ, PATH=path), others.started(setup, 1, "first") as target:
        keys = target.keys
        yield Store(
            name, target.version, f"http://{target.endpoints[0]}", keys.access_key, keys.secret_key, keys.region
        )
