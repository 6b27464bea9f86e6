"""What browsers get on the host names of websites."""

from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from mys3d.errors import Damaged
from mys3d.operations.dispatch import dispatch
from mys3d.operations.sites import serve
from mys3d.s3.message import Request
from tests.operations.conftest import Answer, Body, read_answer
from tests.operations.test_encryption import AES, customer

HOST = "photos.web.example:9000"
PUBLIC = {"x-amz-acl": "public-read"}
SITE = """<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument>{}</WebsiteConfiguration>"""
ERROR = "<ErrorDocument><Key>error.html</Key></ErrorDocument>"


@pytest.fixture
async def site(bucket: Any) -> Any:
    """A client of a bucket with a website, whose objects everyone may read and list."""
    client = replace(bucket, services=replace(bucket.services, websites=("web.example",)))
    await client("PUT", "/photos?acl", headers=PUBLIC)
    await client("PUT", "/photos?website", SITE.format(ERROR).encode())
    for key in ("index.html", "a/index.html", "error.html"):
        await client("PUT", f"/photos/{key}", f"<p>{key}".encode(), PUBLIC)
    return client


async def visit(client: Any, url: str = "/", method: str = "GET", host: str = HOST, **headers: str) -> Answer:
    pairs = {"host": host} | {name.replace("_", "-"): value for name, value in headers.items()}
    raw = tuple((name.encode(), value.encode()) for name, value in pairs.items())
    path, _, query = url.partition("?")
    request = Request(method, path.encode(), query.encode(), raw, "http", "127.0.0.1", "0" * 16)
    return await read_answer(await serve(client.services, partial(dispatch, client.services), request, Body()))


@pytest.mark.parametrize(
    ("url", "body"), [("/", b"<p>index.html"), ("/?a=1&acl", b"<p>index.html"), ("/a/", b"<p>a/index.html")]
)
async def test_a_folder_is_shown_by_its_index_document(site: Any, url: str, body: bytes) -> None:
    found = await visit(site, url)
    assert (found.status, found.body, found.headers["content-type"]) == (200, body, "text/html")


async def test_the_name_of_a_folder_gets_a_slash(site: Any) -> None:
    found = await visit(site, "/a")
    assert (found.status, found.headers["location"]) == (302, "/a/")


async def test_conditions_ranges_and_head_work(site: Any) -> None:
    etag = (await visit(site)).headers["etag"]
    assert (await visit(site, if_none_match=etag)).status == 304
    part = await visit(site, range="bytes=0-2")
    assert (part.status, part.body, part.headers["content-range"]) == (206, b"<p>", "bytes 0-2/13")
    head = await visit(site, method="HEAD")
    assert (head.status, head.body, head.length) == (200, b"", 13)


async def test_what_is_missing_shows_the_page_for_errors(site: Any) -> None:
    found = await visit(site, "/none", range="bytes=0-0", if_none_match="*")
    assert (found.status, found.body) == (404, b"<p>error.html")
    assert found.headers["x-amz-error-code"] == "NoSuchKey"
    assert found.headers["etag"] == (await site("HEAD", "/photos/error.html")).headers["etag"]
    await site("DELETE", "/photos/error.html")
    plain = await visit(site, "/%3Cb%3E")
    assert (plain.status, plain.headers["content-type"]) == (404, "text/html; charset=utf-8")
    assert b"<li>Key: &lt;b&gt;</li>" in plain.body


async def test_a_visitor_sees_what_everyone_may_read(site: Any) -> None:
    await site("PUT", "/photos/secret.html", b"secret")
    signed = site.signed("GET", "/photos/secret.html")
    headers = {name.decode().replace("-", "_"): value.decode() for name, value in signed.headers if name != b"host"}
    found = await visit(site, "/secret.html", **headers)
    assert (found.status, found.body) == (403, b"<p>error.html")
    await site("PUT", "/photos?acl", headers={"x-amz-acl": "private"})
    assert (await visit(site, "/none")).status == 403, "who may not list a bucket does not learn what it lacks"


async def test_an_object_may_lead_to_another_place_on_websites_alone(site: Any) -> None:
    for place in ("/index.html", "https://else.example/"):
        await site("PUT", "/photos/old", b"", {"x-amz-website-redirect-location": place, **PUBLIC})
        found = await visit(site, "/old")
        assert (found.status, found.headers["location"], found.body) == (301, place, b"")
        assert (await site("GET", "/photos/old")).status == 200


async def test_rules_redirect_before_and_after_the_object_is_looked_for(site: Any) -> None:
    rules = """<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>docs/</KeyPrefixEquals></Condition><Redirect>
    <ReplaceKeyPrefixWith>a/</ReplaceKeyPrefixWith></Redirect></RoutingRule><RoutingRule><Condition>
    <HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition><Redirect><HostName>b</HostName>
    <HttpRedirectCode>307</HttpRedirectCode></Redirect></RoutingRule></RoutingRules>"""
    await site("PUT", "/photos?website", SITE.format(rules).encode())
    first, second = await visit(site, "/docs/x?q=1"), await visit(site, "/none")
    assert (first.status, first.headers["location"]) == (301, f"http://{HOST}/a/x?q=1")
    assert (second.status, second.headers["location"]) == (307, "http://b/none")
    assert (await visit(site)).status == 200


@pytest.mark.parametrize("host", ["none.web.example", "plain.web.example"])
async def test_a_bucket_without_a_website_says_so_in_html(site: Any, host: str) -> None:
    await site("PUT", "/plain")
    found = await visit(site, host=host)
    assert (found.status, b"<h1>404 Not Found</h1>" in found.body) == (404, True)


async def test_a_site_is_read_and_not_written(site: Any) -> None:
    found = await visit(site, "/new", "PUT")
    assert (found.status, found.headers["allow"]) == (405, "GET, HEAD, OPTIONS")


async def test_pages_of_other_sites_need_rules(site: Any) -> None:
    rule = "<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule>"
    asked = {"origin": "https://page.example", "access_control_request_method": "GET"}
    assert (await visit(site, method="OPTIONS", **asked)).status == 403
    await site("PUT", "/photos?cors", f"<CORSConfiguration>{rule}</CORSConfiguration>".encode())
    assert (await visit(site, method="OPTIONS", **asked)).status == 200
    assert (await visit(site, origin="https://page.example")).headers["access-control-allow-origin"] == "*"


async def test_other_host_names_are_those_of_s3(site: Any) -> None:
    assert (await visit(site, "/photos/index.html", host="localhost:9000")).body == b"<p>index.html"
    assert (await visit(site, "/none", host="localhost:9000")).code == "NoSuchBucket"
    assert (await visit(replace(site, services=replace(site.services, websites=())), "/none")).code == "NoSuchBucket"


async def test_trouble_of_the_store_is_told_in_html(site: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    async def broken(*_: object) -> bytes:
        raise Damaged(b"d")

    monkeypatch.setattr("mys3d.objects.read.OpenObject.read_small", broken)
    found = await visit(site)
    assert (found.status, b"<li>Code: ServiceUnavailable</li>" in found.body) == (503, True)


async def test_encrypted_pages_are_served_unless_a_customer_has_the_key(site: Any) -> None:
    await site("PUT", "/photos/index.html", b"<p>opened", PUBLIC | AES)
    assert (await visit(site)).body == b"<p>opened"
    await site("PUT", "/photos/index.html", b"<p>closed", PUBLIC | customer("k"))
    assert (await visit(site)).status == 400


async def test_the_redirect_of_the_error_document_is_followed(site: Any) -> None:
    await site("PUT", "/photos/error.html", b"", {"x-amz-website-redirect-location": "/index.html", **PUBLIC})
    answer = await visit(site, "/none")
    assert (answer.status, answer.headers["location"]) == (301, "/index.html")


@pytest.mark.parametrize(
    ("element", "replacement", "url", "place"),
    [
        ("ReplaceKeyPrefixWith", "#!/", "/orders/7", "/#!/orders/7"),
        ("ReplaceKeyPrefixWith", "#/", "/a%23b%3Fc%25?tab=2", "/#/a%23b%3Fc%25?tab=2"),
        ("ReplaceKeyPrefixWith", "?page=", "/x%26y?tab=2", "/?page=x%26y&tab=2"),
        ("ReplaceKeyWith", "index.html?a=1#top", "/x?tab=2", "/index.html?a=1#top?tab=2"),
        ("ReplaceKeyWith", "a%23b 100%/é\nx: y", "/x", "/a%23b%20100%25/%C3%A9%0Ax:%20y"),
    ],
)
async def test_the_replacement_of_a_rule_is_part_of_a_url_and_the_key_stays_text(
    site: Any, element: str, replacement: str, url: str, place: str
) -> None:
    condition = "<Condition><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition>"
    rule = f"<RoutingRule>{condition}<Redirect><{element}>{replacement}</{element}></Redirect></RoutingRule>"
    await site("PUT", "/photos?website", SITE.format(f"<RoutingRules>{rule}</RoutingRules>").encode())
    found = await visit(site, url)
    assert (found.status, found.headers["location"]) == (301, f"http://{HOST}{place}")


async def test_a_rule_for_403_catches_the_missing_pages_of_a_bucket_that_visitors_may_not_list(site: Any) -> None:
    condition = "<Condition><HttpErrorCodeReturnedEquals>403</HttpErrorCodeReturnedEquals></Condition>"
    redirect = "<Redirect><ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith></Redirect>"
    rule = f"<RoutingRule>{condition}{redirect}</RoutingRule>"
    await site("PUT", "/photos?website", SITE.format(f"<RoutingRules>{rule}</RoutingRules>").encode())
    await site("PUT", "/photos?acl", headers={"x-amz-acl": "private"})
    assert (await visit(site, "/orders/7?tab=2")).headers["location"] == f"http://{HOST}/#!/orders/7?tab=2"
    assert (await visit(site)).status == 200
