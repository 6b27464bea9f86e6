"""Actions on many objects go on part by part, and say how they ended."""

import json
import re
from html import unescape
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import listing
from mys3d.console.objects.batches import for_each
from mys3d.errors import Unavailable


def fields(html: str) -> dict[str, list[str]]:
    """The hidden fields of a form."""
    found: dict[str, list[str]] = {}
    for name, value in re.findall(r'<input type="hidden" name="([^"]*)" value="([^"]*)"', html):
        found.setdefault(name, []).append(unescape(value))
    return found


async def finish(reader: Any, answer: Any) -> Any:
    """Send each form that would send itself, and return the last answer."""
    token = fields((await reader.get("objects?bucket=pictures")).html)["console-token"][:1]
    while (address := re.search(r'hx-post="([^"]*)"', answer.html)) is not None:
        answer = await reader.post(address[1], **fields(answer.html) | {"console-token": token})
    return answer


async def put(visitor: Visitor, *names: str, bucket: str = "pictures") -> None:
    """Each object holds its first key."""
    for key in names:
        await visitor.s3("PUT", bucket, key, body=key.encode())


async def keys(visitor: Visitor, bucket: str = "pictures") -> list[str]:
    return [row.key for row in (await listing.objects(visitor, bucket, "", deep=True)).rows]


async def sign_in_without(reader: Any, visitor: Visitor, action: str, key: str = "*", bucket: str = "pictures") -> None:
    """Become a user who may do everything in a bucket but this."""
    services, arn = reader.parts.services, f"arn:aws:s3:::{bucket}"
    statements = [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": [arn, f"{arn}/*"]},
        {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": f"{arn}/{key}"},
    ]
    await visitor.s3("PUT", bucket, query={"policy": ""}, body=json.dumps({"Statement": statements}).encode())
    await create_user(services.ports, CreateUser("ann"))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await reader.sign_in(made.access_key, made.secret_key)


async def test_after_an_error_begun_work_finishes_and_no_other_begins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "moves_together_max", 2)
    done: list[int] = []

    async def act(number: int) -> None:
        if number == 2:
            raise Unavailable("busy")
        done.append(number)

    with pytest.raises(Unavailable):
        await for_each(range(9), act)
    assert {0, 1} <= set(done) <= {0, 1, 3}


@pytest.mark.slow
async def test_an_error_on_the_way_ends_with_what_was_done(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "moves_at_once_max", 1)
    await visitor.s3("PUT", "letters")
    await put(visitor, "a/1", "a/2", bucket="letters")
    first = await root.post("copy-selected", bucket="letters", folder="a/", to_bucket="pictures", to="")
    assert "1 of 2 objects" in first.text
    for key in ("a/1", "a/2", ""):
        await visitor.s3("DELETE", "letters", key)
    assert (
        "Copied 1 object. Open the destination It stopped before the end. This bucket"
        in (await finish(root, first)).text
    )
