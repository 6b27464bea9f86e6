"""How many failures the cluster survives, and the setting `survive`.        Floor: web. Called by: frame."""

from quart import Response

from mys3d import limits
from mys3d.admin.calls import ShowProtection, Survive
from mys3d.web.console.advice import effects_of, refusal_at, reworded
from mys3d.web.console.forms import FieldError
from mys3d.web.console.frame import Visit, page


@page("/fault-tolerance")
async def show(visit: Visit) -> Response:
    protection = await visit.visitor.ask(ShowProtection())
    notes = [reworded(visit, note) for note in protection.notes]
    return visit.show("fault_tolerance.html", protection=protection, notes=notes)


@page("/fault-tolerance", "POST")
async def change(visit: Visit) -> Response:
    """Show the plan and ask, then begin."""
    failures = visit.whole_in("failures", 0, limits.replicas_max - 1)
    if failures is None:
        raise FieldError("failures", visit.t("Choose how many failures to survive."))
    with refusal_at(visit, "failures"):
        if not visit.is_confirmed():
            plan = await visit.visitor.ask(Survive(failures))
            visit.confirm(
                visit.t("Change the fault tolerance"),
                *effects_of(visit, visit.t("The fault tolerance becomes {count}.", count=failures), plan),
                button=visit.t("Lower the protection") if plan.lowers else visit.t("Apply"),
                is_dangerous=bool(plan.lowers),
            )
        await visit.visitor.ask(Survive(failures, dry_run=False))
    return visit.go("fault-tolerance", visit.t("The fault tolerance is set to {count}.", count=failures))
