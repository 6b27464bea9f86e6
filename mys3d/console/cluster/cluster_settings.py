"""The settings of the cluster, with units that people type.

A form sends each of its settings with the value that it showed (`was-NAME`), and only those that differ are changed:
a page that stayed open does not undo the changes of others. Settings for tests are refused, and so are values that
only tests can use. `survive` and `erasure_coding` have their own page, with a plan.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from quart import Response

from mys3d import limits
from mys3d.admin.calls import Settings, typed_settings
from mys3d.config.cluster_settings import (
    CLUSTER_SETTINGS,
    CONFIGURED_SETTINGS,
    WINDOW,
    AuditReads,
    AutoEncryption,
    ClusterSetting,
    ClusterSettings,
    ErasureCoding,
    WriteQuorum,
    fault_of,
    risks_of_writes,
)
from mys3d.console.frame.drawing import count
from mys3d.console.frame.durations import exact_duration, parse_duration
from mys3d.console.frame.forms import FieldError, exact_size, parse_size
from mys3d.console.frame.visit import Visit, page
from mys3d.model.members import Member
from mys3d.registry import queries

# The first three need a plan, and the others could lock the visitor out.
_NOT_OFFERED: Final = ("survive", "erasure_coding", "disk_tiering", "minio_access", "root_access")
OFFERED: Final = {
    name: setting
    for name, setting in CLUSTER_SETTINGS.items()
    if name in CONFIGURED_SETTINGS and not setting.about.is_for_tests and name not in _NOT_OFFERED
}
_LEAST: Final = {"gc_period_ms": limits.console_gc_period_ms_min, "dead_after_ms": limits.console_dead_after_ms_min}
_RATE: Final = "repair_bytes_per_second"


@page("/cluster-settings")
async def show(visit: Visit) -> Response:
    """Settings without effect in this setup are left out, unless they were changed or the query has `all`."""
    values = await visit.visitor.ask(Settings())
    settings = typed_settings(values)
    shown = {
        name: {"text": _text_of(visit, name, values[name]), "default": _text_of(visit, name, setting.default)}
        for name, setting in OFFERED.items()
    }
    tested = [
        name for name, each in CLUSTER_SETTINGS.items() if each.about.is_for_tests and values[name] != each.default
    ]
    members = queries.members(visit.visitor.ports.registry.view())
    hidden = {name for name in _without_effect(members, settings) if values[name] == OFFERED[name].default}
    return visit.show(
        "cluster_settings.html",
        hidden=set() if visit.given.get("all") else hidden,
        is_one_node=len(members) == 1,
        shown=shown,
        survive=settings.survive,
        is_coding=settings.erasure_coding is ErasureCoding.ON,
        tested=tested,
    )


@page("/cluster-settings", "POST")
async def change(visit: Visit) -> Response:
    """Change the settings of one group."""
    if any(name in visit.given for name in CLUSTER_SETTINGS.keys() - OFFERED.keys()):
        raise FieldError("", visit.t("This setting cannot be changed here."))
    typed = {name: _value_in(visit, setting) for name, setting in OFFERED.items() if _is_edited(visit, setting)}
    values = await visit.visitor.ask(Settings())
    changes = {name: value for name, value in typed.items() if value != values[name]}
    if not changes:
        return visit.go("cluster-settings", visit.t("Nothing was changed."))
    if risks := list(_risks(visit, typed_settings(values), typed_settings(values | changes))):
        visit.confirm(visit.t("Change these settings?"), *risks, button=visit.t("Save anyway"))
    await visit.visitor.ask(Settings(**changes))
    return visit.go("cluster-settings", visit.t("Saved."))


def _without_effect(members: Sequence[Member], settings: ClusterSettings) -> Iterator[str]:
    is_coding = settings.erasure_coding is ErasureCoding.ON
    if not is_coding:
        yield "erasure_coding_after_ms"
    if not any(member.is_witness for member in members):
        yield "single_machine_writes"
    if len(members) == 1:
        yield from ("write_quorum", "straggler_ms", "rebuild_after_ms")
    if len(members) == 1 and not is_coding:  # with it, they govern the repair of shards
        yield from ("dead_after_ms", _RATE)


def _is_switch(setting: ClusterSetting) -> bool:
    return setting.default in ("on", "off")


def _text_in(visit: Visit, setting: ClusterSetting) -> str:
    """A checkbox that is not ticked is not sent."""
    return visit.given.get(setting.name, "off" if _is_switch(setting) else "").strip()


def _is_edited(visit: Visit, setting: ClusterSetting) -> bool:
    shown = visit.given.get(f"was-{setting.name}")
    return setting.name in visit.given if shown is None else _text_in(visit, setting) != shown


def _text_of(visit: Visit, name: str, value: object) -> str:
    if not isinstance(value, int):
        return str(value)
    if name.endswith("_ms"):
        return exact_duration(value, visit.language)
    if "_bytes" in name and value:
        return exact_size(value) + ("/s" if name == _RATE else "")
    return count(value, visit.language)


def _value_in(visit: Visit, setting: ClusterSetting) -> int | str:
    """Raises FieldError."""
    name, text = setting.name, _text_in(visit, setting)
    if setting.kind is int:
        return _number_in(visit, setting, text)
    if setting.kind is not str:
        return setting.kind(text)
    if name != WINDOW and fault_of(name, text):  # the call explains what is wrong with a window
        raise FieldError(name, visit.t("Enter up to 128 letters, digits, dots, hyphens and underscores."))
    return text


def _number_in(visit: Visit, setting: ClusterSetting, text: str) -> int:
    name = setting.name
    least, most = _LEAST.get(name, setting.about.least), setting.about.most
    bounds = {"least": _text_of(visit, name, least), "most": _text_of(visit, name, most)}
    number = None
    if name.endswith("_ms"):
        expected = visit.t("Enter a duration from {least} to {most}, with its unit: ms, s, min, h or d.", **bounds)
        with suppress(ValueError):
            number = parse_duration(text)
    elif "_bytes" in name:
        expected = visit.t("Enter 0, or a size of up to {most} with its unit.", most=bounds["most"])
        with suppress(ValueError):
            number = 0 if text == "0" else parse_size(text.lower().removesuffix("/s"))
    else:
        expected = visit.t("Enter a whole number from {least} to {most}.", **bounds)
        number = visit.whole_in(name, least, most)
    if number is None or not least <= number <= most:
        raise FieldError(name, expected)
    return number


def _risks(visit: Visit, old: ClusterSettings, new: ClusterSettings) -> Iterator[str]:
    """What becomes less safe or less available."""
    changes = {name: getattr(new, name) for name in OFFERED if getattr(new, name) != getattr(old, name)}
    yield from map(visit.say, risks_of_writes(changes))
    if old.write_quorum is not new.write_quorum and new.write_quorum is WriteQuorum.ALL:
        yield visit.t("Writes stop while one node is offline, unless a fourth node takes its place.")
    if new.straggler_ms < old.straggler_ms:
        yield visit.t("More writes are acknowledged before their last copy is on disk.")
    if old.rebuild_after_ms and not new.rebuild_after_ms:
        yield visit.t("The copies of an offline node are never rebuilt until you replace it.")
    elif new.rebuild_after_ms > old.rebuild_after_ms > 0:
        yield visit.t("Objects stay under-replicated for longer after a node fails.")
    old_rate, new_rate = old.repair_bytes_per_second, new.repair_bytes_per_second
    if new_rate and (new_rate < old_rate or not old_rate):
        yield visit.t("Repairs can take longer, and objects stay under-replicated until they end.")
    if new.dead_after_ms > old.dead_after_ms:
        yield visit.t(
            "An offline node keeps its vote for longer, so a further failure is more likely to stop requests."
        )
    if new.gc_period_ms < old.gc_period_ms:
        yield visit.t("Very slow uploads and downloads can fail, because unreferenced data is freed sooner.")
    if new.event_backlog_max < old.event_backlog_max:
        backlog = count(new.event_backlog_max, visit.language)
        yield visit.t("Where more than {count} events wait for a target, the oldest are dropped.", count=backlog)
    if old.auto_encryption is not new.auto_encryption and new.auto_encryption is AutoEncryption.OFF:
        yield visit.t("New objects are stored unencrypted, unless their request or bucket asks for encryption.")
    if old.audit_reads is not new.audit_reads and new.audit_reads is AuditReads.OFF:
        yield visit.t("The audit log no longer records who reads objects.")
