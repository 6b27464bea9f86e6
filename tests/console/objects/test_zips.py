"""Folders as zip files."""

import io
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any
from zipfile import ZipFile

import pytest

from mys3d import limits
from mys3d.console.frame.replies import reply_of
from mys3d.console.objects.listing import Row
from mys3d.console.objects.zips import named
from mys3d.errors import Unavailable
from mys3d.s3.message import Request, Response
from tests.console.conftest import ORIGIN
from tests.console.objects.test_batches import fields
from tests.console.objects.test_transfers import visitor_of
from tests.operations.test_encryption import AES, LONG, customer


@pytest.fixture
async def bucket(root: Any) -> str:
    visitor = visitor_of(root)
    await visitor.s3("PUT", "pictures")
    for key in ("trip/a.txt", "trip/sub/ü ☃.txt", "trip/empty/", "other"):
        await visitor.s3("PUT", "pictures", key, body=b"" if key.endswith("/") else key.encode() * 1000)
    return "pictures"


async def zip_of(root: Any, page: str) -> tuple[Any, ZipFile]:
    async with root.client.request(f"/{page}", headers={"host": "console.test:9001"}) as connection:
        await connection.send_complete()
        response = await connection.as_response()
    assert response.status_code == 200
    return response.headers, ZipFile(io.BytesIO(await response.get_data()))


async def test_a_folder_comes_as_a_zip(root: Any, bucket: str) -> None:
    headers, found = await zip_of(root, f"zip?bucket={bucket}&prefix=trip/")
    assert headers["content-disposition"] == "attachment; filename*=UTF-8''trip.zip"
    assert headers["content-type"] == "application/zip"
    assert found.namelist() == ["trip/a.txt", "trip/empty/", "trip/sub/ü ☃.txt"]
    assert found.testzip() is None
    assert found.read("trip/sub/ü ☃.txt") == "trip/sub/ü ☃.txt".encode() * 1000
    _, whole = await zip_of(root, f"zip?bucket={bucket}")
    assert "pictures/other" in whole.namelist()


@pytest.mark.slow
async def test_a_selection_comes_as_a_zip(root: Any, bucket: str) -> None:
    token = fields((await root.get("objects?bucket=pictures")).html)["console-token"][0]
    headers = {"host": ORIGIN[7:], "origin": ORIGIN, "console-token": token}
    for form, names in (
        ({"row": "/1/trip/a.txt", "folder": "trip/sub/"}, ["trip/a.txt", "trip/sub/ü ☃.txt"]),
        ({"folder": "trip/sub/"}, ["sub/ü ☃.txt"]),
    ):
        response = await root.client.post(
            "/zip-selected", form={"bucket": bucket, "prefix": "trip/", **form}, headers=headers
        )
        assert ZipFile(io.BytesIO(await response.get_data())).namelist() == names


async def test_nothing_and_too_much_are_refused(root: Any, bucket: str, monkeypatch: pytest.MonkeyPatch) -> None:
    assert (await root.get(f"zip?bucket={bucket}&prefix=nowhere/")).status == 404
    monkeypatch.setattr(limits, "zip_objects_max", 2)
    answer = await root.get(f"zip?bucket={bucket}")
    assert (answer.status, "at most 2 objects" in answer.text) == (400, True)
    monkeypatch.setattr(limits, "zips_max", 0)
    assert (await root.get(f"zip?bucket={bucket}")).status == 503


def breaking(root: Any, key: str, is_lasting: bool) -> Any:
    """The S3 port, with an object that breaks off after its first bytes."""
    serve = root.parts.serve

    async def served(request: Request, body: Any) -> Response:
        response: Response = await serve(request, body)
        is_first = not any(name == b"range" for name, _ in request.headers)
        if request.method != "GET" or key.encode() not in request.raw_path or not (is_first or is_lasting):
            return response
        content = (await reply_of(response)).body

        async def broken() -> AsyncIterator[bytes]:
            yield content[:7]
            raise Unavailable("no node has the rest")

        return Response(response.status, response.headers, broken(), len(content), response.operation)

    return served


@pytest.mark.parametrize("is_lasting", [False, True])
async def test_an_object_that_breaks_off_is_whole_or_named(
    root: Any, bucket: str, is_lasting: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "zip_retry_seconds", 0)
    object.__setattr__(root.parts, "serve", breaking(root, "a.txt", is_lasting))  # it is frozen for pages
    _, found = await zip_of(root, f"zip?bucket={bucket}&prefix=trip/")
    assert found.testzip() is None
    if is_lasting:
        assert found.namelist() == ["trip/empty/", "trip/sub/ü ☃.txt", "Missing files.txt"]
        assert found.read("Missing files.txt").startswith(b"trip/a.txt: ")
    else:
        assert found.read("trip/a.txt") == b"trip/a.txt" * 1000


async def test_what_may_not_be_read_is_named(root: Any, bucket: str) -> None:
    visitor = visitor_of(root)
    policy = (
        '{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject",'
        ' "Resource": "arn:aws:s3:::pictures/trip/sub/*"}]}'
    )
    await visitor.s3("PUT", bucket, query={"policy": ""}, body=policy.encode())
    _, found = await zip_of(root, f"zip?bucket={bucket}&prefix=trip/")
    assert "trip/sub/ü ☃.txt: AccessDenied" in found.read("Missing files.txt").decode()


async def test_no_name_leads_out_of_the_folder_and_each_is_unique() -> None:
    keys = ["p/a", "p/a/b", "p/../../etc/passwd", "p//x", "p/\\\\host\\c", "p/", "p/n\0ul", "p/_/x", "p/.hidden"]
    found = await named([Row(key) for key in keys], "p/", "p")
    assert [name for name, _ in found] == [
        "p/a~", "p/a/b", "p/__/__/etc/passwd", "p/_/x", "p/__host_c", "p/", "p/n_ul", "p/_/x~", "p/.hidden",
    ]  # fmt: skip


async def test_encrypted_objects_are_opened_and_those_of_customers_named(root: Any, bucket: str) -> None:
    visitor = replace(visitor_of(root), scheme="https")
    await visitor.s3("PUT", bucket, "e/ours", headers=AES, body=LONG)
    await visitor.s3("PUT", bucket, "e/theirs", headers=customer("k"), body=b"data")
    _, found = await zip_of(root, f"zip?bucket={bucket}&prefix=e/")
    assert found.read("e/ours") == LONG
    assert b"e/theirs" in found.read("Missing files.txt")


async def test_a_folder_with_too_many_bytes_of_names_is_refused(
    root: Any, bucket: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "zip_name_bytes_max", 10)
    answer = await root.get(f"zip?bucket={bucket}&prefix=trip/")
    assert (answer.status, "too long for one zip file" in answer.text) == (400, True)


async def test_names_that_become_equal_are_numbered() -> None:
    rows = [Row(f"a{chr(one)}{chr(two)}") for one in range(32) for two in range(32)]
    names = [name for name, _ in await named(rows, "", "f")]
    assert (names[:3], names[-1], len(set(names))) == (["f/a__", "f/a__~", "f/a__~2"], "f/a__~1023", 1024)
