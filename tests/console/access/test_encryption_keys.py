"""The page of encryption keys."""

from typing import Any

import pytest

from mys3d.admin.calls import ListEncryptionKeys, Settings
from mys3d.config.cluster_settings import AutoEncryption
from tests.console.outside import sign_in_with, with_ports


async def test_a_key_is_created_and_rotated_after_a_question(root: Any, visitor: Any) -> None:
    assert "No encryption keys yet" in (await root.get("encryption")).text
    assert (await root.post("create-encryption-key", name="aws/s3")).status == 303
    for wrong in ("aws/s3", "a b", "alias/team"):
        assert (await root.post("create-encryption-key", name=wrong)).field == "name"
    assert (await root.post("rotate-encryption-key", name="aws/s3")).is_question
    assert (await visitor.ask(ListEncryptionKeys()))[0].versions == 1
    await root.post("rotate-encryption-key", name="aws/s3", confirmed="yes")
    page = await root.get("encryption")
    assert "aws/s3 Default for SSE-KMS 2" in page.text and "Automatic encryption Off" in page.text
    await visitor.ask(Settings(auto_encryption=AutoEncryption.ON))
    assert "Automatic encryption On" in (await root.get("encryption")).text


@pytest.mark.slow
async def test_with_a_key_server_the_page_says_where_keys_are_managed(root: Any) -> None:
    await root.post("create-encryption-key", name="old")
    with_ports(root, key_server=object())
    await root.sign_in()
    page = await root.get("encryption")
    assert "transit/keys/NAME/rotate" in page.text and "Built-in keys" in page.text and "Create key" not in page.text
    assert "in the key server" in (await root.post("create-encryption-key", name="team")).text


@pytest.mark.slow
async def test_someone_who_may_only_list_keys_changes_none(root: Any) -> None:
    await sign_in_with(root, "mys3d:ListEncryptionKeys")
    assert "Automatic encryption" not in (await root.get("encryption")).text
    assert "mys3d:AddEncryptionKey" in (await root.post("create-encryption-key", name="team")).text
