"""Messages in the documented form of each service. tests/system/test_alerts.py sends to a real ntfy."""

import json

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.alerts import Alert
from mys3d.model.problems import Kind, Problem, Severity
from mys3d.model.webhooks import Format, Sender, format_of, message_of

SENDER = Sender("c0ffee", "office", "n1")
DOWN = Alert(
    Problem(Kind.NODE_DOWN, Severity.DEGRADED, "n2", "n2 is down.", "Less is safe.", "Run `it`.", (), 7), "", 9
)
ENDED = replace(DOWN, is_resolved=True)
TEXT = "DEGRADED: n2 is down.\nLess is safe.\nRun `it`.\n\nRESOLVED: n2 is down.\n\nReported by n1."
TITLE = "mys3d office: 1 degraded, 1 resolved"


def saying(text: str) -> Alert:
    return replace(DOWN, problem=replace(DOWN.problem, text=text, risk=text, remedy=text))


def test_ntfy_gets_plain_text_with_a_priority() -> None:
    headers, body, _ = message_of(Format.NTFY, SENDER, [DOWN, ENDED])
    assert (headers["title"], headers["priority"], body.decode()) == (TITLE, "4", TEXT)
    assert message_of(Format.NTFY, SENDER, [ENDED]).headers["priority"] == "2"


def test_the_parts_of_a_problem_have_records_and_no_text() -> None:
    part = replace(DOWN, problem=replace(DOWN.problem, kind=Kind.SHARDS_AWAY, text="shards"), part_of="/d of n2")
    document = json.loads(message_of(Format.JSON, SENDER, [part, DOWN, ENDED]).body)
    assert (document["title"], document["message"]) == (TITLE, TEXT)
    assert [(each["kind"], each.get("part_of")) for each in document["alerts"]][:2] == [
        ("shards-away", "/d of n2"),
        ("node-down", None),
    ]
    alone = json.loads(message_of(Format.JSON, SENDER, [part]).body)
    assert alone["message"].startswith("UPDATE on the disk /d of n2: the data on it is out of reach. Follow the step")
    ended = json.loads(message_of(Format.JSON, SENDER, [replace(part, is_resolved=True)]).body)
    assert "/d of n2: no data is out of reach on it any more. This needs no action." in ended["message"]


def test_json_has_a_record_for_each_alert() -> None:
    document = json.loads(message_of(Format.JSON, SENDER, [DOWN, ENDED]).body)
    assert (document["cluster"], document["title"], document["message"]) == ("c0ffee", TITLE, TEXT)
    assert [(each["status"], each["kind"], each["subject"], each["since"]) for each in document["alerts"]] == [
        ("firing", "node-down", "n2", 7),
        ("resolved", "node-down", "n2", 7),
    ]
    assert json.loads(message_of(Format.GOTIFY, SENDER, [DOWN, ENDED]).body) == {
        "title": TITLE,
        "message": TEXT,
        "priority": 7,
    }


def test_the_text_of_users_mentions_no_one_and_is_no_markup() -> None:
    alerts = [saying("``` @everyone <!channel> <http://a.test|b> & *c*")]
    slack, discord, mattermost = (
        json.loads(message_of(each, SENDER, alerts).body) for each in (Format.SLACK, Format.DISCORD, Format.MATTERMOST)
    )
    assert "&lt;!channel&gt; &lt;http://a.test|b&gt; &amp;" in slack["text"] and "<" not in slack["text"]
    assert slack["mrkdwn"] is False
    assert discord["allowed_mentions"] == {"parse": []}
    assert "<" not in mattermost["text"]
    for text in (discord["content"], mattermost["text"]):
        before, inside, after = text.split("```")
        assert (before, after) == ("**mys3d office: 1 degraded**\n", "") and "@everyone" in inside
    assert "everyone" not in str(message_of(Format.NTFY, SENDER, alerts).headers)


@pytest.mark.parametrize("count", [1, 3, 100])
def test_a_message_fits_its_service_and_says_which_alerts_it_holds(count: int) -> None:
    sender, alerts = Sender("c", "l" * 40, "n" * 300), [saying("x" * limits.alert_text_bytes_max)] * count
    discord, ntfy = (message_of(each, sender, alerts) for each in (Format.DISCORD, Format.NTFY))
    assert len(json.loads(discord.body)["content"]) <= 2000 and len(ntfy.body) <= 4096
    for message, most in ((discord, 3), (ntfy, 7)):
        assert message.body.count(b"DEGRADED") == len(message.alerts) == min(count, most)


@pytest.mark.parametrize("form", Format)
def test_a_test_says_that_it_is_one(form: Format) -> None:
    assert b"This is a test." in message_of(form, SENDER, []).body


def test_public_services_are_known_by_their_host() -> None:
    hosts = ("ntfy.sh", "hooks.slack.com", "Discord.com", "ntfy.sh.example.org")
    assert [format_of(f"https://{host}/a") for host in hosts] == ["ntfy", "slack", "discord", "json"]


def test_a_card_for_teams_is_added_to_the_json_as_plain_text_within_its_limit() -> None:
    def document(server: str, *alerts: Alert) -> dict:
        return json.loads(message_of(Format.JSON, SENDER, alerts, server).body)

    teams, plain = "https://a.b.environment.api.powerplatform.com:443", document("https://hook.test", DOWN)
    assert "attachments" not in plain | document("https://logic.azure.com.example", DOWN)
    assert document(teams, DOWN).items() > plain.items()
    card = document(teams, saying("[a](b) {{{DATE(x)}}"))["attachments"][0]["content"]
    assert card["body"][2] == {
        "type": "RichTextBlock",
        "inlines": [{"type": "TextRun", "text": "[a](b) { { {DATE(x)}}"}],
    }
    for count in (80, 128):
        assert len(json.dumps(document(teams, *[saying("x" * 9)] * count)["attachments"])) < 28_000
