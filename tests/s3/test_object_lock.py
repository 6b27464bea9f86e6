"""A default retention has a mode and one period."""

import pytest

from mys3d.errors import S3Error
from mys3d.model.locks import LockRules, Mode
from mys3d.s3.object_lock import DefaultRetention, ObjectLockConfiguration, ObjectLockRule, rules_of


def configuration(**retention: str) -> ObjectLockConfiguration:
    return ObjectLockConfiguration("Enabled", ObjectLockRule(DefaultRetention(mode="GOVERNANCE", **retention)))


def test_a_retention_has_days_or_years() -> None:
    assert rules_of(configuration(years="2")) == LockRules(Mode.GOVERNANCE, years=2)
    for wrong in (configuration(), configuration(days="1", years="1"), configuration(days="0")):
        with pytest.raises(S3Error):
            rules_of(wrong)
