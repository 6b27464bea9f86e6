"""All decisions of a page share one small budget, and what it cannot decide is neither allowed nor called private."""

import json
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.access.rights import change_rights
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser, Status
from mys3d.console.frame import entry
from mys3d.console.frame.visitor import Visitor


async def make_public(visitor: Visitor, name: str, patterns_count: int) -> None:
    """Create a bucket that everyone may read, except keys of some patterns."""
    arn = f"arn:aws:s3:::{name}"
    common = {"Principal": "*", "Action": "s3:*Object"}
    denied = [f"{arn}/*a?a?b{number}*a" for number in range(patterns_count)]
    statements = [
        {"Effect": "Deny", "Resource": denied, **common},
        {"Effect": "Allow", "Resource": f"{arn}/*", **common, "Action": "s3:GetObject"},
    ]
    await visitor.s3("PUT", name)
    await visitor.s3("PUT", name, query={"policy": ""}, body=json.dumps({"Statement": statements}).encode())


@pytest.fixture
async def key(root: Any) -> tuple[str, str]:
    """The access key and secret of an administrator."""
    services = root.parts.services
    await create_user(services.ports, CreateUser("ann"))
    await change_rights(services.ports, ChangeRights("ann", attach=("administrator",)))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    return made.access_key, made.secret_key


@pytest.fixture
def no_budget_for_buckets(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "decisions_at_once_work_reserved", limits.decisions_at_once_work_max - 1)


async def test_many_costly_decisions_end_with_the_budget_and_leave_the_menu(
    visitor: Visitor, key: tuple[str, str]
) -> None:
    await make_public(visitor, "ruled", 400)
    ticket = await entry.begin_by_key(visitor.parts, *key)
    assert ticket is not None
    ann = entry.visitor_of(visitor.parts, ticket, "", "http")
    assert ann is not None
    missing = [ann.lacks("s3:PutObject", "ruled", f"{'a' * 500}{number}") for number in range(300)]
    assert (missing[0], missing[-1]) == ("", "s3:PutObject")
    assert ann.lacks(Status) == ""
    assert ann.page_budget(None).spent < limits.decisions_at_once_work_max


async def test_a_page_of_buckets_with_usual_policies_fits_the_budget(
    root: Any, visitor: Visitor, key: tuple[str, str]
) -> None:
    for number in range(48):
        await make_public(visitor, f"usual-{number}", 2)
    await root.sign_in(*key)
    assert (await root.get("buckets")).html.count("</span>Public</span>") == 48


async def test_a_list_of_costly_buckets_leaves_out_what_it_cannot_tell(root: Any, visitor: Visitor) -> None:
    for number in range(40):
        await make_public(visitor, f"ruled-{number}", 400)
    page = await root.get("buckets?part=ruled")
    assert (page.status, page.text.count("ruled-"), page.text.count("Private")) == (200, 40, 0)
    assert 0 < page.html.count("</span>Public</span>") < 40


@pytest.mark.usefixtures("no_budget_for_buckets")
async def test_a_bucket_that_cannot_be_decided_on_may_be_public(root: Any, visitor: Visitor) -> None:
    await make_public(visitor, "ruled", 2)
    page = await root.get("bucket-access?name=ruled")
    assert (page.status, "This bucket may be public." in page.text) == (200, True)
    assert "Private" not in page.text
    assert "Make bucket private" in page.text


async def test_what_a_page_enforces_is_refused_without_a_decision(
    root: Any, visitor: Visitor, key: tuple[str, str], request: pytest.FixtureRequest
) -> None:
    await make_public(visitor, "ruled", 2)
    await root.sign_in(*key)
    assert (await root.get("bucket-contents?name=ruled")).status == 200
    request.getfixturevalue("no_budget_for_buckets")
    page = await root.get("bucket-contents?name=ruled")
    assert (page.status, "You need the permission s3:ListBucket." in page.text) == (403, True)
