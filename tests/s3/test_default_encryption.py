"""A default encryption names a key only for aws:kms."""

import pytest

from mys3d.errors import S3Error
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.s3.default_encryption import ApplyByDefault, EncryptionRule, ServerSideEncryptionConfiguration, rule_of


def test_only_kms_has_a_key() -> None:
    kms, aes = (EncryptionRule(ApplyByDefault(name, "k")) for name in ("aws:kms", "AES256"))
    assert rule_of(ServerSideEncryptionConfiguration((kms,))) == DefaultEncryption(Method.NAMED, "k")
    with pytest.raises(S3Error):
        rule_of(ServerSideEncryptionConfiguration((aes,)))
