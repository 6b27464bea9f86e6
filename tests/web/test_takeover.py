"""The probes of a node that is taking over a volume."""

import pytest

from mys3d.web.app import s3_app
from mys3d.web.health import Health
from mys3d.web.signpost import Signpost
from mys3d.web.takeover import _well, refuse, unready


@pytest.mark.parametrize(
    ("is_image", "caller", "status"), [(False, "127.0.0.1", 200), (True, "127.0.0.1", 503), (True, "10.0.0.1", 200)]
)
async def test_minios_liveness_probe_fails_only_for_the_health_check_of_the_container(
    monkeypatch: pytest.MonkeyPatch, is_image: bool, caller: str, status: int
) -> None:
    if is_image:
        monkeypatch.setenv("MYS3D_DEFAULT_DATA", "/data")
    client = s3_app(refuse, unready(Health(*[_well] * 6)), Signpost(None)).test_client()
    answers = [
        await client.get(path, scope_base={"client": (caller, 1)})
        for path in ("/minio/health/live", "/_mys3d/health/live", "/minio/health/cluster/read")
    ]
    assert [each.status_code for each in answers] == [status, 200, 503]
