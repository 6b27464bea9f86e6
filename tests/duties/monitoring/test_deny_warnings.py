"""A Deny that can match nothing is accepted, and named until it is corrected."""

import json
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.admin.access.deny_warnings import ineffective_deny_warnings
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.console.frame.drawing import say
from mys3d.duties.monitoring import deny_warnings
from mys3d.duties.monitoring.registry_warnings import Watchlist
from mys3d.model.buckets import BucketConfiguration
from mys3d.registry import rights
from mys3d.registry.commands import ChangeKey, CreateBucket, CreateKey, PutPolicy, SetRights
from mys3d.registry.documents import POLICY, BucketPolicy
from tests.duties.monitoring import test_registry_warnings
from tests.duties.monitoring.test_registry_warnings import ANN

ports, watch = test_registry_warnings.ports, test_registry_warnings.watch


def denying(action: str, **more: str) -> str:
    return json.dumps({"Statement": {"Effect": "Deny", "Action": action, "Resource": "arn:aws:s3:::guarded/*", **more}})


@pytest.mark.parametrize("is_running", [True, False], ids=["from commands", "from a scan"])
async def test_each_kind_of_policy_is_named_until_it_is_corrected(
    ports: Any, watch: Any, autojump_clock: Any, is_running: bool
) -> None:
    propose, holder = ports.registry.propose, rights.of_user(ANN)
    bucket = (await propose(CreateBucket("guarded", "root", BucketConfiguration()))).detail.bucket
    await propose(CreateKey("ANN", bytes(40), ANN))

    async def store(action: str) -> None:
        before = rights.rights(ports.registry.view(), holder)
        await propose(POLICY.put(bucket, BucketPolicy(denying(action, Principal="*"))))
        await propose(PutPolicy("shared", denying(action)))
        await propose(SetRights(holder, before.revision if before else 0, inline=(("own", denying(action)),)))
        await propose(ChangeKey("ANN", policy=denying(action)))

    if is_running:
        watch(ports)
        await trio.sleep(5)
    await store("s3:Delte*")
    if not is_running:
        watch(ports)
    await trio.sleep(2)
    found = {each.subject: each for each in cluster_warnings(ports)}
    assert found.keys() == {"bucket:guarded", "named:shared", "inline:ann:own", "key:ANN"}
    assert found["bucket:guarded"].text == (
        "The policy of the bucket guarded has a Deny that can match nothing: "
        "Statement[0] denies s3:delte*, which matches no action of S3 here."
    )
    assert "aucune action de S3" in say("fr", found["bucket:guarded"].explanation.text)
    assert sorted(map(str, ineffective_deny_warnings(ports.registry.view()))) == sorted(e.text for e in found.values())
    await store("s3:Delete*")
    assert (cluster_warnings(ports), ineffective_deny_warnings(ports.registry.view())) == ([], [])


async def test_a_scan_parses_only_a_few_policies_in_one_step(ports: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "watch_page_holders", 2)
    for number in range(5):
        await ports.registry.propose(PutPolicy(f"p{number}", denying("s3:Delete*")))
        await ports.registry.propose(CreateKey(f"K{number}", bytes(40), ANN, policy=denying("s3:Delete*")))
    await ports.registry.propose(ChangeKey("K4", policy=denying("s3:Delte*")))
    counts, scan, judge = [], ports.registry.scan, deny_warnings.ineffective_deny

    async def counted_scan(query: Any) -> Any:
        counts.append(0)
        return await scan(query)

    def counted_judge(*arguments: Any) -> Any:
        counts[-1] += 1
        return judge(*arguments)

    monkeypatch.setattr(ports.registry, "scan", counted_scan)
    monkeypatch.setattr(deny_warnings, "ineffective_deny", counted_judge)
    await Watchlist(ports).look()
    assert (sum(counts), max(counts)) == (10, 2)
    assert [each.subject for each in cluster_warnings(ports)] == ["key:K4"]
