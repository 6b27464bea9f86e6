"""Real processes: the commands of docs/operate/erasure-coding.md, from copies to shards and back."""

import json
import re
from pathlib import Path

import pytest

from tests.harness.waiting import eventually
from tests.system.machines import Site, done
from tests.system.test_coded_recovery import put_large, site

__all__ = ["site"]
pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[2] / "docs" / "operate" / "erasure-coding.md"


def test_a_cluster_chooses_erasure_coding_shrinks_and_goes_back(site: Site) -> None:
    switch_on, show, switch_off = (each.split() for each in re.findall(r"(?m)^mys3d (.*?) +#", PAGE.read_text()))
    first, *_, last = site.form(4, objects_count=2)
    data = ("--data", first.data)
    put_large(site, first, "a", "b", "c")
    assert "mys3d survive 2 --erasure-coding" in first.refusal("settings", "erasure_coding=on")

    done("settings", "erasure_coding_after_ms=0", *data)
    assert "8+8 shards" in done(*switch_on, "--yes", *data)
    assert "erasure code  8+8" in done(*show, *data)
    eventually(lambda: json.loads(done(*show, "--json", *data))["coding"]["coded_blobs"] == 3, 120, "all is coded", 0.5)

    assert "saves no space" in done("drain", last.name, "--wait", "--yes", *data)
    last.kill()
    site.verify(first)
    assert "erasure coding cannot keep survive 2" in first.refusal("drain", first.name, "--yes")

    assert "converted back to copies" in done(*switch_off, "--yes", *data)
    assert not (first.status()["coding"] or {}).get("coded_blobs")
    site.verify(first)
