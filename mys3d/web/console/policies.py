"""Policies that users and groups share: by clicks, or as text.        Floor: web. Called by: frame.

Law: nothing that someone clicked or typed is lost by a mistake in it, or by a change between the two.
"""

from typing import Any, Final

from quart import Response

from mys3d.admin.calls import DeletePolicy, ListPolicies, PutPolicy
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.web.console.access import BUCKETS_SHOWN_MAX, asked, bucket_names
from mys3d.web.console.clicks import RIGHTS, Clicks, rows_of, text_of
from mys3d.web.console.frame import Visit, page

ROWS_MAX: Final = 20  # of boxes


@page("/policies")
async def show_policies(visit: Visit) -> Response:
    found = await asked(visit, ListPolicies())
    return visit.show("access_policies.html", is_hidden=found is None, policies=found or [])


@page("/policy")
async def show_policy(visit: Visit) -> Response:
    """An empty form, or a policy by its name."""
    name = visit.given.get("name", "")
    if not name:
        return await _drawn(visit, rows=[Clicks(("list", "read"))])
    found: Any = next((each for each in await visit.visitor.ask(ListPolicies()) if each["name"] == name), None)
    if found is None:
        raise Rejected(Reason.NO_SUCH_POLICY, name)
    return await _drawn(visit, name=name, before=name, text=found["text"], rows=rows_of(found["text"]))


@page("/policy", "POST")
async def change_policy(visit: Visit) -> Response:
    """Save the form, or draw it in another way. `before`: the name of the policy that is changed; empty: a new one."""
    name, before = visit.given["name"].strip(), visit.given.get("before", "")
    wanted = visit.given.get("do", "save")
    rows = None if "text" in visit.given else _clicked(visit)
    text = visit.given["text"] if rows is None else text_of(rows)
    match wanted:
        case "text":
            return await _drawn(visit, name=name, before=before, text=text)
        case "clicks":
            rows = rows_of(text)
            fault = "" if rows else visit.t("Clicks cannot say what this policy says, so it stays as text.")
            return await _drawn(visit, name=name, before=before, text=text, rows=rows, fault=fault)
        case "more":
            return await _drawn(visit, name=name, before=before, rows=[*(rows or ()), Clicks()][:ROWS_MAX])
    try:
        await _save(visit, name, before, text)
    except (Rejected, S3Error) as error:
        status, said = visit.explain(error)
        return await _drawn(visit, status, name=name, before=before, text=text, rows=rows, fault=said)
    return visit.go("policies", visit.t("The policy {name} is saved. Attach it to users and groups.", name=name))


@page("/policy-text", "POST")
async def show_text(visit: Visit) -> Response:
    """What the boxes of the form say now, as a document."""
    return visit.show("access_written.html", written=text_of(_clicked(visit)))


async def _save(visit: Visit, name: str, before: str, text: str) -> None:
    """Raises Rejected NAME_TAKEN when a new policy would replace another one."""
    if name != before and any(each["name"] == name for each in await asked(visit, ListPolicies()) or []):
        raise Rejected(Reason.NAME_TAKEN, visit.t("There is a policy {name} already.", name=name))
    await visit.visitor.ask(PutPolicy(name, text))


def _clicked(visit: Visit) -> list[Clicks]:
    count = min(int(visit.given.get("rows", "0")), ROWS_MAX)
    return [
        Clicks(
            tuple(name for name in RIGHTS if name in visit.listed(f"may-{at}")),
            tuple(dict.fromkeys([*visit.listed(f"buckets-{at}"), *visit.given.get(f"typed-{at}", "").split()])),
            visit.given.get(f"prefix-{at}", "").strip(),
        )
        for at in range(count)
    ]


async def _drawn(
    visit: Visit,
    code: int = 200,
    *,
    name: str = "",
    before: str = "",
    text: str = "",
    rows: list[Clicks] | None = None,
    fault: str = "",
) -> Response:
    """`rows`: None: the policy is shown as text."""
    return visit.show(
        "access_policy.html",
        code,
        name=name,
        before=before,
        text=text,
        rows=rows,
        fault=fault,
        written=text_of(rows) if rows else "",
        buckets=await bucket_names(visit) if rows else [],
        buckets_shown_max=BUCKETS_SHOWN_MAX,
    )


@page("/delete-policy", "POST")
async def delete_policy(visit: Visit) -> Response:
    gone = await visit.visitor.ask(DeletePolicy(visit.given["policy"]))
    return visit.go("policies", visit.t("The policy {name} was deleted.", name=gone["name"]))
