"""Prints the version, or sets it: python -m tests.distribution.version [NEW].

Its source is `mys3d.__version__`, which the Python package reads. Helm needs it in Chart.yaml too, so that the chart
installs from a clone, and so does pytest-mys3d, whose source package has nothing else of mys3d.
"""

import re
import sys
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[2]
SOURCE: Final = "mys3d/__init__.py"
PATTERNS: Final = {
    SOURCE: re.compile(r'^(__version__ = ")([^"]*)', re.MULTILINE),
    "mys3d/testing/pyproject.toml": re.compile(r'^(version = ")([^"]*)', re.MULTILINE),
    "docker/helm/mys3d/Chart.yaml": re.compile(r"^((?:version|appVersion): )(\S+)", re.MULTILINE),
}
# Python packages and Helm spell pre-releases differently, so only this form is one version for all.
RELEASE: Final = re.compile(r"(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}")


def read_versions(root: Path = ROOT) -> dict[str, set[str]]:
    """The versions that each file states."""
    return {
        name: {version for _, version in pattern.findall((root / name).read_text())}
        for name, pattern in PATTERNS.items()
    }


def write_version(version: str, root: Path = ROOT) -> None:
    if not RELEASE.fullmatch(version):
        raise ValueError(f"expected a version such as 1.2.3, found {version!r}")
    for name, pattern in PATTERNS.items():
        (root / name).write_text(pattern.sub(rf"\g<1>{version}", (root / name).read_text()))


if __name__ == "__main__":
    try:
        if sys.argv[1:]:
            write_version(sys.argv[1])
    except ValueError as error:
        sys.exit(str(error))
    print(*read_versions()[SOURCE])
