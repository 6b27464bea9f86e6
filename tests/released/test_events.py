"""Events of a cluster that is upgraded from release 0.2 node by node."""

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from mys3d.cli.admin_client import ask_any
from tests.campaigns.cluster import KEYS
from tests.harness.software import SECOND
from tests.harness.waiting import eventually
from tests.released.rolling import Rolling
from tests.system import test_events
from tests.system.conftest import s3_client

hook = test_events.hook


@pytest.mark.slow
@pytest.mark.parametrize("release", [SECOND], indirect=True)
def test_sequencers_rise_and_all_nodes_keep_the_same_rows(form: Callable[[], Rolling], hook: test_events.Hook) -> None:
    def admin(call: str, /, **fields: object) -> Any:
        return ask_any(cluster.places[0].data, "POST", f"/{call}", fields)

    def write_through_each_node() -> None:
        for client in clients:
            sizes.append(len(sizes))
            client.put_object(Bucket="photos", Key="k", Body=bytes(sizes[-1]))

    cluster, sizes = form(), list[int]()
    client_of = partial(s3_client, retries={"max_attempts": 3})
    clients = [
        client_of(f"http://127.0.0.1:{place.port}", KEYS.access_key, KEYS.secret_key) for place in cluster.places
    ]
    hook.connect(admin, clients[0])  # release 0.2 follows no redirect, so the events wait while it leads
    for name in cluster.names:
        write_through_each_node()
        assert cluster.complaints() == []
        cluster.upgrade(name)
    cluster.wait_until_upgraded()
    write_through_each_node()
    eventually(lambda: not admin("target-list")[0]["waiting"], 60, "all events are delivered")
    objects = sorted({(each["s3"]["object"]["sequencer"], each["s3"]["object"]["size"]) for each in hook.records})
    assert [size for _, size in objects] == sizes
    assert [sequencer.startswith("0000") for sequencer, _ in objects] == [True] * 9 + [False] * 3
    assert hook.records[-1]["userIdentity"]["principalId"] == KEYS.access_key
    assert cluster.crashes + cluster.complaints() == []
