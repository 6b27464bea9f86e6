"""The lines of an event: bounded, without credentials, and naming their caller whatever a client sent."""

import json
from typing import Any

from msgspec.structs import replace

from mys3d import limits
from mys3d.audit.lines import lines_of, owner_of
from mys3d.audit.trail import TAIL_BYTES
from mys3d.model.names import AccessKey, Instant
from mys3d.model.sessions import Session
from mys3d.policy.decide import Context, Resource, decide
from mys3d.ports import ADMIN, Event
from tests.audit.test_log import ANN
from tests.policy.test_decide import bucket_of
from tests.policy.test_reasons import attached, statement

LONG = '\x01"\n' * 20_000


def lines(event: Event, name: str = "ann") -> list[dict[str, Any]]:
    made = lines_of(Instant(0), event, {ANN.user: name})
    assert all(len(each) + TAIL_BYTES <= limits.audit_line_bytes_max and b"\n" not in each for each in made)
    return [json.loads(each) for each in made]


def test_a_line_is_bounded_whatever_is_long() -> None:
    verdict = decide(ANN, "s3:GetObject", Resource(bucket_of("b" * 64), LONG), Context())
    event = Event("1", "GET", LONG, LONG, ANN, LONG, LONG, 403, LONG, LONG, LONG, refusal=verdict)
    event.fields = {f"{number}{LONG[:99]}": [LONG[:999]] for number in range(300)}
    event.keys = [(LONG, LONG, "AccessDenied")] * 20
    found = lines(event)
    assert {(line["user"], line["access_key"], line["is_shortened"]) for line in found} == {("ann", "ANN", True)}
    assert sum(len(line["keys"]) for line in found) == 20


def test_a_long_field_is_cut_and_the_others_stay() -> None:
    (line,) = lines(Event("1", ADMIN, "::1", "apply", status=200, fields={"text": LONG, "dry_run": False}))
    assert line["fields"] == {"text": LONG[: limits.audit_text_chars_max], "dry_run": False}


def test_no_key_of_a_large_deletion_is_left_out() -> None:
    keys = [f"{number:04}" + "k" * 1020 for number in range(1000)]
    found = lines(Event("1", "POST", "::1", "DeleteObjects", ANN, "b", "", 200, keys=[(key, "", "") for key in keys]))
    assert [each["key"] for line in found for each in line["keys"]] == keys
    assert {(line["request"], line["keys_count"]) for line in found} == {("1", 1000)}


def test_text_that_json_cannot_hold_does_not_hide_the_caller() -> None:
    (line,) = lines(Event("1", "PUT", "::1", "PutObject", ANN, "b", "k\udc80", 200, fields={"a": "\udc80"}))
    assert (line["user"], line["key"]) == ("ann", "k?")


def test_credentials_are_hidden_but_not_the_name_of_the_caller() -> None:
    link = "k?X-Amz-Signature=SECRET"
    verdict = decide(ANN, "s3:GetObject", Resource(bucket_of("b" * 64), link), Context())
    refused = Event("1", "GET", "::1", "GetObject", ANN, "b", link, 403, "AccessDenied", link, link, refusal=verdict)
    refused.fields = {"url": link}
    (line,) = lines(refused, "token=ann")
    assert ("SECRET" in str(line), line["user"]) == (False, "token=ann")
    assert "SECRET" not in str(lines(Event("1", "PUT", "::1", "PutObject", ANN, "b", "k", 200, agent=link)))


def test_a_key_that_was_only_claimed_is_marked() -> None:
    (claimed,) = lines(Event("1", "GET", "::1", "GetObject", status=403, claimed_key="cluster.key"))
    (signed,) = lines(Event("", ADMIN, "::1", "key-create", status=200))
    assert (claimed["access_key"], claimed["is_claimed"]) == (signed["access_key"], True)
    assert "is_claimed" not in signed


def test_sessions_share_the_room_of_their_key_and_addresses_that_of_their_network() -> None:
    event = Event("1", "PUT", "2001:db8::1", "PutObject", ANN, "b", "k", 200)
    via = Session("", ANN.user, False, "", Instant(0), Instant(0), ANN.access_key, b"")
    of_session = replace(event, caller=replace(ANN, access_key=AccessKey("ASIA1"), via=via))
    assert owner_of(of_session, is_refusal=False) == owner_of(event, is_refusal=False)
    strangers = [Event("1", "GET", address) for address in ("2001:db8::1", "2001:db8::2", "2001:db9::1")]
    assert len({owner_of(each, is_refusal=True) for each in strangers}) == 2


def refusal(*statements: dict[str, Any]) -> Event:
    resource = Resource(bucket_of("b" * 64), "k", attached=attached(statement("Deny"), *statements))
    verdict = decide(ANN, "s3:GetObject", resource, Context())
    return Event("1", "GET", "::1", "GetObject", ANN, "b", "k", 403, "AccessDenied", refusal=verdict)


def test_records_give_way_before_anything_else_in_a_long_line() -> None:
    (line,) = lines(refusal(statement("Allow", resource="arn:aws:s3:::photos/" + "a" * 19_000)))
    assert line.keys().isdisjoint(("records", "is_shortened"))
    assert len(line["why"]["commands"][-1]) > 19_000
