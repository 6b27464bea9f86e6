"""Real nodes with a real Vault: `make vault`."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.free_ports import free_port_run
from tests.harness.clients import AskedNode
from tests.harness.waiting import eventually
from tests.outside import nodes
from tests.outside.vault import ROLE_ID, Vault, running
from tests.system.conftest import s3_client, start_dev
from tests.system.test_encryption import CONTROL, TEXT, check, files_with, write

pytestmark = pytest.mark.campaign


@pytest.fixture
def vault(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Vault]:
    with running(tmp_path_factory.mktemp("vault")) as server:
        yield server


def can_encrypt(node: AskedNode) -> bool:
    try:
        s3_client(node.s3, *nodes.KEYS).put_object(Bucket="demo", Key="k", ServerSideEncryption="AES256")
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] != 503:
            raise
        return False
    return True


def templates(node: AskedNode) -> dict[str, str]:
    return {name: each["template"] for name, each in nodes.warnings(node, "key-server-fails").items()}


def test_stale_nodes_and_their_restarts_do_not_lock_out_the_others(vault: Vault, tmp_path: Path) -> None:
    old, new, gateway = vault.new_secret_id(), vault.new_secret_id(), {"MYS3D_GATEWAYS": "1"}
    with nodes.cluster(tmp_path, *[vault.settings(old)] * 3) as (good, *stale):
        good.client(*nodes.KEYS).create_bucket(Bucket="demo")
        vault.post("auth/approle/role/mys3d/secret-id/destroy", secret_id=old)
        for _ in range(4):  # eight starts, and no successful login in between that would reset Vault's count
            nodes.restart(stale, vault.settings(old) | gateway)
            eventually(lambda: good.status()["health"] == "healthy", 120, "the nodes are back", pause=1)
            with ThreadPoolExecutor(8) as pool:
                assert not any(pool.map(can_encrypt, stale * 8))
        assert 1 <= vault.refused_logins_count() <= 2
        expected = dict.fromkeys(("n2", "n3"), "key-server-login-refused")
        eventually(lambda: templates(good) == expected, 60, "status names the stale nodes", pause=1)
        for node in (good, *stale):
            nodes.restart([node], vault.settings(new))
            eventually(lambda node=node: can_encrypt(node), 30, "the new secret id works at once", pause=1)
        eventually(lambda: not templates(good), 60, "the warnings end", pause=1)
        assert vault.refused_logins_count() <= 4
    assert files_with(tmp_path, old.encode(), new.encode()) == []


def test_a_role_that_another_client_has_locked_is_named_and_the_remedy_unlocks_it(vault: Vault, tmp_path: Path) -> None:
    assert [vault.log_in("wrong") for _ in range(6)] == [400] * 5 + [403]
    with nodes.cluster(tmp_path, vault.settings(vault.new_secret_id())) as (node,):
        node.client(*nodes.KEYS).create_bucket(Bucket="demo")
        assert not can_encrypt(node)
        warning = eventually(lambda: nodes.warnings(node, "key-server-fails").get("n1"), 60, "it is named", pause=1)
        assert warning["template"] == "key-server-role-locked"
        lookup, unlock = (command.split()[-1] for command in warning["remedy"].split("'")[1::2])
        (mount,) = vault.call("GET", lookup)["data"]["by_namespace"][0]["mount_accessors"]
        vault.post(unlock.replace("ACCESSOR", mount["mount_accessor"]).replace("ROLE_ID", ROLE_ID))
        eventually(lambda: can_encrypt(node), 30, "the node logs in without a restart", pause=1)
        eventually(lambda: not templates(node), 30, "the warning ends", pause=1)


def test_a_node_outside_the_networks_of_its_role_is_named_and_never_locks_it(vault: Vault, tmp_path: Path) -> None:
    secret = vault.new_secret_id()
    vault.post("auth/approle/role/mys3d", secret_id_bound_cidrs="127.0.0.2/32")
    assert [vault.log_in(secret) for _ in range(6)] == [400] * 6
    with nodes.cluster(tmp_path, vault.settings(secret)) as (node,):
        node.client(*nodes.KEYS).create_bucket(Bucket="demo")
        eventually(lambda: templates(node) == {"n1": "key-server-address-refused"}, 60, "it is named", pause=1)
        vault.post("auth/approle/role/mys3d", secret_id_bound_cidrs="127.0.0.0/8")
        eventually(lambda: can_encrypt(node), 30, "the node logs in without a restart", pause=1)


def test_rotated_retired_and_sealed_keys_decide_what_can_be_read(vault: Vault, tmp_path: Path) -> None:
    secret = vault.new_secret_id()
    cluster = start_dev(tmp_path / "data", free_port_run(), MYS3D_LOG_LEVEL="debug", **vault.settings(secret))
    try:
        one, two, three = (cluster.client(name) for name in cluster.names)
        write(one)
        check(two)
        with pytest.raises(ClientError, match=r"KMS.NotFoundException.*no usable key"):
            one.put_object(Bucket="demo", Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId="mistyped")
        assert "in the key server" in cluster.command("admin", "encryption-key-add", "--name", "a", "--yes").stderr
        vault.post("transit/keys/team/rotate")
        wanted = {"SSEKMS": {"KMSKeyArn": "arn:aws:kms:us-east-1:000000000000:key/team"}}
        two.update_object_encryption(Bucket="demo", Key="named/small", ObjectEncryption=wanted)
        vault.post("transit/keys/team/config", min_decryption_version=2)
        assert three.get_object(Bucket="demo", Key="named/small")["Body"].read() == TEXT
        with pytest.raises(ClientError, match=r"AccessDenied.*refuses the use of key team"):
            three.get_object(Bucket="demo", Key="named/parts")
        vault.post("sys/leases/revoke-prefix/auth/approle")

        def has_logged_in_again() -> bool:
            try:
                return bool(one.head_object(Bucket="demo", Key="named/small"))
            except ClientError:
                return False

        eventually(has_logged_in_again, 20, "a node replaces its revoked token", pause=1)
        vault.post("sys/seal")
        with pytest.raises(ClientError) as sealed:
            three.get_object(Bucket="demo", Key="default/small")
        assert sealed.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
        three.put_object(Bucket="demo", Key="plain", Body=CONTROL)
        eventually(lambda: "Vault is sealed" in str(cluster.status()["problems"]), 180, "status says why", pause=1)
        vault.post("sys/unseal", key=vault.unseal_key)
        assert three.get_object(Bucket="demo", Key="default/small")["Body"].read() == TEXT
        eventually(lambda: "key-server" not in str(cluster.status()["problems"]), 60, "the warning ends", pause=1)
    finally:
        cluster.stop()
    assert files_with(tmp_path, TEXT, secret.encode()) == []
