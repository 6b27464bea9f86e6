"""Runs the tests with the oldest or the newest dependencies that pyproject.toml allows, or on both ends of its Pythons.

    python -m tests.versions oldest|newest|pythons [PYTEST ARGUMENTS]

The environments are in .versions. `oldest` and `newest` leave out the tests that need the locked AWS CLI, boto3 or a
browser, because those decide which botocore is installed. `pythons` runs all tests, with the locked dependencies.
"""

import os
import subprocess
import sys
import tomllib
from itertools import chain
from pathlib import Path

from packaging.requirements import Requirement

from tests.clients.cache import NotInstallable, conda

ROOT = Path(__file__).resolve().parent.parent
TEST_TOOLS = ("hatchling", "hypothesis", "promql-parser", "pytest", "pytest-trio", "pytest-xdist", "pyyaml")
LEFT_OUT = ("browser", "clients", "system", "yardstick", "campaigns", "outside", "proxies")
# These compare mys3d with the model of S3 in the locked botocore, which grows with each release, or with
# the usage lines of the locked Click.
OF_LOCKED_MODEL = (
    "tests/iam/test_actions.py",
    "tests/manual/test_compatibility.py",
    "tests/manual/test_pages.py",
    "tests/operations/test_fields.py",
    "tests/operations/test_model.py",
    "tests/operations/test_storing.py::test_every_storage_class_of_s3_is_known",
    "tests/s3/test_checksums.py::test_every_algorithm_of_the_model_is_known",
    "tests/s3/test_json_documents.py::test_json_means_what_botocore_makes_of_it[encryption",
    "tests/s3/test_location.py::test_the_regions_are_those_that_botocore_lists",
    "tests/s3/test_router.py::test_every_operation_of_the_model_is_known_by_name",
)


def requirements(end: str) -> list[str]:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"]
    tools = [each.replace(">=", "==") for each in extras.pop("dev") if Requirement(each).name in TEST_TOOLS]
    product = [f"{ROOT}[{','.join(extras)}]", *tools]
    if end == "newest":
        return [*product, "boto3[crt]"]
    ranges = map(Requirement, chain(project["dependencies"], *extras.values()))
    oldest = {each.name: bound.version for each in ranges for bound in each.specifier if bound.operator == ">="}
    return [*product, f"boto3=={oldest['botocore']}", *(f"{name}=={version}" for name, version in oldest.items())]


def pythons() -> list[str]:
    """The oldest and the newest version of Python that the project supports."""
    classifiers = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["classifiers"]
    versions = [each.rpartition(" ")[2] for each in classifiers if each.startswith("Programming Language")]
    return [versions[0], versions[-1]]


def environment_of(version: str) -> Path:
    """Set up the locked dependencies for a version of Python: that on the PATH, else that of conda-forge."""
    home = ROOT / ".versions" / version
    setup, variables = ["sh", ROOT / "docker" / "setup.sh"], os.environ | {"VENV": str(home)}
    if subprocess.run([*setup, f"python{version}"], env=variables, check=False).returncode:
        print(f"trying Python {version} from conda-forge", flush=True)
        try:
            subprocess.run([*setup, conda(f"python={version}") / "python"], env=variables, check=True)
        except NotInstallable as reason:
            sys.exit(f"Python {version} is needed on the PATH: {reason}")
    return home


def run_on_pythons(*arguments: str) -> int:
    codes = {}
    for version, home in {version: environment_of(version) for version in pythons()}.items():
        command = [home / "bin" / "python", "-m", "pytest", "-n", "auto", "--no-loadscope-reorder", *arguments]
        codes[version] = subprocess.run(command, cwd=ROOT, check=False).returncode
    for version, code in codes.items():
        print(f"Python {version}: {'failed' if code else 'passed'}")
    return int(any(codes.values()))


def main(end: str, *arguments: str) -> int:
    home = ROOT / ".versions" / end
    python = home / "bin" / "python"
    subprocess.run([sys.executable, "-m", "venv", "--clear", home], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--editable", *requirements(end)], check=True)
    subprocess.run([python, "-m", "pip", "check"], check=True)
    subprocess.run([python, "-m", "pip", "freeze", "--exclude-editable"], check=True)
    ignored = [f"--ignore=tests/{folder}" for folder in LEFT_OUT] + [f"--deselect={each}" for each in OF_LOCKED_MODEL]
    command = [python, "-m", "pytest", "-q", "-n", "auto", *ignored, *arguments]
    return subprocess.run(command, cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    if sys.argv[1:2] == ["pythons"]:
        sys.exit(run_on_pythons(*sys.argv[2:]))
    if sys.argv[1:2] not in (["oldest"], ["newest"]):
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
