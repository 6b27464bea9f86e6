"""Plans and refusals about nodes and disks, in the words of the console."""

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

from mys3d.admin.calls import CodingComparison, StoragePlan
from mys3d.console.frame.drawing import count, size
from mys3d.console.frame.durations import estimate
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit
from mys3d.errors import Rejected, message_of
from mys3d.messages.units import odds


@contextmanager
def refusal_at(visit: Visit, field: str) -> Iterator[None]:
    """Show the refusal of an admin call next to this field."""
    try:
        yield
    except Rejected as error:
        raise FieldError(field, visit.say(message_of(error)), status=HTTPStatus.CONFLICT) from error


def effects_of(visit: Visit, action: str, plan: StoragePlan) -> list[str]:
    """Return the paragraphs of the question before a change of disks or of the fault tolerance."""
    before, after, stored, copied = (
        size(each, visit.language)
        for each in (plan.usable_before_bytes, plan.usable_after_bytes, plan.stored_bytes, plan.copied_bytes)
    )
    if before == after:
        effects = [visit.t("Usable space stays at {size}.", size=after)]
    else:
        effects = [visit.t("Usable space changes from {before} to {after}.", before=before, after=after)]
    effects[0] += " " + visit.t("Stored now: {size}.", size=stored)
    if plan.copied_bytes:
        text = visit.t(
            "About {size} will be copied while requests continue. On busy hard disks that takes {time}.",
            size=copied,
            time=estimate(visit, plan.seconds_most),
        )
        effects.append(text)
    if plan.coding is not None:
        effects += _of_coding(visit, plan.coding)
    if plan.lowers:
        figures = "; ".join(map(visit.say, plan.lowers))
        effects.append(f"{visit.t('This lowers the protection:')} {figures}.")
    return [f"{action} {_survived(visit, plan)}", *effects, *map(visit.say, plan.notes)]


def _of_coding(visit: Visit, coding: CodingComparison) -> Iterator[str]:
    before, after = coding.before, coding.after
    if after.code:
        yield visit.t(
            "Objects above 512 KiB are stored with the erasure code {code}. That applies to about {large} of the "
            "stored data. Of smaller objects, which keep their copies, only {small} would fit.",
            code=after.code,
            large=size(coding.large_bytes, visit.language),
            small=size(coding.usable_small_bytes, visit.language),
        )
    elif before.code:
        yield visit.t("New objects keep their copies.")
    if coding.room_bytes:
        yield visit.t("The change needs up to {size} of free space.", size=size(coding.room_bytes, visit.language))
    if before.repair_seconds_most and after.repair_seconds_most:
        yield visit.t(
            "On busy hard disks, the repair of a full disk takes {before} now, and {after} afterwards.",
            before=estimate(visit, before.repair_seconds_most),
            after=estimate(visit, after.repair_seconds_most),
        )
    if before.blob_loss_chance is None or after.blob_loss_chance is None:
        yield visit.t("The risk of loss is not compared, because the data lacks its full protection now.")
        return
    yield visit.t(
        "The estimated risk of losing any data in a year is 1 in {before} now, and 1 in {after} afterwards.",
        before=count(odds(before.blob_loss_chance), visit.language),
        after=count(odds(after.blob_loss_chance), visit.language),
    )


def _survived(visit: Visit, plan: StoragePlan) -> str:
    tolerance = plan.tolerance
    if not tolerance.disks_without_loss and not plan.survives_fewer_disks:
        return visit.t("As before, the failure of one disk can lose data.")
    if not tolerance.disks_without_loss:
        return visit.t("Afterwards, the failure of one disk can lose data.")
    return visit.tn(
        tolerance.disks_without_loss,
        "Afterwards, any {count} disk can fail without loss of data.",
        "Afterwards, any {count} disks can fail without loss of data.",
    )
