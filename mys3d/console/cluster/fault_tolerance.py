"""How many failures the cluster survives, `survive`, and erasure coding."""

from quart import Response

from mys3d import limits
from mys3d.admin.calls import ShowProtection, Survive
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.console.cluster.advice import effects_of, refusal_at
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page


@page("/fault-tolerance")
async def show(visit: Visit) -> Response:
    protection = await visit.visitor.ask(ShowProtection())
    notes = [visit.say(note) for note in protection.notes]
    is_locked_out = await visit.visitor.is_locked_out(Survive)
    return visit.show("fault_tolerance.html", protection=protection, notes=notes, is_locked_out=is_locked_out)


@page("/fault-tolerance", "POST")
async def change(visit: Visit) -> Response:
    """Show the plan and ask, then begin."""
    failures = visit.whole_in("failures", 0, limits.replicas_max - 1)
    if failures is None:
        raise FieldError("failures", visit.t("Choose how many failures to survive."))
    coding = await _coding_in(visit)
    with refusal_at(visit, "failures"):
        if not visit.is_confirmed():
            plan = await visit.visitor.ask(Survive(failures, erasure_coding=coding))
            visit.confirm(
                visit.t("Change the fault tolerance"),
                *effects_of(visit, visit.t("The fault tolerance becomes {count}.", count=failures), plan),
                button=visit.t("Lower the protection") if plan.lowers else visit.t("Apply"),
                is_dangerous=bool(plan.lowers),
            )
        await visit.visitor.ask(Survive(failures, dry_run=False, erasure_coding=coding))
    return visit.go("fault-tolerance", visit.t("The fault tolerance is set to {count}.", count=failures))


async def _coding_in(visit: Visit) -> ErasureCoding | None:
    """None: it stays as it is. A checkbox that is not ticked is not sent."""
    if "offers-coding" not in visit.given:
        return None
    is_wanted, state = "erasure_coding" in visit.given, (await visit.visitor.ask(ShowProtection())).coding
    if is_wanted == (state is not None and state.is_on):
        return None
    return ErasureCoding.ON if is_wanted else ErasureCoding.OFF
