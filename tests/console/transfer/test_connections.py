"""Why a connection failed, in plain words."""

from contextlib import nullcontext
from typing import Any

import pytest

import tests.console.outside
from mys3d.console.frame.drawing import say
from mys3d.console.transfer.connections import in_plain_words
from mys3d.duties import posting
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.ports import HttpAnswer
from tests.console.outside import HOOK, REMOTE, Outside
from tests.messages.nonsense import nonsense

outside = tests.console.outside.outside


class English:
    def t(self, text: str, **values: object) -> str:
        return text.format_map(values)

    def say(self, message: Message) -> str:
        return say("en", message)


@pytest.mark.parametrize(
    ("trouble", "words"),
    [
        ("hook:80: Connection refused", "The connection was refused."),
        ("hook:80: [Errno -2] Name or service not known", "host name was not found"),
        ("hook:80: no answer within 10 s", "did not answer in time"),
        ("hook:443: [SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed", "certificate is not trusted"),
        ("hook:443: [SSL: WRONG_VERSION_NUMBER] wrong version number", "does not use TLS"),
        (str(posting.Refused(301, 0)), "Use its final address."),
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
    assert words in in_plain_words(visit, recognize(trouble))


async def test_marked_fields_and_french_do_not_depend_on_english_words(root: Any, outside: Outside) -> None:
    store = await outside.sites.open("b")
    await root.post("settings", language="fr")
    for wording in (nullcontext, nonsense):
        with wording():
            for response, field, words in (
                (HttpAnswer(401), "secret", "a refusé l’accès"),
                (HttpAnswer(403), "secret", "a refusé l’accès"),
                (HttpAnswer(301, {"x-amz-bucket-region": "north"}), "region", "dans la région north"),
                (HttpAnswer(405), "address", "pas un point de terminaison S3"),
                (HttpAnswer(409), "address", "a répondu HTTP 409"),
            ):
                store.instead = lambda _, response=response: response
                page = await root.post("try-replication", **REMOTE)
                assert page.field == field and words in page.text
            for outside.status, field, words in ((401, "secret", "refusé le jeton"), (301, "address", "redirige")):
                page = await root.post("try-target", **HOOK)
                assert page.field == f"webhook-{field}" and words in page.text
