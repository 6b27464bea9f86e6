"""Policies that users and groups share, in a visual editor or as JSON.

Switching between the two editors loses nothing. A change of a policy that is in use says whom it affects first.
"""

import json
import re
from http import HTTPStatus
from typing import Final, NamedTuple

from quart import Response

from mys3d import limits
from mys3d.admin.access.rights import not_found
from mys3d.admin.calls import ChangeRights, DeletePolicy, ListGroups, ListPolicies, ListUsers, PutPolicy
from mys3d.console.access.clicks import RIGHTS, Clicks, rows_of, text_of
from mys3d.console.access.permissions import buckets_in, is_administrative, missing_buckets, require, some_of
from mys3d.console.access.users import asked, bucket_names
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Reason, message_of
from mys3d.model.access import Rights
from mys3d.model.names import UserId
from mys3d.policy.language import Policy, PolicyFault
from mys3d.policy.ready_made import ACTIONS, parsed
from mys3d.registry import queries
from mys3d.registry.rights import holders_of, is_name, of_group, of_user

_BUCKET: Final = re.compile(r"[a-z0-9.-]+")


class Holder(NamedTuple):
    """A user, group or role that has a policy."""

    kind: str  # user, group or role
    name: str
    is_boundary: bool  # the policy limits it


@page("/policies")
async def show_policies(visit: Visit) -> Response:
    found = await asked(visit, ListPolicies())
    words = visit.given.get("find", "").strip()
    own = [each.name for each in found or [] if not each.is_ready_made and words.lower() in each.name.lower()]
    return await visit.show_list(
        "access_policies.html",
        is_hidden=found is None,
        own=own[: limits.console_rows],
        are_more=len(own) > limits.console_rows,
        find=words,
        built_in=[each.name for each in found or [] if each.is_ready_made],
    )


@page("/policy")
async def show_policy(visit: Visit) -> Response:
    """An empty form, or a policy by its name."""
    name = visit.given.get("name", "")
    if not name:
        return await _drawn(visit, rows=[Clicks()])
    found = next((each for each in await visit.visitor.ask(ListPolicies()) if each.name == name), None)
    if found is None:
        raise not_found(Reason.NO_SUCH_POLICY, name)
    if found.is_ready_made:
        return visit.show("access_built_in.html", name=name, text=json.dumps(json.loads(found.text), indent=2))
    return await _drawn(visit, name=name, before=name, text=found.text, rows=_rows_of(found.text))


@page("/policy", "POST")
async def change_policy(visit: Visit) -> Response:
    """Save the form, or draw it in another way. `before`: the name of the policy that is changed; empty: a new one."""
    name, before = visit.given["name"].strip(), visit.given.get("before", "")
    rows = None if "text" in visit.given else _clicked(visit)
    text = visit.given["text"] if rows is None else text_of(rows)
    match visit.given.get("do", "save"):
        case "text":
            return await _drawn(visit, name=name, before=before, text=text)
        case "clicks":
            rows = [Clicks()] if text.split() in ([], text_of([]).split()) else _rows_of(text)
            if rows is None:
                raise FieldError("text", visit.t("The visual editor cannot show this policy. Continue in JSON."))
            return await _drawn(visit, name=name, before=before, rows=rows)
        case "more":
            more = [*(rows or ()), Clicks()][: limits.console_policy_rules_max]
            return await _drawn(visit, name=name, before=before, rows=more)
    await _save(visit, before or name_in(visit, "name"), text, rows, is_new=not before)
    return visit.go("policies", visit.t("The policy {name} was saved.", name=before or name))


def name_in(visit: Visit, field: str) -> str:
    """The name of a new policy or group. Raises FieldError."""
    name = visit.given[field].strip()
    if not is_name(name):
        raise FieldError(field, visit.t("Enter a name of up to 128 characters, without / * ? % or a leading colon."))
    return name


async def _save(visit: Visit, name: str, text: str, rows: list[Clicks] | None, *, is_new: bool) -> None:
    """Raises FieldError, Question."""
    require(visit, PutPolicy)
    if is_new and (name in ACTIONS or queries.policy(visit.visitor.ports.registry.view(), name) is not None):
        taken = visit.t("A policy with this name already exists. Choose another name.")
        raise FieldError("name", taken, status=HTTPStatus.CONFLICT)
    if rows == []:
        raise FieldError("may-0", visit.t("Choose at least one action."))
    policy, effects = _parsed(visit, text), []
    if holders := _holders(visit, name):
        effects.append(_in_use(visit, holders))
        effects.append(visit.t("The change applies to them at once."))
        if is_administrative(policy):
            effects.insert(0, visit.t("This policy gives administrator access to everyone who has it."))
    effects += missing_buckets(visit, list(dict.fromkeys(bucket for row in rows or () for bucket in row.buckets)))
    if effects:
        visit.confirm(visit.t("Save the policy {name}?", name=name), *effects, button=visit.t("Save policy"))
    with visit.field("text"):
        await visit.visitor.ask(PutPolicy(name, text))


def _parsed(visit: Visit, text: str) -> Policy:
    """Raises FieldError."""
    try:
        return parsed(text)
    except PolicyFault as fault:
        try:
            json.loads(text)
        except json.JSONDecodeError as error:
            said = visit.t(
                "This is not valid JSON: see line {line}, column {column}.", line=error.lineno, column=error.colno
            )
            raise FieldError("text", said) from error
        except RecursionError as error:
            raise FieldError("text", visit.t("This policy is not valid JSON.")) from error
        raise FieldError(
            "text", visit.t("This is not a valid policy: {why}", why=visit.say(message_of(fault)))
        ) from fault


def _rows_of(text: str) -> list[Clicks] | None:
    """None: the visual editor cannot show all of it, or would refuse or change it."""
    rows = rows_of(text)
    if rows is None or len(rows) > limits.console_policy_rules_max:
        return None
    is_typable = all(row.prefix.isprintable() and row.prefix == row.prefix.strip() for row in rows)
    return rows if is_typable and all(_BUCKET.fullmatch(name) for row in rows for name in row.buckets) else None


def _clicked(visit: Visit) -> list[Clicks]:
    """The rules that allow something. Raises FieldError."""
    return [
        Clicks(may, buckets_in(visit, f"-{index}"), visit.given.get(f"prefix-{index}", "").strip())
        for index in range(min(int(visit.given.get("rows", "0")), limits.console_policy_rules_max))
        if (may := tuple(name for name in RIGHTS if name in visit.listed(f"may-{index}")))
    ]


async def _drawn(
    visit: Visit, *, name: str = "", before: str = "", text: str = "", rows: list[Clicks] | None = None
) -> Response:
    """`rows`: None: the policy is shown as JSON."""
    may_know = before and not visit.visitor.lacks(ListPolicies) and _may_list_holders(visit)
    return visit.show(
        "access_policy.html",
        name=name,
        before=before,
        text=text,
        rows=rows,
        holders=_holders(visit, before) if may_know else None,
        buckets=await bucket_names(visit) if rows else [],
    )


def _may_list_holders(visit: Visit) -> bool:
    return not (visit.visitor.lacks(ListUsers) or visit.visitor.lacks(ListGroups))


def _holders(visit: Visit, policy: str) -> list[Holder]:
    """The first that have a stored policy: one more than a deletion detaches."""
    view, holders = visit.visitor.ports.registry.view(), []
    for holder in holders_of(view, policy)[: limits.console_detached_max + 1]:
        rights = queries.rights(view, holder) or Rights(0, 0)
        user = queries.user(view, UserId(holder[1:])) if holder == of_user(UserId(holder[1:])) else None
        kind = "user" if user is not None else "group" if holder == of_group(holder[1:]) else "role"
        holders.append(Holder(kind, rights.name if user is None else user.name, rights.boundary == policy))
    return sorted(holders)


def _in_use(visit: Visit, holders: list[Holder]) -> str:
    if len(holders) > limits.console_detached_max:
        return visit.t("More than {count} users, groups and roles have this policy.", count=limits.console_detached_max)
    if not _may_list_holders(visit):
        return visit.t("Users, groups or roles have this policy.")
    return visit.t("This policy is attached to {names}.", names=some_of(visit, [each.name for each in holders]))


@page("/delete-policy", "POST")
async def delete_policy(visit: Visit) -> Response:
    """Detach a policy from its users and groups, and delete it."""
    require(visit, DeletePolicy)
    name = visit.given["policy"]
    holders = _holders(visit, name)
    effects = [visit.t("The policy is not attached to anyone, so nobody loses access.")]
    if holders:
        require(visit, ChangeRights)
        effects = [
            _in_use(visit, holders),
            visit.t("They lose what it allows, and what it denies is no longer denied."),
        ]
    if len(holders) > limits.console_detached_max:
        raise FieldError("", f"{effects[0]} {visit.t('Detach it from them first.')}", status=HTTPStatus.CONFLICT)
    if any(each.is_boundary or each.kind == "role" for each in holders):
        text = visit.t("A role has this policy, or it is a permissions boundary. Remove it there first.")
        raise FieldError("", f"{effects[0]} {text}", status=HTTPStatus.CONFLICT)
    visit.confirm(visit.t("Delete the policy {name}?", name=name), *effects, button=visit.t("Delete policy"))
    for kind, holder, _ in holders:
        user, group = (holder, "") if kind == "user" else ("", holder)
        await visit.visitor.ask(ChangeRights(user, group, detach=(name,)))
    await visit.visitor.ask(DeletePolicy(name))
    return visit.go("policies", visit.t("The policy {name} was deleted.", name=name))
