"""What logs may show of the fields of a call."""

import pytest

from mys3d.model.declarations import Secrecy, check_secrets, hidden, without_secrets


def test_only_declared_fields_are_hidden_whatever_they_are_called() -> None:
    assert without_secrets(hidden("word"), {"word": "hush", "secret_name": "x"}) == {"word": "...", "secret_name": "x"}


@pytest.mark.parametrize(
    ("url", "shown"),
    [
        ("https://a:hush@host:1/hush?hush", "host:1"),
        ("host:1", "host:1"),
        ("https://a:hu/sh@host", "..."),
        ("http://[", "..."),
    ],
)
def test_of_a_url_only_host_and_port_are_shown(url: str, shown: str) -> None:
    assert without_secrets({"url": Secrecy.URL}, {"url": url}) == {"url": shown}


def test_a_secret_that_is_no_field_is_a_mistake() -> None:
    with pytest.raises(AssertionError, match="pasword"):
        check_secrets(hidden("pasword"), ["password"])
