"""OpenID Connect providers of an account."""

from collections.abc import Callable

from tests.iam.conftest import Caller, refused

URL = "https://login.example.com/realms/a"


async def test_a_provider_is_registered_changed_and_deleted(iam: Caller, as_user: Callable[..., Caller]) -> None:
    made = await iam.create_open_id_connect_provider(Url=URL, ClientIDList=["ci"], ThumbprintList=["a" * 40])
    arn = made["OpenIDConnectProviderArn"]
    assert arn == "arn:aws:iam::000000000000:oidc-provider/login.example.com/realms/a"
    assert await refused(iam.create_open_id_connect_provider(Url=URL)) == "EntityAlreadyExists"
    named = {"OpenIDConnectProviderArn": arn}
    await iam.add_client_id_to_open_id_connect_provider(**named, ClientID="web")
    await iam.remove_client_id_from_open_id_connect_provider(**named, ClientID="ci")
    await iam.update_open_id_connect_provider_thumbprint(**named, ThumbprintList=["b" * 40])
    await iam.tag_open_id_connect_provider(**named, Tags=[{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}])
    await iam.untag_open_id_connect_provider(**named, TagKeys=["a"])
    found = await iam.get_open_id_connect_provider(**named)
    assert (found["Url"], found["ClientIDList"], found["ThumbprintList"]) == (URL, ["web"], ["b" * 40])
    assert found["Tags"] == (await iam.list_open_id_connect_provider_tags(**named))["Tags"]
    assert (await iam.list_open_id_connect_providers())["OpenIDConnectProviderList"] == [{"Arn": arn}]
    assert await refused(as_user("ANN").get_open_id_connect_provider(**named)) == "NoSuchEntity"
    await iam.delete_open_id_connect_provider(**named)
    assert await refused(iam.get_open_id_connect_provider(**named)) == "NoSuchEntity"


async def test_a_provider_has_a_plain_address(iam: Caller) -> None:
    for url in ("login.example.com", "https://a b", "ftp://x", "https://u@x", "http://x/a?b=", "http://x/a#"):
        assert await refused(iam.create_open_id_connect_provider(Url=url)) == "ValidationError"


async def test_claims_of_a_provider_never_pass_for_what_the_store_says(iam: Caller) -> None:
    for url in ("https://aws", "http://S3"):
        assert await refused(iam.create_open_id_connect_provider(Url=url)) == "ValidationError"
