"""Credentials in text that is about to be logged."""

import json

import pytest

from mys3d.model.redaction import claimed_key, hide_secrets


@pytest.mark.parametrize(
    "text",
    [
        "/b/k?X-Amz-Signature=SECRET&a=b",
        "/b/k?AWSAccessKeyId=KEY&signature=SECRET%2B%3D",
        "X-Amz-%53ignatur%65=SECRET",
        "/go?to=%2Fb%2Fk%3FX-Amz-Security-Token%3DSECRET",
        "/go?to=%252Fb%253FX-Amz-Signature%253DSECRET",
        "x-amz-copy-source-server-side-encryption-customer-key=SECRET",
        "Action=AssumeRoleWithWebIdentity&WebIdentityToken=SECRET.SECRET",
        "amqp://ann:SECRET@broker/",
    ],
)
def test_a_credential_is_hidden(text: str) -> None:
    assert "SECRET" not in hide_secrets(text)
    assert hide_secrets(text).startswith(text.partition("SECRET")[0] + "hidden")


@pytest.mark.parametrize("text", ["year=2026/a%20b", "continuation-token=abc", "http://host:9000/ann@example.com"])
def test_other_text_stays(text: str) -> None:
    assert hide_secrets(text) == text


def test_json_stays_valid() -> None:
    text = json.dumps({"a": 'token=x"y', "b": "token=", "c": "token=x\\", "d": "://a:b", "e": "@"})
    assert json.loads(hide_secrets(text)) == json.loads(text) | {"a": 'token=hidden"y', "c": "token=hidden\\"}


def test_a_long_key_that_does_not_exist_is_cut() -> None:
    assert claimed_key("S" * 40, "InvalidAccessKeyId") == "SSSSSSSS..."
    assert claimed_key("K" * 20, "InvalidAccessKeyId") == "K" * 20
    assert claimed_key("K" * 40, "SignatureDoesNotMatch") == "K" * 40
