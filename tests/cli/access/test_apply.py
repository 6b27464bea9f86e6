"""`mys3d apply`, as it is typed and printed."""

import json
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli import admin_client
from mys3d.cli.failure import Exit

NOTHING: dict[str, Any] = {"added": [], "deleted": [], "differences": [], "secrets": [], "faults": []}
DIFFERENCE = {"thing": "photos", "field": "public", "here": "none", "declared": "read"}
TEXT = '[buckets.photos]\npublic = "read"\n[users.ann]\nkeys.K = { new_secret_file = "k" }\n'


@pytest.fixture
def answer(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> dict[str, Any]:
    """What the node answers; `asked` is what it was asked."""
    found: dict[str, Any] = dict(NOTHING)
    (tmp_path / "declared.toml").write_text(TEXT)

    def respond(_data: Path, _method: str, path: str, wanted: dict[str, Any], seconds: float, *_: object) -> Any:
        assert path == "/apply"
        assert seconds > 60, "many things take long"
        found["asked"] = wanted
        return {name: value for name, value in found.items() if name != "asked"}

    monkeypatch.setattr(admin_client, "ask_any", respond)
    return found


def test_what_is_added_is_printed_and_a_new_secret_once(mys3d: Any, answer: dict[str, Any]) -> None:
    answer |= {"added": ["bucket photos"], "secrets": [{"access_key": "L", "secret_key": "its secret"}]}
    result = mys3d("apply", "declared.toml")
    assert result.stdout == "added bucket photos\nsecret of L: its secret\n"
    assert answer["asked"]["dry_run"] is False
    assert json.loads(answer["asked"]["secret_document"])["buckets"] == {"photos": {"public": "read"}}


def test_a_secret_goes_into_the_file_that_is_named_for_it(mys3d: Any, answer: dict[str, Any], tmp_path: Path) -> None:
    answer |= {"added": ["key K"], "secrets": [{"access_key": "K", "secret_key": "its secret"}]}
    result = mys3d("apply", "declared.toml", "--json")
    assert json.loads(result.stdout).items() >= (NOTHING | {"added": ["key K"]}).items()
    assert (tmp_path / "k").read_text() == "its secret\n"
    assert (tmp_path / "k").stat().st_mode & 0o777 == 0o600


def test_the_secret_of_another_site_is_kept(mys3d: Any, answer: dict[str, Any], tmp_path: Path) -> None:
    (tmp_path / "declared.toml").write_text(TEXT.replace('"k"', '"k.secret"'))
    notes = []
    for secret in ("first", "first", "second", "third"):
        answer["secrets"] = [{"access_key": "K", "secret_key": secret}]
        notes.append(mys3d("apply", "declared.toml", "--json").stderr)
    files = {each.name: each.read_text() for each in tmp_path.glob("k.*")}
    assert files == {"k.old-1.secret": "first\n", "k.old-2.secret": "second\n", "k.secret": "third\n"}
    assert (tmp_path / "k.old-1.secret").stat().st_mode & 0o777 == 0o600
    assert notes[:2] == ["", ""] and "k.old-1.secret" in notes[2]


def test_a_secret_that_cannot_be_written_costs_no_other(mys3d: Any, answer: dict[str, Any], tmp_path: Path) -> None:
    (tmp_path / "declared.toml").write_text(TEXT + 'keys.J = { new_secret_file = "missing/j" }\nkeys.L = {}\n')
    answer["secrets"] = [{"access_key": name, "secret_key": f"that of {name}"} for name in "JKL"]
    result = mys3d("apply", "declared.toml")
    assert (result.exit_code, result.stdout) == (Exit.FAILED, "secret of L: that of L\n")
    assert (tmp_path / "k").read_text() == "that of K\n"
    assert "mys3d key rotate J" in result.stderr and "that of J" not in result.output


def test_a_dry_run_names_each_difference(mys3d: Any, answer: dict[str, Any]) -> None:
    answer |= {"added": ["user ann"], "differences": [DIFFERENCE]}
    assert mys3d("apply", "declared.toml", "--dry-run").stdout == (
        "would add user ann\nphotos: public is none here, read in the file: left as it is\n"
    )
    assert "dry_run" not in answer["asked"]


def test_nothing_to_do_is_said(mys3d: Any, answer: dict[str, Any]) -> None:
    result = mys3d("apply", "declared.toml")
    assert (result.stdout, result.exit_code, answer["added"]) == ("nothing is missing\n", Exit.OK, [])


def test_faults_that_the_node_finds_have_their_lines(mys3d: Any, answer: dict[str, Any]) -> None:
    answer["faults"] = [{"path": ["buckets", "photos", "public"], "message": "expected something else"}]
    result = mys3d("apply", "declared.toml")
    assert result.exit_code == Exit.CONFIG
    assert "declared.toml:2:1: expected something else" in result.output


@pytest.mark.parametrize(
    ("text", "words"),
    [("[bucket]", 'unknown name "bucket"'), ("#" * 130_000, "expected at most 122880 bytes")],
    ids=["name", "size"],
)
def test_a_broken_file_is_not_sent(mys3d: Any, answer: dict[str, Any], tmp_path: Path, text: str, words: str) -> None:
    (tmp_path / "declared.toml").write_text(text)
    result = mys3d("apply", "declared.toml")
    assert (result.exit_code, words in result.output, "asked" in answer) == (Exit.CONFIG, True, False)


def test_policies_that_make_it_too_long_are_refused(mys3d: Any, answer: dict[str, Any], tmp_path: Path) -> None:
    keep = {
        "Statement": [
            {"Effect": "Deny", "Action": "s3:*", "Resource": [f"arn:aws:s3:::b/{'x' * 900}{n}" for n in range(15)]}
        ]
    }
    (tmp_path / "keep.json").write_text(json.dumps(keep))
    (tmp_path / "declared.toml").write_text(
        "[policies]\n" + "".join(f'{name} = "keep.json"\n' for name in "abcdefghij")
    )
    result = mys3d("apply", "declared.toml")
    assert (result.exit_code, "make two files of it" in result.output, "asked" in answer) == (Exit.CONFIG, True, False)


def test_the_check_of_a_configuration_reads_the_file(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "declared.toml").write_text("[buckets.A]")
    result = mys3d("config", "check", "--apply", "declared.toml")
    assert result.exit_code == Exit.CONFIG
    assert "a bucket name has 3 to 63 characters" in result.output


def test_an_empty_file_is_said_to_be_empty(mys3d: Any, answer: dict[str, Any], tmp_path: Path) -> None:
    (tmp_path / "declared.toml").write_text("")
    assert mys3d("apply", "declared.toml").stdout == "declared.toml declares nothing\n"


@pytest.mark.parametrize(
    ("outcome", "code", "last"),
    [
        ("applied", 0, "revision 7 is applied"),
        ("unchanged", 0, "revision 7 was applied before, so nothing is changed"),
        ("ignored", 0, "ignored: the cluster is managed by revision 7, and this file is older or lacks managed = true"),
        ("refused", Exit.CONFIG, 'needs: acknowledge = ["7 disable users.ann"]'),
    ],
)
def test_the_outcome_of_a_managed_file(
    mys3d: Any, answer: dict[str, Any], tmp_path: Path, outcome: str, code: int, last: str
) -> None:
    (tmp_path / "declared.toml").write_text("managed = true\nrevision = 7\n[end]\n")
    answer |= {"outcome": outcome, "revision": 7}
    if code:
        answer |= {"faults": [{"path": ["users", "ann"], "message": "no"}], "unacknowledged": ["7 disable users.ann"]}
    plain, as_json = mys3d("apply", "declared.toml"), mys3d("apply", "declared.toml", "--json")
    assert (plain.exit_code, plain.stdout.splitlines()[-1]) == (code, last)
    assert (as_json.exit_code, json.loads(as_json.stdout)["outcome"]) == (code, outcome)


@pytest.mark.parametrize("form", [(), ("--json",)])
def test_a_node_of_an_earlier_release_has_not_applied_a_managed_file(
    mys3d: Any, answer: dict[str, Any], tmp_path: Path, form: tuple[str, ...]
) -> None:
    (tmp_path / "declared.toml").write_text("managed = true\nrevision = 7\n[end]\n")
    answer["faults"] = [{"path": ["managed"], "message": 'unknown name "managed"'}]  # and it knows no outcome
    result = mys3d("apply", "declared.toml", *form)
    assert (result.exit_code, result.stdout) == (Exit.UNREACHABLE, "") and "upgrade" in result.stderr
