"""Links for people who have no access key."""

import json
import re
from html import unescape
from typing import Any

from mys3d.admin.access.rights import change_rights
from mys3d.admin.access.users import create_key, create_user, rotate_secrets
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser, RotateSecrets
from mys3d.console.frame.replies import Given
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.named import Named
from mys3d.console.objects.sharing import picture_of
from mys3d.s3.message import Request
from tests.console.objects.test_batches import fields
from tests.operations.conftest import ACCESS_KEY

DAY = 86_400


async def link_from(reader: Any, **form: str) -> tuple[str, str]:
    page = await reader.post("share", path=Named("pictures", "a b.txt").path, **form)
    (link,) = re.findall(r'<pre id="link"[^>]*>(.*?)</pre>', page.html)
    return unescape(link), page.text


async def status_of(parts: Any, link: str) -> int:
    path, _, query = link.removeprefix("http://console.test:9000").partition("?")
    request = Request("GET", path.encode(), query.encode(), ((b"host", b"console.test:9000"),), "http", "", "0" * 16)
    return int((await parts.serve(request, Given(b""))).status)


async def test_a_lasting_key_signs_a_link_that_outlives_the_session(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", "a b.txt", body=b"hello")
    link, said = await link_from(root, seconds=str(7 * DAY))
    assert f"X-Amz-Credential={ACCESS_KEY}%2F" in link
    assert "Security-Token" not in link
    assert "signed it ends" not in said
    clock = visitor.ports.clock
    clock.date += (7 * DAY - 1) * 1000  # type: ignore[attr-defined]
    assert await status_of(root.parts, link) == 200
    clock.date += 2000  # type: ignore[attr-defined]
    assert await status_of(root.parts, link) == 403


async def test_a_link_of_a_key_that_ends_says_so(stranger: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", "a b.txt", body=b"hello")
    services = stranger.parts.services
    await create_user(services.ports, CreateUser("ann"))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann", expires_seconds=DAY))
    await stranger.sign_in(made.access_key, made.secret_key)
    link, said = await link_from(stranger, seconds=str(7 * DAY))
    assert f"X-Amz-Expires={DAY}&" in link
    assert "when the session or key that signed it ends" in said
    assert (await stranger.post("share-form", bucket="pictures", row="/5/a%20b.txt")).status == 403
    await change_rights(services.ports, ChangeRights("ann", attach=("read-only",)))
    offered = (await stranger.post("share-form", bucket="pictures", row="/5/a%20b.txt")).text
    assert "12 hours 1 day As long as possible A URL cannot outlast" in offered


async def test_a_link_can_make_browsers_save_the_object(root: Any, visitor: Visitor) -> None:
    assert "attachment" in (await link_from(root, seconds="900", saves="on"))[0]
    assert (await root.post("share", path="/pictures/a", seconds="1000000")).status == 400


def test_a_link_is_a_picture_unless_it_is_too_long() -> None:
    assert picture_of("http://a.test/b").startswith("data:image/svg+xml")
    assert picture_of("a" * 3000) == ""


async def test_a_secret_that_was_replaced_signs_links_only_while_it_is_accepted(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", "a b.txt", body=b"hello")
    services = root.parts.services
    await create_user(services.ports, CreateUser("ann"))
    await change_rights(services.ports, ChangeRights("ann", attach=("read-only",)))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.sign_in(made.access_key, made.secret_key)
    await rotate_secrets(services.ports, services.vault, RotateSecrets((made.access_key,), keep_seconds=DAY))
    link, _ = await link_from(root, seconds=str(7 * DAY))
    assert await status_of(root.parts, link) == 200
    services.ports.clock.date += (DAY + 1) * 1000
    assert await status_of(root.parts, link) == 403


async def test_only_a_public_object_shows_its_public_url(root: Any, visitor: Visitor) -> None:
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::pictures/open/*",
    }
    await visitor.s3("PUT", "pictures", query={"policy": ""}, body=json.dumps({"Statement": [statement]}).encode())
    for key in ("open/a b", "closed"):
        await visitor.s3("PUT", "pictures", key)
    url = "http://console.test:9000/pictures/open/a%20b"
    assert url in (await root.get("object?bucket=pictures&key=open/a b")).text
    assert await status_of(root.parts, url) == 200
    assert url in (await root.post("share-form", bucket="pictures", row="/0/open/a%20b")).text
    assert "Public" not in (await root.get("object?bucket=pictures&key=closed")).text
    both = await root.post("share-form", bucket="pictures", row=["/0/open/a%20b", "/0/closed"])
    assert "3 days 7 days" in both.text
    assert (await root.post("share", seconds="900", **fields(both.html))).text.count("X-Amz-Signature") == 2
