"""Buckets that drop leading slashes: which ones do, and that they never hold a key with one."""

from mys3d.config.cluster_settings import DropLeadingSlash
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from mys3d.registry.levels import level_of

FOR_NEW_BUCKETS = ChangeSettings(drop_leading_slash=DropLeadingSlash.ON)


def drops(machine, name="photos"):
    return queries.bucket(machine.rows, name).drops_leading_slash


def test_the_setting_of_the_cluster_applies_to_new_buckets_only(machine):
    machine.bucket("before")
    machine.done(FOR_NEW_BUCKETS)
    machine.bucket("after")
    assert (drops(machine, "before"), drops(machine, "after")) == (False, True)
    assert level_of(FOR_NEW_BUCKETS) == 5
