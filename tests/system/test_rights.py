"""When a command that changes a right has returned, every node applies the change; also while a node dies."""

import json
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.system.machines import typed


def may_read(cluster: Any, tools: Any, names: list[str], *key: str) -> set[bool]:
    """What the nodes decide right now."""
    return {_may_read(tools.s3_client(cluster.node(name)["s3"], *key)) for name in names}


def _may_read(client: Any) -> bool:
    try:
        client.get_object(Bucket="photos", Key="k")["Body"].read()
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, error
        return False
    finally:
        client.close()
    return True


@pytest.mark.slow
def test_every_node_applies_a_change_once_its_command_has_returned(own_cluster: Any, tools: Any) -> None:
    def run(*words: str) -> str:
        """In this process, so that no time passes between the command's return and the next request."""
        result = typed(*words, "--data", own_cluster.data)
        assert result.exit_code == 0, f"{words}: {result.stderr}"
        return result.stdout

    root = own_cluster.client()
    root.create_bucket(Bucket="photos")
    root.put_object(Bucket="photos", Key="k", Body=b"x")
    run("user", "create", "ann")
    run("group", "create", "team")
    run("group", "attach", "team", "read-only")
    made = json.loads(run("key", "create", "ann", "--json"))
    key, nodes = (made["access_key"], made["secret_key"]), list(own_cluster.names)
    dies = next(node["name"] for node in own_cluster.status()["nodes"] if node["role"] == "leader")
    for number, (words, expected) in enumerate(
        (
            (("user", "attach", "ann", "read-only"), True),
            (("user", "detach", "ann", "read-only"), False),
            (("group", "add", "team", "ann"), True),
            (("user", "limit", "ann", "write-only"), False),
            (("user", "limit", "ann", "--none"), True),
            (("key", "disable", key[0]), False),
            (("key", "enable", key[0]), True),
            (("key", "change", key[0], "--bucket", "films"), False),
            (("key", "change", key[0], "--drop-limits"), True),
            (("group", "remove", "team", "ann"), False),
            (("user", "attach", "ann", "read-write", "--bucket", "photos"), True),
            (("key", "delete", key[0]), False),
        )
    ):
        if number == 3:
            own_cluster.command("dev", "kill", dies).check_returncode()
            nodes.remove(dies)
        run(*words)
        assert may_read(own_cluster, tools, nodes, *key) == {expected}, words
        if number == 7:
            own_cluster.command("dev", "start", dies).check_returncode()  # returns once it serves
            nodes.append(dies)
            assert may_read(own_cluster, tools, nodes, *key) == {expected}, f"{dies} is back"
