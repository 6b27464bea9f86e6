"""Whom a policy names. tests/operations/test_principals.py has the names of users that exist."""

from mys3d.auth.principals import unknown_among
from mys3d.registry.memory import MemoryRows


def test_in_an_empty_cluster_only_roots_account_and_the_delivering_services_are_known() -> None:
    provider = "arn:aws:iam::000000000000:oidc-provider/example.com"
    names = ["000000000000", "s3.amazonaws.com", "logging.s3.amazonaws.com", "nora", provider]
    assert unknown_among(MemoryRows(), names, has_providers=True) == [provider, "nora"]
