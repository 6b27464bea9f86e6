"""A year of a home server with real processes, in about an hour: `make year`."""

import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.clients.cache import NotInstallable, debian
from tests.harness.disks import NotHere
from tests.harness.software import FOURTH, ROOT, Missing, clean_environment
from tests.operator.running import in_namespaces, prepare
from tests.year.days import DAYS_COUNT

SECONDS_MAX = 3 * 3600


@pytest.mark.campaign
def test_every_kept_backup_restores_and_nothing_grows_with_age(scale: float) -> None:
    seed = int(os.environ.get("MYS3D_CAMPAIGN_SEED") or int.from_bytes(os.urandom(3)))
    days_count = max(1, round(DAYS_COUNT * scale))
    with tempfile.TemporaryDirectory(prefix="year-") as folder:
        try:
            prepare(Path(folder), None)
            restic = debian("restic")
        except (NotHere, Missing, NotInstallable) as reason:
            pytest.skip(str(reason))
        (top := Path(folder, "site")).mkdir()
        print(f"\n{days_count} days with seed {seed}", flush=True)
        words = in_namespaces(SECONDS_MAX, "tests.year", top, Path(folder, FOURTH.name), restic, days_count, seed)
        assert subprocess.run(words, cwd=ROOT, env=clean_environment(), check=False).returncode == 0
