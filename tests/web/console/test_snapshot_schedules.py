"""A visitor who may not delete snapshots cannot make a schedule delete them."""

from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.errors import S3Error
from mys3d.model.snapshot_schedules import Retention
from tests.web.console.test_trash import denied


async def test_lowering_a_schedule_needs_the_permission_to_delete_snapshots(visitor: Any) -> None:
    limited = denied(visitor, "mys3d:DeleteSnapshot")
    for count in (2, 3):
        await limited.ask(calls.ScheduleSnapshots("pictures", hourly=count))
    for count in (0, 2):
        with pytest.raises(S3Error, match=r"lacks the permission mys3d:DeleteSnapshot for .*bucket/pictures"):
            await limited.ask(calls.ScheduleSnapshots("pictures", hourly=count, daily=9))
    assert (await visitor.ask(calls.ScheduleSnapshots("pictures", hourly=1))).schedule == Retention(hourly=1)
