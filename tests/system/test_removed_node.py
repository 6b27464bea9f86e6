"""A removed node has no power: a copy of all that it had opens no port of the cluster."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import trio
from botocore.exceptions import ClientError

from mys3d.auth import cluster_keys
from mys3d.auth.keychain import AUTHORITY
from mys3d.cli import admin_client
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import RunningNode, read_node
from mys3d.consensus.generations import GenerationStore
from mys3d.model.access import Authority
from mys3d.model.names import NodeId
from mys3d.peers import channel, frames, handshake, identity, messages, pki
from mys3d.peers.connection import Connection
from mys3d.peers.identity import Identity
from mys3d.peers.messages import Hello, Refused
from mys3d.registry import queries
from tests.harness.nodes import TIED_TO_PIPE, Node


@pytest.fixture(scope="module")
def robbed(tools: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Any, Path]]:
    """A cluster that removed n3, and a copy of the directory of n3 from before."""
    folder = tmp_path_factory.mktemp("robbed")
    copy, cluster = folder / "copy", tools.start_dev(folder / "data", tools.free_port_run())
    try:
        token = cluster.command("token")
        assert cluster.command("dev", "kill", "n3").returncode == 0
        shutil.copytree(cluster.data / "n3", copy)
        (copy / "token").write_text(token.stdout.strip())
        done = cluster.command("remove", "n3", "--force", "--force")
        assert done.returncode == 0 and "keys of the cluster: rotated" in done.stderr
        tools.eventually(lambda: len(cluster.status()["nodes"]) == 2, 60, "n3 is gone", 0.3)
        yield cluster, copy
    finally:
        cluster.stop()


@pytest.mark.slow
def test_a_copy_of_a_removed_node_opens_no_port(robbed: tuple[Any, Path], tools: Any) -> None:
    cluster, copy = robbed
    stolen = identity.load(copy)
    for name in ("n1", "n2"):
        node = read_node(cluster.data / name)
        assert node is not None
        refuse_admin(node, copy)
        peers = f"127.0.0.1:{int(node.s3.rpartition(':')[2]) + 2}"
        assert "not a member" in greeted(peers, stolen, stolen, node)
        assert "another certificate" in greeted(peers, forged(copy, stolen, other_of(cluster, name)), stolen, node)
    joined = tools.run_mys3d("join", (copy / "token").read_text(), "--data", str(copy.parent / "new"))
    assert joined.returncode == Exit.DENIED and "mys3d token" in joined.stderr
    refuse_s3(cluster)


def refuse_admin(node: RunningNode, copy: Path) -> None:
    """Neither a signed call nor the token of the first release is accepted."""
    for run in (node.run, None):
        thief = RunningNode(node.name, node.pid, node.s3, node.admin, copy, run)
        with pytest.raises(Failure) as refused:
            admin_client.ask(thief, "POST", "/user-create", {"name": "thief"})
        assert refused.value.code == Exit.DENIED


def refuse_s3(cluster: Any) -> None:
    """Secrets that the node could read are worth nothing once they were changed."""
    before = cluster.client()
    before.list_buckets()
    changed = cluster.command("key", "rotate", "--all", "--json")
    assert changed.returncode == 0, changed.stderr
    (made,) = [json.loads(line) for line in changed.stdout.splitlines()]
    with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
        before.list_buckets()
    cluster.facts["secret_key"] = made["secret_key"]
    cluster.client("n2").list_buckets()


def other_of(cluster: Any, name: str) -> NodeId:
    """A member that the thief can pretend to be."""
    return next(NodeId(node["id"]) for node in cluster.status()["nodes"] if node["name"] != name)


def forged(copy: Path, stolen: Identity, member: NodeId) -> Identity:
    """What the authority's key, read from the copy, can make: a certificate in the name of a member."""
    store = GenerationStore(copy / "registry")
    try:
        keyring = queries.keyring(store.reader())
        assert keyring is not None
        key = cluster_keys.unseal(stolen.cluster_key, AUTHORITY, keyring.authority_key)
    finally:
        store.close()
    authority, own = Authority(keyring.authority, key), pki.new_key()
    membership = identity.Membership(
        stolen.cluster_id, member, b"i" * 16, {}, stolen.cluster_key, authority,
        pki.certify_key(authority, own, member, 1_700_000_000_000), own,
    )  # fmt: skip
    folder = copy.parent / f"as-{member}"
    shutil.rmtree(folder, ignore_errors=True)
    return identity.create(folder, membership)


def greeted(address: str, shown: Identity, stolen: Identity, node: RunningNode) -> str:
    """Why a node refuses who shows this certificate."""

    async def greet() -> str:
        trusted = pki.client_context(shown.tls)
        for certificate in stolen.certificates.values():
            pki.trust_certificate(trusted, certificate)
        host = pki.host_of(identity.load(node.data).node)
        with trio.fail_after(10):
            tls = await channel.connect(address, trusted, host)
            hello = Hello(messages.FORMAT, stolen.cluster_id, shown.node, shown.incarnation, messages.CONTROL)
            await tls.send(frames.encode(frames.Kind.HELLO, 0, messages.encode(hello)))
            answer = await handshake.one_frame(Connection(tls, handshake.GREETING_BYTES_MAX))
            tls.close()
        assert answer.kind == frames.Kind.REFUSED, f"let in as {shown.node}"
        return messages.decode(answer.payload, Refused).message

    return trio.run(greet)


@pytest.mark.slow
def test_the_removed_node_itself_stays_outside(robbed: tuple[Any, Path], tools: Any) -> None:
    cluster, copy = robbed
    (cluster.data / "n3").rename(copy.parent / "away")  # beside its original, a copy would not even start
    with Node("n3", copy, tools.free_port_run(1)) as node:
        node.launch("start", "--data", copy, "--port", node.port, "--bind", "127.0.0.1", TIED_TO_PIPE)
        node.wait_until_logged("not a member", 60)
        assert node.ended(60) == Exit.DENIED
        assert len(cluster.status()["nodes"]) == 2
        assert not (copy / "node.json").exists() or "serves S3" not in node.output()
