"""The chart inside that of an application, with a declared file, under the control plane of test_kubernetes.py."""

import json
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest
from botocore.exceptions import ClientError

from mys3d import __version__
from tests.docker.chart import parent_chart
from tests.outside import kubernetes
from tests.outside.release import CHART, Release
from tests.outside.test_kubernetes import HELM_3, THREE_ZONES, cluster

pytestmark = pytest.mark.campaign

IN_ONE_NAMESPACE: Final = {"zoneLabel": "", "scaleDownPolicy": False}
APPLICATION: Final = """
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app.kubernetes.io/instance: shop}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app.kubernetes.io/instance: shop}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: shop}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: shop
          image: mys3d:VERSION
          command: [sleep, infinity]
          envFrom: [{secretRef: {name: shop-keys}}]
          readinessProbe: {exec: {command: ["true"]}, periodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
""".replace("VERSION", __version__)


def declared(revision: int, **buckets: Any) -> dict[str, Any]:
    users = {name: {"policies": ["read-write@uploads"]} for name in ("shop", "cron")}
    users["cron"]["secret_env"] = "CRON"
    return {
        "declared": {"managed": True, "revision": revision, "buckets": {"uploads": {}} | buckets, "users": users},
        "declaredSecrets": {"CRON": {"name": "given", "key": "password"}},
        "applicationSecrets": [{"name": f"{name}-keys", "accessKey": name} for name in users],
    }


def works(release: Release, access_key: str, secret_key: str) -> bool:
    with closing(release.s3(release.pod(0), access_key, secret_key)) as client:
        try:
            client.put_object(Bucket="uploads", Key="a", Body=b"a")
        except ClientError as error:
            if error.response["Error"]["Code"] != "SignatureDoesNotMatch":
                raise
            return False
    return True


def restrict(release: Release) -> None:
    """The user `tenant` has rights in one namespace, whose pods have to meet the standard "restricted"."""
    kubectl = release.plane.kubectl
    kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    kubectl("create", "rolebinding", "tenant", "--clusterrole=admin", "--user=tenant")
    assert 'violates PodSecurity "restricted' in kubectl("run", "a", "--image=a", check=False).stderr
    release.until(
        lambda: not kubectl("auth", "can-i", "create", "roles", "--as=tenant", check=False).returncode, "admin"
    )
    kubectl("create", "secret", "generic", "given", "--from-literal=password=the-first-secret")


def give(release: Release, secret: str) -> None:
    release.plane.api("PATCH", "/api/v1/namespaces/default/secrets/given", {"stringData": {"password": secret}})


@pytest.mark.parametrize("helm", [kubernetes.HELM, HELM_3])
def test_an_application_installs_and_changes_its_store_with_rights_in_one_namespace(tmp_path: Path, helm: str) -> None:
    parent = parent_chart(tmp_path, "s3", template=APPLICATION)
    with cluster(tmp_path, THREE_ZONES, helm=helm) as unnamed:
        release = replace(unnamed, name="shop-s3")
        restrict(release)

        def run(command: str, values: dict[str, Any], *words: str, check: bool = True) -> str:
            given = json.dumps({"s3": {"nameOverride": "s3"} | IN_ONE_NAMESPACE | values})
            words = (command, "shop", str(parent), "--kube-as-user=tenant", "--values=-", "--timeout=10m", *words)
            done = release.plane.helm(*words, stdin=given, check=check)
            assert check or done.returncode
            return done.stdout + done.stderr

        assert "forbidden" in run("install", {"zoneLabel": "zone"}, "--dry-run=server", check=False)
        run("install", declared(1), "--wait")
        (shop,) = (pod for pod in release.kubelet.pods.values() if pod.running_container == "shop")
        variables = dict(line.split("=", 1) for line in shop.execute("shop", "env").stdout.split() if "AWS_" in line)
        assert variables == release.secret("shop-keys")
        assert variables["AWS_ENDPOINT_URL"] == "http://shop-s3.default.svc:9000"
        assert variables["AWS_REGION"] == release.status()["cluster"]["region"]
        assert works(release, variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"])
        pods = release.uids()

        give(release, "the-second-secret")
        release.until(lambda: "was not applied" in release.published("declared"), "a Secret needs a new revision")
        assert works(release, "cron", "the-first-secret")
        run("upgrade", declared(2, logs={}))
        assert "logs" in release.mys3d("bucket", "list")
        assert [works(release, "cron", f"the-{which}-secret") for which in ("first", "second")] == [False, True]
        assert release.secret("cron-keys")["AWS_SECRET_ACCESS_KEY"] == "the-second-secret"
        release.plane.kubectl("delete", "secret", "shop-keys")
        release.until(lambda: release.secret("shop-keys") == variables, "a lost Secret is written again")

        controller = release.plane.kubectl("get", "deployment/shop-s3-rollout", "--output=jsonpath={.spec}").stdout
        assert "buckets.logs.versoning" in run("upgrade", declared(3, logs={"versoning": True}), check=False)
        assert controller in release.plane.kubectl("get", "deployment/shop-s3-rollout", "-o=jsonpath={.spec}").stdout
        assert "3 open buckets.logs.public=read" in run("upgrade", declared(3, logs={"public": "read"}), check=False)

        release.plane.helm("rollback", "shop", "1", "--kube-as-user=tenant")
        release.until(lambda: "this file is older" in release.published("declared"), "a rollback is reported")
        assert release.secret("shop-keys") == variables
        assert "logs" in release.mys3d("bucket", "list")
        assert release.uids() == pods

        as_controller = "--as=system:serviceaccount:default:shop-s3-rollout"
        for words in ("create configmap a", "create secret generic a", "get secrets", f"exec {shop.name} -- true"):
            assert "is forbidden" in release.plane.kubectl(as_controller, *words.split(), check=False).stderr


def test_the_rendered_chart_is_applied_again_and_again(tmp_path: Path) -> None:
    with cluster(tmp_path, THREE_ZONES) as release:
        restrict(release)

        def apply(values: dict[str, Any], *words: str) -> None:
            given = json.dumps(IN_ONE_NAMESPACE | values)
            rendered = release.plane.helm("template", release.name, CHART, "--values=-", stdin=given).stdout
            release.plane.kubectl(*(words or ["apply"]), "--as=tenant", "--filename=-", stdin=rendered)

        def until_applied() -> None:
            release.plane.kubectl("wait", "jobs", "--all", "--for=condition=Complete", "--timeout=10m")

        apply(declared(1))
        apply(declared(1))
        until_applied()
        keys, cluster_id = release.secret("shop-keys"), release.status()["cluster"]["id"]
        assert release.status()["copies"]["target"] == 3, "the first key came after the third node"
        apply(declared(2, logs={}) | {"nodes": 4})
        until_applied()
        release.until_joined(3)
        before = release.uids()
        apply(declared(2, logs={}) | {"nodes": 4}, "replace", "--force")
        release.until_replaced(before)
        until_applied()
        assert (release.secret("shop-keys"), release.status()["cluster"]["id"]) == (keys, cluster_id)
        assert "logs" in release.mys3d("bucket", "list")
        assert works(release, "shop", keys["AWS_SECRET_ACCESS_KEY"])
