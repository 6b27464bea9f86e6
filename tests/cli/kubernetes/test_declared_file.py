"""The declared file of the chart's values: its faults, and its effect on a real node."""

import msgspec
import pytest
from click.testing import CliRunner

from mys3d.cli.failure import Failure
from mys3d.cli.kubernetes.commands import kubernetes
from mys3d.cli.kubernetes.declaration import Application, Declaration, Order, Outcome, Report
from mys3d.cli.kubernetes.declared_file import read
from tests.harness.clients import AskedNode

USERS = {"app": {}, "job": {"keys": {"JOBKEY": {}}}, "cron": {"secret_env": "CRON"}}
APPLICATIONS = tuple(Application(f"s3-{key.lower()}", key) for key in ("app", "JOBKEY", "cron"))


@pytest.mark.parametrize(
    ("file", "applications", "words"),
    [
        ({"buckets": {"logs": {"versoning": True}}}, (), "\ndeclared: buckets.logs.versoning: "),
        ({"users": 5}, APPLICATIONS, "\ndeclared: users: "),
        ({"users": {"app": {"secret_env": "OTHER"}}}, (), "OTHER is not set: name its Secret in declaredSecrets"),
        ({"users": {"app": {}}}, [Application("a", "ROOTKEY")], "a names ROOTKEY, which is no declared key"),
        ({"users": {"app": {}}}, [Application("a", "app")] * 2, "a is named twice"),
        ({"buckets": {f"bucket{number}": {} for number in range(9000)}}, (), "at most"),
    ],
)
def test_a_fault_is_found_without_a_cluster(file, applications, words):
    with pytest.raises(Failure) as refusal:
        read(Declaration(file, applications=tuple(applications)), {"CRON": "a-given-secret"})
    assert words in str(refusal.value)


def test_a_node_applies_it_and_tells_the_secrets_that_it_has(tmp_path):
    def apply(secret="a-given-secret", copies_count=1, **more):
        order = Order(Declaration({"users": USERS} | more, applications=APPLICATIONS), {"CRON": secret}, copies_count)
        variables = {"MYS3D_DATA": str(tmp_path / "n1")}
        done = CliRunner().invoke(kubernetes, ["apply-here"], msgspec.json.encode(order), env=variables)
        report = msgspec.json.decode(done.stdout, type=Report)
        assert not any(each in report.sentence for each in (secret, *report.secrets.values()))
        return report

    with AskedNode("n1", tmp_path / "n1") as node:
        node.start(MYS3D_GATEWAYS="0")
        node.wait_until_ready()
        assert apply(copies_count=3).sentence.endswith("waits: its keys are created once 3 nodes hold copies")
        first = apply()
        assert (first.outcome, first.region, first.secrets["cron"]) == (Outcome.APPLIED, "us-east-1", "a-given-secret")
        assert len(set(first.secrets.values())) == 3

        # Without the switch nothing is changed, and nothing comes back.
        node.ask("key-delete", access_key="JOBKEY")
        del first.secrets["JOBKEY"]
        assert apply("another-secret", copies_count=3).secrets == first.secrets

        managed = apply(managed=True, revision=2)
        assert (managed.outcome, managed.secrets["app"]) == (Outcome.APPLIED, first.secrets["app"])
        for revision in (1, 2):
            refused = apply("another-secret", managed=True, revision=revision)
            assert (refused.outcome, refused.secrets) == (Outcome.FAILED, managed.secrets)
        assert apply("another-secret", managed=True, revision=3).secrets == managed.secrets | {"cron": "another-secret"}

        # An entry that names the key of another user does not get its secret.
        claimed = apply(managed=True, revision=4, users={"job": {"keys": {"JOBKEY": {}, "app": {}, "cron": {}}}})
        assert (claimed.outcome, claimed.secrets.keys() & {"app", "cron"}) == (Outcome.FAILED, set())
    assert apply().outcome is Outcome.WAITING
