"""A node that keeps nothing, for tests.

Invariant: everything lies in a new directory that is removed when the node ends, and never in one that someone named.
Only here a cluster that was given no root key has one that everyone knows; outside a container no other machine reaches
it.
"""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

import click

from mys3d.config import BlobsFolder, NodeConfig
from mys3d.filesystem import durable

temporary_option: Final = click.option(
    "--temporary",
    is_flag=True,
    envvar="MYS3D_TEMPORARY",
    help="For tests: keep nothing when the node ends [MYS3D_TEMPORARY].",
)
_IN_IMAGE: Final = "MYS3D_DEFAULT_DATA"
_KEY: Final = "minioadmin"  # both words of it, as the clients of tests for MinIO have them

_EVERYWHERE: Final = ("0.0.0.0", "::")
_LOOPBACK: Final = "127.0.0.1"


@contextmanager
def keeping_nothing(config: NodeConfig) -> Iterator[NodeConfig]:
    """The same node in a directory that goes at the end. Nothing waits for a disk: its files stay in the page cache."""
    with tempfile.TemporaryDirectory(prefix="mys3d-", ignore_cleanup_errors=True) as name:
        data, is_contained = Path(name), _IN_IMAGE in os.environ
        durable.sync_nothing()
        emptied = replace(
            config,
            data=data,
            registry_path=data / "registry",
            blobs=(BlobsFolder(data / "blobs", None),),
            named=None,  # these two would lead to a node that exists
            given=(),
            access_key=config.access_key or _KEY,
            secret_key=config.secret_key or _KEY,
            state=config.state if is_contained else None,  # for commands that are typed in a container
            notes=config.notable,  # the others name the directory and the keys of a node that lasts
        )
        yield emptied if is_contained or emptied.secret_key != _KEY else _on_loopback(emptied)


def _on_loopback(config: NodeConfig) -> NodeConfig:
    """Listen on loopback instead of everywhere. An address that was named stays."""
    if config.s3_bind.host not in _EVERYWHERE:
        return config
    s3, peers = config.s3_bind._replace(host=_LOOPBACK), config.peers_bind._replace(host=_LOOPBACK)
    endpoint = config.public_endpoint or f"{config.endpoint.partition('://')[0]}://{s3}"
    return replace(config, s3_bind=s3, peers_bind=peers, advertise_host=_LOOPBACK, endpoint=endpoint)


def banner(config: NodeConfig) -> str:
    """What everyone must know who sees such a node."""
    known = f"; everyone knows its root key: {_KEY}, {_KEY}" if config.secret_key == _KEY else ""
    return f"this node is for tests: ALL DATA IS LOST when it ends{known}"
