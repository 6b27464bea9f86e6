"""What a running store is, and why it cannot be imported."""

import pytest

import tests.importer.stores
import tests.sites
from mys3d.errors import Unavailable
from mys3d.importer.live.opening import origin_of
from mys3d.importer.source import Unusable
from mys3d.ports import HttpAnswer
from tests.importer.stores import source_of, when
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store


def test_an_address_has_one_spelling():
    assert origin_of("HTTPS://Old.Example:443/") == "https://old.example"
    assert origin_of("http://[::1]:9000") == "http://[::1]:9000"


@pytest.mark.parametrize(
    "url", ["old:9000", "ftp://old", "http://old/photos", "http://a:secret@old", "http://a:secret/@b"]
)
def test_any_other_address_is_refused_without_repeating_it(url):
    with pytest.raises(Unusable, match="must be http") as refused:
        origin_of(url)
    assert "secret" not in str(refused.value)


async def test_each_mistake_gets_its_sentence(store, autojump_clock):
    with pytest.raises(Unusable, match="does not know this access key"):
        await source_of(store, key="UNKNOWN")
    for answer, words in (
        (refusal(403, "SignatureDoesNotMatch"), "secret key"),
        (refusal(403, "RequestTimeTooSkewed"), "clocks"),
        (refusal(400, "InvalidArgument", "S3 API Requests must be made to API port."), "web console"),
        (HttpAnswer(200, {}, b"<html></html>"), "web console"),
        (HttpAnswer(308, {"location": "https://store/"}), "Use https://"),
        (HttpAnswer(200, {}, b"<ListBucketResult/>"), "address of one bucket"),
    ):
        store.instead = when("", answer)
        with pytest.raises(Unusable, match=words):
            await source_of(store)


async def test_the_identity_is_the_deployment_id_and_no_passing_failure_changes_it(store, autojump_clock):
    def info(deployment, version):
        text = f'{{"deploymentID": "{deployment}", "servers": [{{"version": "{version}"}}]}}'
        return when("/info", HttpAnswer(200, {}, text.encode()))

    source = await source_of(store, "other")
    assert (source.identity, source.description) == ("http://store", "S3 store")
    store.instead = info("1-2", "2025-01-20T14:49:07Z")
    source = await source_of(store, "nginx")
    assert (source.identity, source.description) == ("1-2", "MinIO 2025-01-20")
    store.instead = when("/info", refusal(503, "SlowDown"))
    with pytest.raises(Unavailable):
        await source_of(store, "MinIO")
    own_node = when("store/?", HttpAnswer(200, {"x-amz-id-2": store.ports.node}, b"<ListAllMyBucketsResult/>"))
    for store.instead in (info((b"c" * 16).hex(), "mys3d 0.9"), own_node):
        with pytest.raises(Unusable, match="this cluster"):
            await source_of(store)
