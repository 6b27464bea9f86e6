"""What is not answered names what to use, and that exists."""

import re

import pytest

from mys3d.cli.root import COMMANDS
from mys3d.minio import instead


@pytest.mark.parametrize("text", [*map(str, instead._INSTEAD.values()), str(instead.sentence("/minio/admin/v3/else"))])
def test_every_command_in_a_sentence_exists(text: str) -> None:
    assert {name for name in re.findall(r"mys3d ([a-z-]+)", text) if name != "does"} <= set(COMMANDS)


def test_a_call_gets_the_sentence_of_its_kind() -> None:
    assert "mys3d scrub" in str(instead.sentence("/minio/admin/v3/heal/"))
    assert "encryption-key-rotate" in str(instead.sentence("/minio/kms/v1/key/rotate"))
    assert "LDAP is not supported" in str(instead.sentence("/minio/admin/v4/idp/ldap/policy-entities"))
