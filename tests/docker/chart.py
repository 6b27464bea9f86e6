"""Renders the chart with the real Helm, which is installed from conda-forge at first use. No cluster is asked."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any, Final

import yaml

from tests.clients.cache import conda
from tests.outside.kubernetes import HELM

CHART: Final = Path(__file__).resolve().parents[2] / "docker" / "helm" / "mys3d"
VALUES: Final[dict[str, Any]] = yaml.safe_load((CHART / "values.yaml").read_text())


def helm(*words: str | Path, **values: Any) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as home:
        return subprocess.run(
            [conda(HELM) / "helm", *words, "--namespace=apps", "--values=-"],
            input=json.dumps(values),
            env={"HOME": home, "KUBECONFIG": os.devnull},
            capture_output=True,
            text=True,
            check=False,
        )


def objects(*words: str, chart: Path = CHART, **values: Any) -> dict[tuple[str, str], dict[str, Any]]:
    """What Kubernetes gets, by kind and name."""
    done = helm("template", "store", chart, *words, **values)
    assert done.returncode == 0, done.stderr
    return {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(done.stdout) if each}


def parent_chart(folder: Path, *aliases: str, template: str = "") -> Path:
    """The chart of an application, with ours as a subchart under each alias."""
    parent = folder / "parent"
    shutil.copytree(CHART, parent / "charts" / "mys3d")
    needed = [{"name": "mys3d", "version": "*", "alias": each, "condition": f"{each}.enabled"} for each in aliases]
    facts = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": needed}
    (parent / "Chart.yaml").write_text(yaml.safe_dump(facts))
    (parent / "templates").mkdir()
    (parent / "templates" / "application.yaml").write_text(template)
    return parent
