"""Why a connection failed, in plain words."""

from typing import Any

import pytest

from mys3d.web.console.connections import in_plain_words


class English:
    def t(self, text: str, **values: object) -> str:
        return text.format_map(values)


@pytest.mark.parametrize(
    ("trouble", "words"),
    [
        ("hook:80: Connection refused", "The connection was refused."),
        ("hook:80: [Errno -2] Name or service not known", "host name was not found"),
        ("hook:80: no answer within 10 s", "did not answer in time"),
        ("hook:443: [SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed", "certificate is not trusted"),
        ("hook:443: [SSL: WRONG_VERSION_NUMBER] wrong version number", "does not use TLS"),
        ("expected status 2xx, found 301: only up to 3 redirects", "Use its final address."),
        ("expected status 2xx, found 500", "did not accept the event (HTTP 500)"),
        ("the target answered 400 for the bucket b: its region is garage, not us-east-1", "in the region garage."),
        ("the target answered 404 for the bucket b: create it", "does not exist"),
        ("the target answered 405 for the bucket b", "address of its S3 API"),
        ("the target is this same bucket, or was restored from its backup", "source bucket itself"),
        ("the target answered 403 AccessDenied: Access Denied", "Check the permissions"),
        ("the target answered 403 QuotaExceeded: It is full.", "refused the request (HTTP 403). It is full."),
        ("the broker refused: Not authorized", "The broker refused: Not authorized"),
        ("hook:80: Network is unreachable", "hook:80: Network is unreachable"),
    ],
)
def test_a_known_error_is_explained_and_another_one_is_kept(trouble: str, words: str) -> None:
    visit: Any = English()
    assert words in in_plain_words(visit, trouble)
