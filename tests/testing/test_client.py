"""Calls of the admin API that the plugin signs by itself."""

from dataclasses import replace

import pytest

from mys3d.testing.client import Client
from mys3d.testing.errors import Refused


def test_a_call_returns_its_json_or_the_reason_of_its_refusal(admin: Client) -> None:
    assert admin.call("user-create", name="Zoë")["name"] == "Zoë"
    admin.call("user-delete", user="Zoë")
    with pytest.raises(Refused, match=r"refused user-delete: .*Zoë"):
        admin.call("user-delete", user="Zoë")


def test_a_wrong_secret_is_named_and_not_shown(admin: Client) -> None:
    wrong = replace(admin, secret_key="mistyped")
    with pytest.raises(Refused, match="refused the access key minioadmin: the secret key is wrong") as refusal:
        wrong.call("user-list")
    assert "mistyped" not in f"{refusal.value}{wrong!r}"


def test_the_s3_port_is_said_not_to_be_the_admin_port(admin: Client, endpoint: str) -> None:
    with pytest.raises(Refused, match="is not the admin port"):
        replace(admin, endpoint=endpoint).call("user-list")
