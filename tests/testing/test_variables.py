"""The variables that direct the SDKs to a store."""

import os

import pytest

from mys3d.testing.store import Store
from mys3d.testing.variables import directing_clients


@pytest.mark.parametrize(("before", "after"), [("", "store"), ("example.org", "example.org,store"), ("*", "*")])
def test_the_host_of_the_store_is_reached_without_a_proxy(monkeypatch, before: str, after: str) -> None:
    monkeypatch.setenv("no_proxy", before)
    monkeypatch.delenv("NO_PROXY", raising=False)
    with directing_clients(Store("http://store:9000", region="eu-west-1"), monkeypatch):
        assert (os.environ["no_proxy"], os.environ["AWS_REGION"]) == (after, "eu-west-1")
