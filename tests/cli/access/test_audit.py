"""`why`, `audit` and `policy simulate` as they are typed."""

import json
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli import admin_client
from mys3d.messages import Message
from mys3d.policy import remedies

REASONS = {
    "is_allowed": False,
    "permission": "s3:GetObject",
    "resource": "arn:aws:s3:::photos/k",
    "sources": [{"decision": "does not allow", "reason": "the bucket photos belongs to ann, not to bob"}],
    "statements": [{"decision": "denies", "reason": "Closed"}],
    "own_statements": [{"decision": "does not apply", "reason": "own"}],
    "change": "add this statement to the policy of photos",
    "document": {"Effect": "Allow"},
}
LINE = {
    "node": "n2", "at": "2026-12-21T09:04:32.450Z", "operation": "GetObject", "request": "AB12", "user": "bob",
    "access_key": "BOB", "from": "10.0.0.9", "bucket": "photos", "key": "k\x1b[2J", "status": 403,
    "code": "AccessDenied",
}  # fmt: skip


@pytest.fixture
def ask(mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Type a command; the node gives one answer."""

    def run(answer: Any, *words: str) -> Any:
        asked: list[Any] = []

        def told(_: Path, *request: Any) -> Any:
            asked.append(request[:3])
            return answer

        monkeypatch.setattr(admin_client, "ask_any", told)
        result = mys3d(*words, "--data", tmp_path)
        result.asked = asked
        return result

    return run


def found(*lines: dict[str, Any], away: tuple[str, ...] = ()) -> dict[str, Any]:
    return {"lines": list(lines), "away": list(away), "is_cut": False}


def test_who_has_no_request_id_learns_where_it_is(ask: Any) -> None:
    result = ask(found(), "why")
    assert (result.exit_code, result.asked) == (2, [])
    assert "mys3d audit --refused" in result.stderr


def test_a_reason_is_printed_with_what_to_paste(ask: Any) -> None:
    result = ask(found(LINE | {"why": REASONS}), "why", "AB12")
    assert result.exit_code == 0
    first, *others = result.stdout.splitlines()
    assert first.startswith("2026-12-21T09:04:32.450Z  bob (BOB) from 10.0.0.9  GetObject photos/k\\u001b[2J  403")
    assert others == [
        "missing: s3:GetObject on arn:aws:s3:::photos/k",
        "  does not allow: the bucket photos belongs to ann, not to bob",
        "statements of the bucket's policy:",
        "  denies: Closed",
        "statements of the policies of the user:",
        "  does not apply: own",
        "to allow it: add this statement to the policy of photos",
        "{",
        '  "Effect": "Allow"',
        "}",
    ]


@pytest.mark.parametrize(
    ("code", "message", "remedy"),
    [
        ("SignatureDoesNotMatch", "no", "mys3d key rotate BOB"),
        ("InvalidAccessKeyId", "The access key is disabled.", "mys3d key enable BOB"),
        ("InvalidAccessKeyId", "The access key expired at 2026.", "mys3d key change --expires 30d BOB"),
        ("InvalidAccessKeyId", "", "mys3d key create USER"),
        ("SignatureDoesNotMatch", str(Message("keys.host-changed", signed="a", proxy="b", host="c")), "behind-a-proxy"),
        ("SignatureDoesNotMatch", str(Message("signatures.header-missing", name="range")), "as it was signed"),
        ("SignatureDoesNotMatch", str(Message("signatures.unexplained", host="a:1")), "check the client's secret"),
        ("SignatureDoesNotMatch", str(Message("signatures.without-port", host="a")), "proxy`. Otherwise give the"),
        ("RequestTimeTooSkewed", "", "set the clock"),
        ("InvalidToken", "No.", "as the message says"),
    ],
)
def test_a_refusal_without_a_decision_says_what_to_do(ask: Any, code: str, message: str, remedy: str) -> None:
    result = ask(found(LINE | {"code": code, "message": message}), "why", "AB12")
    assert remedy in result.stdout.splitlines()[-1]


def test_a_reason_that_is_not_kept_is_a_failure(ask: Any) -> None:
    result = ask(found(away=("n3",)), "why", "AB12")
    assert (result.exit_code, "may know more: n3" in result.stderr) == (6, True)


def test_the_log_is_searched_by_object(ask: Any) -> None:
    result = ask(found(LINE), "audit", "--key", "s3://photos/a/b", "--last", "2h")
    assert result.asked == [("POST", "/audit", {"bucket": "photos", "key": "a/b", "last_seconds": 7200})]
    assert "GetObject photos/k" in result.stdout
    assert ask(found(), "audit", "--last", "soon").exit_code == 2


@pytest.mark.parametrize(("faults", "code"), [([], 0), (["changes-1.jsonl, line 3: changed"], 1)])
def test_a_check_fails_when_lines_are_missing(ask: Any, faults: list[str], code: int) -> None:
    node = {"name": "n1", "lines_count": 7, "faults": faults, "newest": "ab", "error": ""}
    result = ask([node], "audit", "--verify")
    assert (result.exit_code, "7 lines" in result.stdout) == (code, True)
    assert json.loads(ask([node], "audit", "--verify", "--json").stdout) == [node]


def test_a_check_says_which_time_it_covers_and_what_was_removed(ask: Any) -> None:
    removed = [{"until": "T2", "kind": "writes", "user": "bob", "access_key": "BOB"}]
    covered = {"oldest": "T1", "complete_since": "T2", "removed": removed, "left_out_count": 0}
    node = {"name": "n1", "lines_count": 7, "faults": [], "newest": "ab", "error": ""} | covered
    assert ask([node], "audit", "--verify").stdout.splitlines()[1:] == [
        "n1: the oldest line is of T1; it removed none after T2",
        "n1: removed to make room: writes of bob (BOB) until T2",
    ]


def test_a_key_that_stayed_is_not_shown_as_deleted(ask: Any) -> None:
    keys = [{"key": "a"}, {"key": "b", "code": "AccessDenied"}, {"key": "c", "code": "SlowDown"}]
    assert " a b (refused) c (failed: SlowDown) " in ask(found(LINE | {"keys": keys}), "audit").stdout


def test_a_request_to_a_snapshot_names_it(ask: Any) -> None:
    line = LINE | {"key": "k", "fields": {"in_snapshot": "sthree-photos--monday"}}
    assert "GetObject photos/k in sthree-photos--monday " in ask(found(line), "audit").stdout


def test_a_stranger_cannot_pose_as_a_user(ask: Any) -> None:
    line = LINE | {"user": "", "access_key": "root (KEY)", "is_claimed": True}
    assert '  unverified, claims "root (KEY)" from' in ask(found(line), "audit").stdout


def test_a_decision_is_tried(ask: Any) -> None:
    result = ask(REASONS, "policy", "simulate", "bob", "s3:GetObject", "s3://photos/k", "--source-ip", "10.0.0.1")
    assert (result.exit_code, result.stdout.splitlines()[0][:8]) == (5, "missing:")
    assert result.asked[0][2]["source_ip"] == "10.0.0.1"
    assert ask(REASONS | {"is_allowed": True}, "policy", "simulate", "bob", "s3:X", "s3://photos").exit_code == 0


def test_who_may_not_assume_a_role_is_told_to_the_operator(ask: Any) -> None:
    refused = LINE | {"message": "Not authorized", "fields": {"why": "there is no such role"}}
    _, message, reason, remedy = ask(found(refused), "why", "AB12").stdout.splitlines()
    assert (message, reason) == ("Not authorized", "  does not allow: there is no such role")
    assert "aws iam update-assume-role-policy" in remedy


def test_only_our_own_commands_get_the_directory(ask: Any, tmp_path: Path) -> None:
    ours, of_aws = str(remedies.attach_document("bob", "mys3d status | a")), str(remedies.attach_to_role("r", "{}"))
    lines = ask(found(LINE | {"why": REASONS | {"commands": [ours, of_aws]}}), "why", "AB12").stdout.splitlines()
    assert lines[-3:] == [f'eval "$(mys3d env --data {tmp_path})"', f"{ours} --data {tmp_path}", of_aws]
