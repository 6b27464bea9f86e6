"""What the chart passes to its controller and its Jobs."""

import re
from pathlib import Path

import msgspec
import pytest
import yaml
from click.testing import CliRunner

from mys3d.cli.failure import Exit
from mys3d.cli.kubernetes.commands import kubernetes
from mys3d.cli.kubernetes.declaration import VARIABLE, Declaration
from tests.docker.chart import objects

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/helm-chart.md"


@pytest.mark.parametrize("text", [None, "[]", '{"file": 1}', "\udcff"])
def test_outside_the_chart_a_command_says_what_it_lacks(text):
    done = CliRunner().invoke(kubernetes, ["check"], env={VARIABLE: text})
    assert (done.exit_code, "is not what the chart sends" in done.stderr) == (Exit.CONFIG, True)


@pytest.mark.campaign
def test_the_example_of_the_manual_arrives_unchanged_and_is_valid():
    blocks = re.findall(r"```yaml\n(.*?)```", PAGE.read_text(), re.DOTALL)
    (values,) = (yaml.safe_load(each) for each in blocks if "applicationSecrets" in each)
    values["declared"]["buckets"]["odd"] = {"tags": {"a": "$(HOME) $$ é"}, "quota": {"objects": 10**10}}
    (controller,) = objects(**values)["Deployment", "store-rollout"]["spec"]["template"]["spec"]["containers"]
    text = controller["env"][0]["value"]
    assert "$" not in text, "Kubernetes would expand it"
    assert msgspec.json.decode(text, type=Declaration).file == values["declared"]
    del values["declared"]["buckets"]["odd"]["tags"]
    (controller,) = objects(**values)["Deployment", "store-rollout"]["spec"]["template"]["spec"]["containers"]
    done = CliRunner().invoke(kubernetes, ["check"], env={VARIABLE: controller["env"][0]["value"]})
    assert done.exit_code == 0, done.stderr
