"""Snippets hold whatever characters a key has. tests/system/test_handover.py runs them."""

import shlex

import pytest

from mys3d.admin.access.snippets import PROGRAMS, Access, snippets_of

ODD = Access("https://s3.example.org", "eu-west-3", "my.texts", "KEY", "it's $HOME \"\\")


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_snippet_names_the_endpoint_and_the_bucket(program: str) -> None:
    (found,) = [each for each in snippets_of(ODD) if each.program == program]
    assert ODD.endpoint in found.text and ODD.bucket in found.text


def test_odd_characters_of_a_secret_arrive_as_they_are() -> None:
    found = {each.program: each.text for each in snippets_of(ODD)}
    for program in ("aws", "restic", "terraform"):
        line = next(line for line in found[program].splitlines() if "SECRET" in line)
        assert shlex.split(line)[1] == f"AWS_SECRET_ACCESS_KEY={ODD.secret_key}"
    assert f"secret_access_key={ODD.secret_key}" in shlex.split(found["rclone"])
    assert ODD.secret_key in shlex.split(found["mc"])
    call = next(line for line in found["boto3"].splitlines() if "aws_secret_access_key" in line)
    assert eval(f"dict({call.strip().rstrip(',')})") == {"aws_secret_access_key": ODD.secret_key}
