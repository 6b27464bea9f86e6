"""The forms for the CORS rules of a bucket."""

from typing import Final

from quart import Response

from mys3d.console.buckets import pasted
from mys3d.console.buckets.bucket_documents import position_in, read_to_edit, saved, write
from mys3d.console.buckets.documents import CORS, Tree
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.s3 import schema

_TAB: Final = "bucket-access"
_SECONDS_MAX: Final = 2**31 - 1  # S3 API, MaxAgeSeconds is an integer


@page("/cors-rule")
async def show_form(visit: Visit) -> Response:
    stored = await read_to_edit(visit, CORS)
    rules = stored.tree.get("CORSRule", [])
    position = position_in(visit, len(rules))
    rule = {} if position is None else rules[position]
    return visit.show("bucket_cors_rule.html", name=visit.given["name"], seen=stored.mark, position=position, rule=rule)


@page("/cors-rule", "POST")
async def save_rule(visit: Visit) -> Response:
    rules = (await read_to_edit(visit, CORS)).tree.get("CORSRule", [])
    position = position_in(visit, len(rules))
    if position is None:
        rules.append(_rule_in(visit, {}))
    elif "delete" in visit.given:
        origins = ", ".join(rules.pop(position)["AllowedOrigin"])
        effect = visit.t("Pages at {origins} may no longer be able to use this bucket.", origins=origins)
        visit.confirm(visit.t("Delete this rule?"), effect, button=visit.t("Delete"))
    else:
        rules[position] = _rule_in(visit, rules[position])
    await write(visit.visitor, visit.given["name"], CORS, {"CORSRule": rules} if rules else {})
    return saved(visit, _TAB)


def _rule_in(visit: Visit, stored: Tree) -> Tree:
    """Raises FieldError."""
    origins, headers, exposed = (
        visit.given.get(name, "").replace(",", " ").split() for name in ("origins", "headers", "exposed")
    )
    origins = [each.rstrip("/") for each in origins]  # a browser sends none, and the address bar shows one
    is_origin = ("/" not in each.partition("://")[2] and ("://" in each or "*" in each) for each in origins)
    if not origins or not all(is_origin) or any(each.count("*") > 1 for each in origins):
        raise FieldError("origins", visit.t("Enter origins such as https://example.com, each with at most one *."))
    if not visit.listed("methods"):
        raise FieldError("methods", visit.t("Select at least one method."))
    seconds = visit.whole_in("seconds", 0, _SECONDS_MAX)
    rule = {name: text for name, text in stored.items() if name == "ID"}
    rule |= {"AllowedMethod": visit.listed("methods"), "AllowedOrigin": origins}
    rule |= {"AllowedHeader": headers, "ExposeHeader": exposed}
    return rule if seconds is None else rule | {"MaxAgeSeconds": str(seconds)}


@page("/set-cors", "POST")
async def save_text(visit: Visit) -> Response:
    stored, record = await read_to_edit(visit, CORS), pasted.record_in(visit, CORS)
    if record is None and stored.text:
        effect = visit.t("Pages at {origins} may no longer be able to use this bucket.", origins=_origins(stored.tree))
        visit.confirm(visit.t("Delete all rules?"), effect, button=visit.t("Delete"))
    with visit.field(pasted.FIELD):
        await write(visit.visitor, visit.given["name"], CORS, {} if record is None else schema.tree_of(record))
    return saved(visit, _TAB)


def _origins(tree: Tree) -> str:
    return ", ".join(dict.fromkeys(origin for rule in tree["CORSRule"] for origin in rule["AllowedOrigin"]))
