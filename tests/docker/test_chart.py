"""The chart renders, and everything in it exists in the product. tests/outside/test_kubernetes.py runs it."""

import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from mys3d import __version__, limits
from mys3d.cli.kubernetes.rollout import NO_TOKEN_EXIT_CODE
from mys3d.config.settings import BY_VARIABLE, OTHER_VARIABLES
from mys3d.node.identity.rejoining import REMOVED_NAME
from mys3d.web.health import HEALTH_PATH
from tests.clients.cache import go_source
from tests.docker.chart import CHART, VALUES, helm, objects, parent_chart
from tests.harness.waiting import eventually
from tests.outside import kubernetes

ROOT = Path(__file__).resolve().parents[2]
OPERATOR = "github.com/prometheus-operator/prometheus-operator@v0.75.2"
EVERYTHING: dict[str, Any] = {
    "nodes": 5,
    "rootKeySecret": "root",
    "tlsSecret": "tls",
    "metricsTokenSecret": "metrics",
    "environment": {"MYS3D_BUCKET": "demo", "MYS3D_GUESS_TYPES": False},
    "storage": {"size": "2Ti", "class": "fast"},
    "ingress": {"enabled": True, "host": "s3.example.org", "className": "a", "tlsSecret": "public"},
    "podMonitor": {"enabled": True, "labels": {"release": "watch"}, "tlsConfig": {"serverName": "s3.example.org"}},
    "declared": {"users": {"app": {}}},
    "applicationSecrets": [{"name": "app-s3", "accessKey": "app"}],
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "storage", "operator": "Exists"}],
}


def pods(**values: Any) -> dict[str, Any]:
    found: dict[str, Any] = objects(**values)["StatefulSet", "store"]["spec"]
    return found


def node(**values: Any) -> dict[str, Any]:
    (found,) = pods(**values)["template"]["spec"]["containers"]
    return dict(found)


def variables(**values: Any) -> dict[str, Any]:
    return {each["name"]: each.get("value", each.get("valueFrom")) for each in node(**values)["env"]}


@pytest.mark.campaign
def test_nodes_find_each_other_before_they_are_ready() -> None:
    """A node is ready when most nodes answer, so none may wait for the one before it."""
    assert pods()["podManagementPolicy"] == "Parallel"
    names = objects()["Service", "store-nodes"]["spec"]
    assert (names["clusterIP"], names["publishNotReadyAddresses"]) == ("None", True)
    assert pods()["serviceName"] == "store-nodes"
    assert variables()["MYS3D_ADVERTISE"] == "$(POD).store-nodes.apps.svc"


@pytest.mark.campaign
@pytest.mark.parametrize("values", [{}, EVERYTHING])
def test_every_variable_is_one_of_the_product(values: dict[str, Any]) -> None:
    assert variables(**values).keys() - {"POD", "KUBERNETES_NODE"} <= BY_VARIABLE.keys()
    exported = set(re.findall(r"MYS3D_\w+", "".join(node()["command"])))
    assert exported <= {*BY_VARIABLE, *OTHER_VARIABLES}


@pytest.mark.campaign
@pytest.mark.parametrize(("values", "scheme"), [({}, "HTTP"), (EVERYTHING, "HTTPS")])
def test_the_probes_ask_health_checks_of_the_s3_port(values: dict[str, Any], scheme: str) -> None:
    found = node(**values)
    asked = {name: found[f"{name}Probe"] for name in ("startup", "liveness", "readiness")}
    paths = {name: each["httpGet"]["path"] for name, each in asked.items()}
    assert paths == {name: f"{HEALTH_PATH}/{'ready' if name == 'readiness' else 'live'}" for name in asked}
    assert {(each["httpGet"]["port"], each["httpGet"]["scheme"]) for each in asked.values()} == {("s3", scheme)}
    assert all(each["timeoutSeconds"] > limits.ready_deadline_seconds for each in asked.values())


@pytest.mark.campaign
def test_ports_are_the_defaults_of_the_product() -> None:
    default = int(BY_VARIABLE["MYS3D_PORT"].default)
    ports = {"s3": default, "admin": default + 1, "peers": default + 2}
    assert {each["name"]: each["containerPort"] for each in node()["ports"]} == ports
    assert {each["name"]: each["port"] for each in objects()["Service", "store-nodes"]["spec"]["ports"]} == ports


@pytest.mark.campaign
def test_a_node_has_time_to_stop() -> None:
    wait = int(node()["lifecycle"]["preStop"]["exec"]["command"][-1])
    assert pods()["template"]["spec"]["terminationGracePeriodSeconds"] >= wait + 2 * limits.graceful_seconds


@pytest.mark.campaign
def test_the_account_and_the_directories_are_those_of_the_image() -> None:
    image = (ROOT / "docker" / "Dockerfile").read_text()
    account = pods()["template"]["spec"]["securityContext"]
    assert f"--uid {account['runAsUser']} " in image
    assert account["runAsUser"] == account["fsGroup"]
    mounts = {each["mountPath"] for each in node()["volumeMounts"]}
    assert {"/data", "/state"} <= mounts
    assert "MYS3D_DEFAULT_DATA=/data" in image
    assert "MYS3D_STATE=/state" in image


@pytest.mark.campaign
def test_secrets_are_taken_from_secrets() -> None:
    found = variables(**EVERYTHING)
    secret = {name for name, setting in BY_VARIABLE.items() if setting.is_secret}
    assert {name for name in found if name in secret} == {"MYS3D_SECRET_KEY", "MYS3D_METRICS_TOKEN"}
    assert all("secretKeyRef" in found[name] for name in secret & found.keys())
    assert found["MYS3D_ADMIN_BIND"] == "0.0.0.0"
    assert "MYS3D_ADMIN_BIND" not in variables()


@pytest.mark.campaign
@pytest.mark.parametrize("tag", ["", "next", "2026.01", "0.0.1", 20261227, f"{__version__}-patched", "99.0"])
def test_the_image_has_the_version_of_the_chart_unless_a_tag_is_set(tag: str | int) -> None:
    assert node(image={"tag": tag})["image"] == f"mys3d:{tag or __version__}"


@pytest.mark.campaign
@pytest.mark.parametrize(("tag", "is_refused"), [("0.10.0", True), ("v1.1", True), ("1.2.0", False), ("1.10.0", False)])
def test_an_image_of_an_older_minor_release_is_refused(tmp_path: Path, tag: str, is_refused: bool) -> None:
    chart = Path(shutil.copytree(CHART, tmp_path / "chart"))
    (chart / "Chart.yaml").write_text((CHART / "Chart.yaml").read_text().replace(__version__, "1.2.3"))
    refusal = helm("template", "store", chart, image={"tag": tag}).stderr
    assert ("add --set image.tag=1.2.3" in refusal) == is_refused


@pytest.mark.campaign
@pytest.mark.parametrize("values", [{}, EVERYTHING])
def test_helm_has_no_complaint(values: dict[str, Any]) -> None:
    assert helm("lint", "--strict", CHART, **values).returncode == 0


@pytest.mark.campaign
def test_a_removed_node_is_recognised_as_the_product_marks_it() -> None:
    script = node()["command"][-1]
    assert f"/data/{REMOVED_NAME} " in script
    assert f"exit {NO_TOKEN_EXIT_CODE};" in script


@pytest.mark.campaign
@pytest.mark.parametrize(("files", "words"), [(["data/removed"], "start --replace id1"), ([], "start")])
def test_a_node_with_an_identity_replaces_a_member_only_when_it_rejoins(
    tmp_path: Path, files: list[str], words: str
) -> None:
    for name in ("data/identity", "tokens/rejoin", "tokens/token", "tokens/replace", *files):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("id1")
    script = re.sub("/(data|tokens)/", r"\1/", node()["command"][-1]).replace("exec mys3d-entrypoint", "exec echo")
    assert subprocess.check_output(["sh", "-euc", script], cwd=tmp_path, text=True).strip() == words


@pytest.mark.campaign
def test_large_numbers_stay_integers_and_the_operator_overrides_the_chart() -> None:
    environment = {"A": 10_000_000, "B": 2**40, "C": 0.5, "D": False, "E": "a: 'b'\n", "MYS3D_LOG_FORMAT": "text"}
    env = node(environment=environment, extraEnv=[{"name": "MYS3D_MACHINE", "value": "rack"}])["env"]
    values = {each["name"]: each.get("value") for each in env}
    assert len(values) == len(env)
    assert [values[name] for name in environment] == ["10000000", "1099511627776", "0.5", "false", "a: 'b'\n", "text"]
    assert values["MYS3D_MACHINE"] == "rack"


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("resources", "limit"),
    [
        ({}, "1024Mi"),
        ({"requests": {"memory": "1.5Gi"}}, "3072Mi"),
        ({"requests": {"memory": 2**32}}, "8192Mi"),
        ({"requests": None}, "1024Mi"),
        ({"limits": {"memory": "600Mi"}}, "600Mi"),
    ],
)
def test_a_node_always_has_a_memory_limit_above_its_request(resources: dict[str, Any], limit: str) -> None:
    assert node(resources=resources)["resources"]["limits"] == {"memory": limit}


@pytest.mark.campaign
def test_extra_volumes_and_variables_reach_all_containers_of_a_node() -> None:
    mount, source = {"name": "more", "mountPath": "/more"}, {"secretRef": {"name": "vault"}}
    values = {"extraVolumes": [{"name": "more", "emptyDir": {}}], "extraVolumeMounts": [mount], "envFrom": [source]}
    spec = pods(**values)["template"]["spec"]
    containers = spec["initContainers"] + spec["containers"]
    assert [(mount in each["volumeMounts"], each["envFrom"]) for each in containers] == [(True, [source])] * 3
    assert [each["name"] for each in containers if "account" in str(each["volumeMounts"])] == ["zone"]


@pytest.mark.campaign
def test_the_values_for_service_accounts_in_the_manual_give_a_valid_pod() -> None:
    blocks = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/access/sts.md").read_text(), re.DOTALL)
    (values,) = (yaml.safe_load(each) for each in blocks if "extraVolumeMounts" in each)
    spec = pods(**values)["template"]["spec"]
    for container in spec["initContainers"] + spec["containers"]:
        paths = [each["mountPath"] for each in container["volumeMounts"]]
        assert len(set(paths)) == len(paths), "the API server refuses a path that is mounted twice"
    settings, folder = variables(**values), values["extraVolumeMounts"][0]["mountPath"]
    assert [settings[f"MYS3D_KUBERNETES_{name}_FILE"] for name in ("TOKEN", "CA")] == [
        f"{folder}/token",
        f"{folder}/ca.crt",
    ]


@pytest.mark.campaign
def test_the_zone_is_that_of_the_kubernetes_node_even_if_the_machine_has_another_name() -> None:
    zone = pods(environment={"MYS3D_MACHINE": "host-1"})["template"]["spec"]["initContainers"][0]
    (name,) = re.findall(r'"\$([A-Z]\w+)"', zone["command"][2])
    assert {"name": name, "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}} in zone["env"]


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"node": 5}, "'node' not allowed"),
        ({"nodes": "three"}, "/nodes"),
        ({"spread": {"machines": "always"}}, "'auto', 'required', 'preferred'"),
        ({"storage": {"size": "100GB"}}, "/storage/size"),
        ({"extraEnv": [{"name": "A", "value": 5}]}, "want string"),
        ({"ingress": {"enabled": True}}, "ingress.host has to name"),
        ({"podMonitor": {"enabled": True}}, "needs metricsTokenSecret"),
        (EVERYTHING | {"podMonitor": {"enabled": True}, "environment": {"MYS3D_ADMIN_TLS": True}}, "needs tlsConfig"),
        (
            EVERYTHING | {"podMonitor": {"enabled": True}, "extraEnv": [{"name": "MYS3D_ADMIN_TLS", "value": "1"}]},
            "needs tlsConfig",
        ),
        ({"applicationSecrets": [{"name": "a", "accessKey": "a"}]}, "`declared`, which is empty"),
        ({"declaredSecrets": {"A": {"name": "a"}}}, "missing property 'key'"),
        ({"environment": {"MYS3D_DATA": "/data/node"}}, "MYS3D_DATA is /data/node"),
        ({"extraEnv": [{"name": "MYS3D_DATA", "value": "/tmp/node"}]}, "MYS3D_DATA is /tmp/node"),
        ({"image": {"tag": "0.1.0"}}, "needs an image of its own release"),
    ],
)
def test_bad_values_are_refused_by_name(values: dict[str, Any], words: str) -> None:
    assert words in helm("template", "store", CHART, **values).stderr


@pytest.mark.campaign
def test_values_that_the_chart_of_0_2_lacked_have_their_defaults_without_values_yaml(tmp_path: Path) -> None:
    """`helm upgrade --reuse-values` renders the chart with the values of the old one."""
    names = "nodes image storage rootKeySecret tlsSecret metricsTokenSecret environment service resources"
    chart = Path(shutil.copytree(CHART, tmp_path / "chart"))
    (chart / "values.yaml").write_text(yaml.safe_dump({name: VALUES[name] for name in names.split()}))
    old, new = objects(chart=chart), objects()
    for each in (old, new):
        del each["Deployment", "store-rollout"]["spec"]["template"]["metadata"]["annotations"]
    assert old == new


@pytest.mark.campaign
def test_nothing_lies_outside_the_namespace_if_that_is_not_wanted() -> None:
    kinds = {kind for kind, _ in objects(zoneLabel="", scaleDownPolicy=False)}
    assert not {kind for kind in kinds if kind.startswith(("Cluster", "Validating"))}


@pytest.mark.campaign
def test_an_old_kubernetes_gets_no_field_that_it_does_not_know() -> None:
    text = str(objects("--kube-version=1.25.3"))
    for name in ("nodeTaintsPolicy", "DoNotSchedule", "unhealthyPodEvictionPolicy", "ValidatingAdmissionPolicy"):
        assert name not in text
        assert name in str(objects())


@pytest.mark.campaign
def test_subcharts_keep_the_name_of_the_release_unless_they_are_given_another(tmp_path: Path) -> None:
    parent = parent_chart(tmp_path, "old", "new", "third")
    values = {"global": {"a": 1}, "new": {"nameOverride": "s3", "enabled": True}, "third": {"fullnameOverride": "cold"}}
    found = objects(chart=parent, **values)
    assert len(found) == 3 * len(objects()), "no name occurs twice"
    sets = {name: each["spec"] for (kind, name), each in found.items() if kind == "StatefulSet"}
    assert sets.keys() == {"store", "store-s3", "cold"}
    assert sets["store"] == pods()
    assert all(each["selector"]["matchLabels"]["app.kubernetes.io/instance"] == name for name, each in sets.items())
    assert "store" not in str([each for (_, name), each in found.items() if "cold" in name])
    assert "would both be called store" in helm("template", "store", parent).stderr
    assert "at most 52 characters" in helm("template", "store", CHART, nameOverride="a" * 50).stderr


@pytest.mark.campaign
def test_a_declared_file_changes_no_node_and_each_version_has_jobs_of_other_names() -> None:
    first, second = (objects(declared={"buckets": {name: {}}}) for name in ("one", "two"))
    assert first["StatefulSet", "store"] == objects()["StatefulSet", "store"]
    jobs = [{name for kind, name in each if kind == "Job"} for each in (first, second)]
    assert (len(jobs[0]), jobs[0] & jobs[1]) == (2, set())
    assert sum(kind == "Job" for kind, _ in objects(nodes=0, declared={"buckets": {}})) == 1, "none waits for a node"


@pytest.mark.campaign
def test_a_stopped_release_does_not_start_with_fewer_pods_than_it_needs() -> None:
    with kubernetes.running() as plane:
        plane.helm("install", "store", CHART, "--set=nodes=0")
        plane.kubectl("patch", "configmap", "store-rollout", "--patch", '{"data": {"needed": "5"}}')
        assert "set nodes=5" in plane.helm("upgrade", "store", CHART, "--set=nodes=3", check=False).stderr
        scale = ("scale", "statefulset/store", "--dry-run=server")
        eventually(lambda: plane.kubectl(*scale, "--replicas=3", check=False).returncode, 20, "the policy refuses it")
        plane.kubectl(*scale, "--replicas=5")
        plane.helm("upgrade", "store", CHART, "--set=nodes=5")


@pytest.mark.campaign
def test_the_api_server_and_the_definition_of_the_prometheus_operator_accept_all_objects() -> None:
    definition = go_source(OPERATOR) / "example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml"
    found = objects(**EVERYTHING)
    with kubernetes.running() as plane:
        plane.kubectl("create", "namespace", "apps")
        plane.kubectl("create", "--filename", definition)
        plane.kubectl("wait", "--for=condition=Established", "--filename", definition)
        plane.kubectl("create", "--validate=strict", "-n", "apps", "-f", "-", stdin=yaml.safe_dump_all(found.values()))
    monitor, (rule,) = found["PodMonitor", "store"], found["Ingress", "store"]["spec"]["rules"]
    assert monitor["spec"]["selector"] == pods()["selector"]
    assert monitor["metadata"]["labels"]["release"] == "watch"
    assert monitor["spec"]["podMetricsEndpoints"][0]["scheme"] == "https"
    assert rule["http"]["paths"][0]["backend"]["service"] == {"name": "store", "port": {"name": "s3"}}
    assert variables(**EVERYTHING)["MYS3D_ENDPOINT"] == f"https://{rule['host']}"
