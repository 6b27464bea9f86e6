"""Links and the upload in parts, as the script of the page uses them."""

import json
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from mys3d.console.frame import entry
from mys3d.console.frame.replies import Given, reply_of
from mys3d.s3.message import Request

MIB = limits.MIB


@pytest.fixture
async def bucket(root: Any) -> str:
    await visitor_of(root).s3("PUT", "pictures")
    return "pictures"


def visitor_of(root: Any) -> Any:
    cookie = next(each for each in root.client.cookie_jar if each.name.startswith("mys3d_") and "_s3_" not in each.name)
    return entry.visitor_of(root.parts, cookie.value, "192.0.2.7", "http")


async def links(root: Any, *pieces: dict[str, Any]) -> list[str]:
    answer = await root.post("upload-links", bucket="pictures", pieces=json.dumps(pieces))
    assert answer.status == 200, answer.text
    return json.loads(answer.html)["links"]  # type: ignore[no-any-return]


async def send(root: Any, url: str, body: bytes) -> Any:
    """What the browser does with a link."""
    origin, _, target = url.removeprefix("http://").partition("/")
    path, _, query = target.partition("?")
    headers = ((b"host", origin.encode()), (b"content-length", b"%d" % len(body)))
    request = Request("PUT", f"/{path}".encode(), query.encode(), headers, "http", "192.0.2.7", "A" * 16)
    return await reply_of(await root.parts.serve(request, Given(body)))


async def test_a_link_takes_a_file_under_any_name(root: Any, bucket: str) -> None:
    names = ["a b/ü+%2F?#&.txt", "x/y.png", "z.unknown"]
    found = await links(root, *({"key": name} for name in names))
    assert all(each.startswith("http://console.test:9000/pictures/") for each in found)
    for name, link in zip(names, found, strict=True):
        await send(root, link, name.encode())
        assert (await visitor_of(root).s3("GET", bucket, name)).body == name.encode()


async def test_what_is_no_list_of_pieces_is_refused(root: Any, bucket: str) -> None:
    many = json.dumps([{"key": "a"}] * (limits.upload_links_max + 1))
    for pieces in ("{", "[1]", '[{"key": "\\ud800"}]', many):
        answer = await root.post("upload-links", bucket=bucket, pieces=pieces)
        assert answer.status == 400, (pieces[:20], answer.text)


async def test_a_file_in_parts_is_an_object_when_all_of_it_has_arrived(root: Any, bucket: str) -> None:
    fields = {"bucket": bucket, "key": "film.mp4"}
    fields["upload"] = json.loads((await root.post("upload-begin", **fields)).html)["upload"]
    first, second = await links(root, *({"key": "film.mp4", "upload": fields["upload"], "number": n} for n in (1, 2)))
    await send(root, second, b"end")
    early = await root.post("upload-finish", size=str(5 * MIB + 3), **fields)
    assert (early.status, "3 of 5242883 bytes arrived" in early.text) == (400, True)
    await send(root, first, bytes(5 * MIB))
    assert json.loads((await root.post("upload-parts", **fields)).html) == {"parts": [[1, 5 * MIB], [2, 3]]}
    for _ in range(2):  # the answer to the first may be lost
        assert (await root.post("upload-finish", size=str(5 * MIB + 3), **fields)).status == 200
    found = await visitor_of(root).s3("HEAD", bucket, "film.mp4")
    assert (found.headers["content-length"], found.headers["content-type"]) == (str(5 * MIB + 3), "video/mp4")
    assert (await root.post("upload-finish", size="7", **fields)).status == 404


async def test_an_upload_that_is_given_up_leaves_nothing(root: Any, bucket: str) -> None:
    fields = {"bucket": bucket, "key": "a", "type": "text/x-mine"}
    fields["upload"] = json.loads((await root.post("upload-begin", **fields)).html)["upload"]
    assert (await root.post("upload-drop", **fields)).status == 200
    assert (await root.post("upload-parts", **fields)).status == 404


async def test_it_says_which_files_are_there_already(root: Any, bucket: str) -> None:
    for name in ("a/1", "a/3", "a/5", "b"):
        await visitor_of(root).s3("PUT", bucket, name, body=b"x")
    answer = await root.post("upload-existing", bucket=bucket, first="a/2", last="a/4")
    assert json.loads(answer.html) == {"keys": ["a/1", "a/3", "a/5"], "more": False}
    answer = await root.post("upload-existing", bucket=bucket, first="a/1", last="a/1")
    assert "a/1" in json.loads(answer.html)["keys"]


async def test_nobody_uploads_what_a_policy_does_not_allow(stranger: Any, root: Any, bucket: str) -> None:
    services = stranger.parts.services
    await create_user(services.ports, CreateUser("ann"))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await stranger.sign_in(made.access_key, made.secret_key)
    (link,) = await links(stranger, {"key": "a"})
    with pytest.raises(Exception, match="AccessDenied"):
        await send(stranger, link, b"x")
    answer = await stranger.post("upload-existing", bucket=bucket, first="a", last="b")
    assert json.loads(answer.html) == {"keys": [], "more": True}
    assert (await stranger.post("upload-begin", bucket=bucket, key="a")).status == 403
