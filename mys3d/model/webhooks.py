"""Messages about problems, for chat and push services.        Floor: model (pure). Called by: duties, admin.

Law: what users chose (names of buckets, answers of their servers) stays text. It is never in a header, mentions no one,
and is not read as markup. A message fits the limit of its service.
Source: ntfy, "Publishing"; Slack, "Formatting text" and "Incoming webhooks"; Discord, "Execute Webhook"; Mattermost,
"Incoming webhooks"; Gotify, "Push messages"; Microsoft Teams, "Create an Incoming Webhook"; Adaptive Cards, TextRun.
"""

import enum
import re
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple, assert_never
from urllib.parse import urlsplit

import msgspec

from mys3d.model.alerts import Alert, plain
from mys3d.model.problems import Kind, Severity

LABEL: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9 .-]{0,39}")  # it is in a header, and outside of code blocks


class Format(enum.StrEnum):
    """What a webhook understands. The words are stored."""

    JSON = "json"
    NTFY = "ntfy"
    SLACK = "slack"
    DISCORD = "discord"
    MATTERMOST = "mattermost"
    GOTIFY = "gotify"


_OF_HOSTS: Final = {
    "ntfy.sh": Format.NTFY,
    "hooks.slack.com": Format.SLACK,
    "discord.com": Format.DISCORD,
    "ptb.discord.com": Format.DISCORD,
    "canary.discord.com": Format.DISCORD,
    "discordapp.com": Format.DISCORD,
}
# Workflows of Teams share these domains with other programs, which may read any field of the format `json`.
_TEAMS_DOMAINS: Final = (".logic.azure.com", ".logic.azure.us", ".api.powerplatform.com", ".webhook.office.com")
_BEFORE_BRACE: Final = re.compile(r"\{(?=\{)")
_CARD_TEXT_BYTES_MAX: Final = 3800  # a card has 28 KB with its markup
# Of the text below the title. Discord takes 2,000 characters; ntfy turns more than 4,096 bytes into an attachment, and
# Slack and Mattermost may cut or split after 4,000 characters.
_TEXT_BYTES_MAX: Final[Mapping[Format, int]] = dict.fromkeys(Format, 3800) | {Format.DISCORD: 1800, Format.JSON: 60_000}
_NTFY_PRIORITIES: Final = {Severity.CRITICAL: "5", Severity.DEGRADED: "4", Severity.WARNING: "3", None: "2"}
_GOTIFY_PRIORITIES: Final = {Severity.CRITICAL: 9, Severity.DEGRADED: 7, Severity.WARNING: 5, None: 2}
_DISCORD_NO_EMBEDS: Final = 4
# What people read of a record that is part of the problem of a disk, when it begins and when it ends.
_RESTORING: Final = ("what it held is not fully restored yet", "its data no longer waits to be restored")
_CHECKING: Final = ("the remaining data is being checked", "the check of the remaining data has ended")
_OF_DIRECTORY: Final = ("one of its directories has a problem", "a problem of one of its directories has ended")
_UPDATES: Final[Mapping[str, tuple[str, str]]] = {
    Kind.SHARDS_AWAY: ("the data on it is out of reach", "no data is out of reach on it any more"),
    Kind.SHARDS_UNREADABLE: ("some objects cannot be read", "the objects that needed it can be read again"),
    Kind.MIRRORS_MISSING: ("the metadata has too few copies", "the metadata has enough copies again"),
    Kind.CODING_BLOCKED: ("the redistribution of data waits", "the redistribution of data no longer waits for it"),
    Kind.SURVIVE_UNMET: ("fewer failures are survived than is set", "the data is spread widely enough again"),
    **dict.fromkeys((Kind.SHARDS_MISSING, Kind.UNDER_REPLICATED, Kind.DISK_COPIES_MISSING), _RESTORING),
    **dict.fromkeys((Kind.SHARDS_UNCHECKED, Kind.COPIES_UNCHECKED), _CHECKING),
}
_TRIAL: Final = "This is a test. Problems of the cluster, and their end, will be sent here."


def format_of(url: str) -> Format:
    """By the host of a public service. Raises ValueError."""
    return _OF_HOSTS.get(urlsplit(url).hostname or "", Format.JSON)


def url_for(form: Format, url: str) -> str:
    """Where a message is posted. Without `wait`, Discord also confirms a message that it has not saved."""
    if form is not Format.DISCORD:
        return url
    parts = urlsplit(url)
    others = [pair for pair in parts.query.split("&") if pair and pair.partition("=")[0] != "wait"]
    return parts._replace(query="&".join([*others, "wait=true"])).geturl()


class Sender(msgspec.Struct, frozen=True):
    """Who a message is from."""

    cluster: str  # its id
    label: str  # what the operator calls it; matches `LABEL`
    node: str


class Message(NamedTuple):
    headers: dict[str, str]
    body: bytes
    alerts: Sequence[Alert]  # that it tells of


def message_of(form: Format, sender: Sender, alerts: Sequence[Alert], server: str = "") -> Message:
    """As many of `alerts` as fit, at least one: with risk and remedy if all fit so. Without alerts it is a test.

    `server`: the scheme and host of the webhook. A workflow of Teams accepts any JSON, and later drops it unless it has
    a card, so one is added for its hosts.
    """
    has_card = form is Format.JSON and (urlsplit(server).hostname or "").endswith(_TEAMS_DOMAINS)
    footer = f"Reported by {plain(sender.node, 64)}."
    room = (_CARD_TEXT_BYTES_MAX if has_card else _TEXT_BYTES_MAX[form]) - len(footer.encode())
    paragraphs = [_paragraph(alert, is_whole=True) for alert in alerts]
    if _count_within(paragraphs, room) < len(alerts):
        paragraphs = [_paragraph(alert, is_whole=False) for alert in alerts]
    told = alerts[: _count_within(paragraphs, room)]
    shown = [at for at, alert in enumerate(told) if not alert.part_of]
    lines = [paragraphs[at] for at in shown] or dict.fromkeys(paragraphs[: len(told)]) or [_TRIAL]
    text = "\n\n".join([*lines, footer])
    title = f"mys3d {sender.label}: {_summary([told[at] for at in shown] or told)}"
    worst = next(
        (each for each in Severity if any(a.problem.severity is each and not a.is_resolved for a in told)), None
    )
    if form is Format.NTFY:
        tag = "white_check_mark" if worst is None else "rotating_light" if worst is Severity.CRITICAL else "warning"
        headers = {"title": title, "priority": _NTFY_PRIORITIES[worst if told else Severity.WARNING], "tags": tag}
        return Message({"content-type": "text/plain; charset=utf-8", **headers}, text.encode(), told)
    document = _document(form, sender, title, text, told, worst if told else Severity.WARNING)
    if has_card:
        document |= _card(title, text)
    return Message({"content-type": "application/json"}, msgspec.json.encode(document), told)


def _paragraph(alert: Alert, *, is_whole: bool) -> str:
    problem = alert.problem
    if alert.part_of:  # its own sentences are in its record
        begun, ended = _UPDATES.get(problem.kind, _OF_DIRECTORY)
        if alert.is_resolved:
            return f"UPDATE on the disk {alert.part_of}: {ended}. This needs no action."
        return f"UPDATE on the disk {alert.part_of}: {begun}. Follow the step in the alert about that disk."
    if alert.is_resolved:
        return f"RESOLVED: {problem.text}"
    details = (problem.risk, problem.remedy) if is_whole else ()
    return "\n".join(filter(None, (f"{problem.severity.upper()}: {problem.text}", *details)))


def _count_within(paragraphs: Sequence[str], room: int) -> int:
    for count, paragraph in enumerate(paragraphs):
        room -= len(paragraph.encode()) + 2
        if room < 0:
            return count
    return len(paragraphs)


def _summary(alerts: Sequence[Alert]) -> str:
    words = [_word(alert) for alert in alerts]
    return ", ".join(f"{words.count(word)} {word}" for word in dict.fromkeys(words)) or "test"


def _word(alert: Alert) -> str:
    return "updated" if alert.part_of else "resolved" if alert.is_resolved else alert.problem.severity.value


def _document(
    form: Format, sender: Sender, title: str, text: str, alerts: Sequence[Alert], worst: Severity | None
) -> dict[str, object]:
    fenced = "**{}**\n```\n{}\n```".format(title, text.replace("`", "'"))  # nothing in it can end the block
    match form:
        case Format.SLACK:
            escaped = f"{title}\n{text}".replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
            return {"text": escaped, "mrkdwn": False, "unfurl_links": False, "unfurl_media": False}
        case Format.DISCORD:
            return {"content": fenced, "allowed_mentions": {"parse": []}, "flags": _DISCORD_NO_EMBEDS}
        case Format.MATTERMOST:  # it turns Slack's <!channel> into a mention before it reads the Markdown
            return {"text": fenced.replace("<", "(").replace(">", ")")}
        case Format.GOTIFY:
            return {"title": title, "message": text, "priority": _GOTIFY_PRIORITIES[worst]}
        case Format.JSON | Format.NTFY:
            whose = {"cluster": sender.cluster, "label": sender.label, "node": sender.node}
            return {"format": 1, **whose, "title": title, "message": text, "alerts": list(map(_record, alerts))}
    assert_never(form)


def _card(title: str, text: str) -> dict[str, object]:
    """A TextRun has no Markdown, but it would format a date between double braces."""
    lines = [title, *filter(None, _BEFORE_BRACE.sub("{ ", text).split("\n"))]
    body = [{"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": line}]} for line in lines]
    card = {"type": "AdaptiveCard", "version": "1.2", "body": body}
    attachment = {"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": None, "content": card}
    return {"type": "message", "attachments": [attachment]}


def _record(alert: Alert) -> dict[str, object]:
    names = ("kind", "severity", "subject", "text", "risk", "remedy", "since")
    state = {"status": "resolved" if alert.is_resolved else "firing", "changed_at": alert.changed_at}
    state |= {"part_of": alert.part_of} if alert.part_of else {}
    return state | {name: getattr(alert.problem, name) for name in names}
