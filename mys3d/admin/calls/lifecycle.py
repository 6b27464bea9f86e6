"""Calls about lifecycle rules.        Floor: admin (pure)."""

from typing import Any

from mys3d.admin.calls.table import Bucket, Request, Right, call


@call("lifecycle-status", Right.READ)
class LifecycleStatus(Request[Any], frozen=True):
    """Show what the lifecycle rules of a bucket have done, and when they last ran."""

    bucket: Bucket
