"""Real nodes with a real OpenID provider, Glewlwyd: `make openid`."""

import json
from collections.abc import Iterator
from pathlib import Path

import jwt
import pytest

from tests.harness.clients import AskedNode
from tests.harness.software import SECOND, released
from tests.harness.waiting import eventually
from tests.outside import nodes
from tests.outside.glewlwyd import CLIENT_SECRET, SCOPES, Browser, Glewlwyd, running
from tests.outside.nodes import ACCOUNT, KEYS, assume, create_role

pytestmark = pytest.mark.campaign
UNUSED = "https://app.invalid/back"  # a redirect address that nothing visits
KIND = "identity-provider-fails"


@pytest.fixture
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Glewlwyd]:
    with running(tmp_path_factory.mktemp("glewlwyd")) as server:
        server.add_user("ann", "staff")
        yield server


def register(node: AskedNode, provider: Glewlwyd) -> None:
    node.client(*KEYS, service="iam").create_open_id_connect_provider(Url=provider.issuer, ClientIDList=["mys3d"])


def test_the_console_decides_by_claims_that_only_user_info_has(provider: Glewlwyd, tmp_path: Path) -> None:
    settings = {
        "SSL_CERT_FILE": str(provider.ca_file),
        "MYS3D_OPENID_ISSUER": provider.issuer,
        "MYS3D_OPENID_CLIENT": "mys3d",
        "MYS3D_OPENID_SECRET": CLIENT_SECRET,
        "MYS3D_OPENID_SCOPES": SCOPES,
        "MYS3D_OPENID_ROLE": f"{ACCOUNT}:role/staff",
    }
    provider.add_user("bob", "staff", "suspended")
    provider.add_user("eve", "guests")
    with nodes.cluster(tmp_path, settings) as (node,):
        console = f"http://127.0.0.1:{node.port + 1}"
        provider.add_client("mys3d", f"{console}/oauth_callback")
        register(node, provider)
        wanted = {"StringEquals": {"groups": "staff", "aud": "mys3d"}, "StringNotEquals": {"groups": "suspended"}}
        create_role(node, "staff", provider.issuer, **wanted)

        def sign_in(user: str) -> tuple[int, str]:
            browser = Browser(provider.ca_file)
            status, page = browser.send("GET", provider.authorise(user, browser.send("GET", f"{console}/openid")[1]))
            return status, browser.send("GET", f"{console}/buckets")[1] if status == 200 else page

        status, page = sign_in("ann")
        assert (status, "staff/ann@example.com" in page) == (200, True)
        for user in ("bob", "eve"):
            status, page = sign_in(user)
            assert (status, "Not authorized" in page) == (403, True)
        nodes.restart([node], settings | {"MYS3D_OPENID_USERINFO": "false"})
        assert sign_in("ann")[0] == 403, "the ID token alone does not have the group"


def test_tokens_work_through_a_key_rotation_and_an_outage(provider: Glewlwyd, tmp_path: Path) -> None:
    for client in ("mys3d", "other"):
        provider.add_client(client, UNUSED)
    with nodes.cluster(tmp_path, {"SSL_CERT_FILE": str(provider.ca_file)}) as (node,):
        register(node, provider)
        first = provider.id_token("ann", "mys3d", UNUSED)
        subject = jwt.decode(first, options={"verify_signature": False})["sub"]
        role = create_role(node, "ci", provider.issuer, StringEquals={"sub": subject, "aud": "mys3d", "oaud": "mys3d"})
        assert assume(node, role, first) == "OK"
        assert assume(node, role, provider.id_token("ann", "other", UNUSED)) == "InvalidIdentityToken"

        provider.use_keys("second")
        second, answers = provider.id_token("ann", "mys3d", UNUSED), [""]
        eventually(lambda: answers.append(assume(node, role, second)) or answers[-1] == "OK", 20, "a new key", pause=1)
        assert "InvalidIdentityToken" not in answers
        assert assume(node, role, first) == "InvalidIdentityToken"

        provider.use_keys("third", "second")
        third = provider.id_token("ann", "mys3d", UNUSED)
        provider.stop()  # it sends no-store, so the keys have expired already

        def warning() -> object:
            assert (assume(node, role, second), assume(node, role, third)) == ("OK", "IDPCommunicationError")
            return nodes.warnings(node, KIND).get(f"n1:{provider.issuer}")

        assert eventually(warning, 60, "status warns", pause=1)["template"] == "identity-provider-keys-stale"
        assert assume(node, role, second) == "OK"
        provider.start()
        eventually(lambda: not nodes.warnings(node, KIND), 90, "the warning ends without a request", pause=2)
        assert assume(node, role, third) == "OK"


def test_a_role_of_release_0_2_keeps_its_meaning_until_it_is_changed(provider: Glewlwyd, tmp_path: Path) -> None:
    """Release 0.2 has no key oaud, so this role admits nobody there."""
    provider.add_client("mys3d", UNUSED)
    token, trust = provider.id_token("ann", "mys3d", UNUSED), {"SSL_CERT_FILE": str(provider.ca_file)}
    with nodes.cluster(tmp_path, trust, trust, software=released(SECOND, tmp_path / "0.2")) as (one, two):
        register(one, provider)
        roles = [create_role(one, "before", provider.issuer, StringEquals={"oaud": "mys3d"})]
        nodes.restart([one], trust)
        roles.append(create_role(one, "during", provider.issuer, StringEquals={"oaud": "mys3d"}))
        assert {assume(node, role, token) for node in (one, two) for role in roles} == {"AccessDenied"}
        nodes.restart([two], trust)
        eventually(lambda: not nodes.warnings(one, "upgrade-incomplete"), 60, "the upgrade is complete", pause=1)
        iam = two.client(*KEYS, service="iam")
        policy = iam.get_role(RoleName="before")["Role"]["AssumeRolePolicyDocument"]
        iam.update_assume_role_policy(RoleName="before", PolicyDocument=json.dumps(policy, indent=2))
        assert {assume(node, role, token) for node in (one, two) for role in roles} == {"AccessDenied"}
        assert "the trust policy of the role before" in one.software.run("doctor", data=one.data).stderr
        policy["Statement"]["Sid"] = "AmazonAudience"
        iam.update_assume_role_policy(RoleName="before", PolicyDocument=json.dumps(policy))
        assert [assume(two, role, token) for role in roles] == ["OK", "AccessDenied"]
        report = one.software.run("doctor", data=one.data).stderr
        assert ("the role before" in report, "the role during" in report) == (False, True)
