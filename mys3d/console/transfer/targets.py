"""The list of event targets, and what is done to one of them."""

from functools import partial
from http import HTTPStatus

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls.targets import TargetInfo
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.transfer.connections import in_plain_words, show_result
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.targets import Kind, Target
from mys3d.registry import targets


async def event_targets(visit: Visit) -> dict[str, TargetInfo]:
    """By name. Raises as `Visitor.ask`."""
    listed = await visit.visitor.ask(calls.ListTargets())
    return {each.name: each for each in listed if each.kind != Kind.S3}


async def stored_target(visit: Visit, name: str, *, is_s3: bool) -> Target:
    """The row of a target, for a visitor who may list them. Raises Rejected NO_SUCH_TARGET, and as `Visitor.ask`."""
    listed = await visit.visitor.ask(calls.ListTargets())
    target = targets.target(visit.visitor.ports.registry.view(), name)
    if target is None or all(each.name != name for each in listed) or (target.kind is Kind.S3) != is_s3:
        raise Rejected(Reason.NO_SUCH_TARGET, name)
    return target


@page("/targets")
async def show(visit: Visit) -> Response:
    listed = list((await event_targets(visit)).values())
    return await visit.show_list("targets.html", targets=listed, plain=partial(in_plain_words, visit))


@page("/test-target", "POST")
async def send_test_event(visit: Visit) -> Response:
    name = visit.given["target"]
    trouble = (await visit.visitor.ask(calls.TryTarget(name))).trouble
    if not trouble.is_empty:
        sentence = visit.t("The test of {name} failed. {why}", name=name, why=in_plain_words(visit, trouble))
        return show_result(visit, sentence, is_good=False)
    return show_result(visit, visit.t("{name} accepted the test event.", name=name))


@page("/skip-events")
async def ask_how_many(visit: Visit) -> Response:
    return visit.show("targets_skip.html", name=visit.given["target"])


@page("/skip-events", "POST")
async def skip(visit: Visit) -> Response:
    name, count = visit.given["target"], visit.whole_in("count", 1, limits.changes_dropped_max) or 1
    if not visit.visitor.principal.is_root:
        why = visit.say(Message("targets.skip-needs-root"))
        raise FieldError("", why, status=HTTPStatus.FORBIDDEN)
    if not visit.is_confirmed():
        effect = visit.tn(
            min(count, await _waiting_count(visit, name)),
            "{count} event will never be delivered to {name}.",
            "{count} events will never be delivered to {name}.",
            name=name,
        )
        once = visit.t("The messages are shown once, so that you can copy them.")
        visit.confirm(visit.t("Skip events?"), effect, once, button=visit.t("Skip events"))
    skipped = await visit.visitor.ask(calls.SkipEvents(name, count))
    return visit.show("targets_skipped.html", messages=skipped.messages)


@page("/acknowledge-dropped-events", "POST")
async def acknowledge(visit: Visit) -> Response:
    await visit.visitor.ask(calls.AcknowledgeDropped(visit.given["target"]))
    return visit.go("targets", visit.t("The report of dropped events was cleared."))


@page("/remove-target", "POST")
async def remove(visit: Visit) -> Response:
    name = visit.given["target"]
    count = await _waiting_count(visit, name)
    lost = visit.tn(count, "{count} waiting event will be discarded.", "{count} waiting events will be discarded.")
    visit.confirm(
        visit.t("Remove the target {name}?", name=name),
        lost if count else visit.t("No events are waiting for it."),
        visit.t("Bucket rules that name this target stay, but send nothing. Its secret is deleted."),
        button=visit.t("Remove target"),
    )
    await visit.visitor.ask(calls.RemoveTarget(name))
    return visit.go("targets", visit.t("The target {name} was removed.", name=name))


async def _waiting_count(visit: Visit, name: str) -> int:
    """Raises Rejected NO_SUCH_TARGET."""
    target = (await event_targets(visit)).get(name)
    if target is None:
        raise Rejected(Reason.NO_SUCH_TARGET, name)
    return 0 if target.waiting is None else target.waiting.events_count
