import base64
import hmac

import msgspec
import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from mys3d.importer.source import Unreadable
from mys3d.importer.volume.kms import decrypted, unwrap_key

SECRET = bytes(32)
PATH = "config/iam/format.json"
# MinIO RELEASE.2025-01-20 wrote this file under that secret.
FILE = base64.b64decode(
    "AbIAAAB7ImtleWlkIjoiayIsImttc2tleSI6ImJiUE16NDNrN3JwcXBqVTdCdU5Hazl0RkRmTkpLa3gwakFSc1Myb0hxMmYwUDF0QjA4dzl1emR3"
    "bkZOTzNvS2tQVXFZZUY3dmpjTit3UHlNTGRSN1l0S2haK3p1bThjUXRRampQZz09IiwiYWxnb3JpdGhtIjoiQUVTLTI1Ni1HQ00iLCJub25jZSI6"
    "IjdES3VnNmoxQW5JPSJ9LQUeA+UdGqU+m7EYGaOLamNmKRHdVhXxzHaoOMg="
)


def test_a_file_opens_with_minios_secret_key() -> None:
    assert decrypted(FILE, PATH, SECRET) == b'{"version":1}'


def test_a_plain_file_is_returned_as_it_is() -> None:
    assert decrypted(b"{}", PATH, SECRET) == b"{}"


@pytest.mark.parametrize(("path", "secret"), [(PATH, b""), (PATH, b"\1" * 32), ("config/config.json", SECRET)])
def test_another_secret_or_path_opens_nothing(path: str, secret: bytes) -> None:
    with pytest.raises(Unreadable, match="MINIO_KMS_SECRET_KEY"):
        decrypted(FILE, path, secret)


def test_a_file_that_was_cut_is_unreadable() -> None:
    for length in range(len(b'.....{"keyid"'), len(FILE)):
        with pytest.raises(Unreadable):
            decrypted(FILE[:length], PATH, SECRET)


def test_older_releases_stored_the_wrapped_key_as_json() -> None:
    iv, nonce = b"i" * 16, b"n" * 12
    sealed = AESGCM(hmac.digest(SECRET, iv, "sha256")).encrypt(nonce, b"the key", b"{}")
    stored = msgspec.json.encode({"aead": "AES-256-GCM-HMAC-SHA-256", "iv": iv, "nonce": nonce, "bytes": sealed})
    assert unwrap_key(stored, b"{}", SECRET) == b"the key"
