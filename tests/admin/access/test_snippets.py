"""Snippets hold whatever characters a key has. tests/system/test_handover.py runs them."""

import shlex

import pytest

from mys3d.admin.access.snippets import PROGRAMS, Access, snippets_of
from mys3d.model.access import ReadyMade

ODD = Access("https://s3.example.org", "eu-west-3", "my.texts", "KEY", "it's $HOME \"\\")


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_snippet_names_the_endpoint_and_the_bucket(program: str) -> None:
    (found,) = [each for each in snippets_of(ODD) if each.program == program]
    assert ODD.endpoint in found.text and ODD.bucket in found.text


def test_programs_that_have_to_read_get_an_explanation_for_a_key_that_only_writes() -> None:
    found = {each.program: each.text for each in snippets_of(ODD, ReadyMade.WRITE_ONLY)}
    for program in ("restic", "terraform"):
        (line,) = found[program].splitlines()
        assert line.startswith("# ") and "needs a key that reads and writes" in line


def test_terraform_does_not_lock_with_a_key_that_only_reads() -> None:
    found = {each.program: each.text for each in snippets_of(ODD, ReadyMade.READ_ONLY)}
    assert "use_lockfile   = false" in found["terraform"]


def test_odd_characters_of_a_secret_arrive_as_they_are() -> None:
    found = {each.program: each.text for each in snippets_of(ODD)}
    for program in ("aws", "restic", "terraform"):
        line = next(line for line in found[program].splitlines() if "SECRET" in line)
        assert shlex.split(line)[1] == f"AWS_SECRET_ACCESS_KEY={ODD.secret_key}"
    assert f"secret_access_key={ODD.secret_key}" in shlex.split(found["rclone"])
    assert ODD.secret_key in shlex.split(found["mc"])
    call = next(line for line in found["boto3"].splitlines() if "aws_secret_access_key" in line)
    assert eval(f"dict({call.strip().rstrip(',')})") == {"aws_secret_access_key": ODD.secret_key}
