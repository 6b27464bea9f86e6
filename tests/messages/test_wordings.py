"""The adapter knows the sentences that rows and older nodes have."""

import errno
import fcntl
from pathlib import Path
from unittest.mock import Mock

import pytest

from mys3d.blobs import identity
from mys3d.errors import message_of
from mys3d.messages.adapter import recognize
from mys3d.messages.records import Style
from tests.messages import wordings

FRENCH = Style(lambda entry: entry.fr)


def test_no_released_wording_is_lost() -> None:
    lost = sorted(wordings.pinned() - wordings.current())
    assert lost == [], "keep these entries, and add the old wording (`en`, joiner and `hint` as one line) to `legacy`"


@pytest.mark.parametrize(
    ("stored", "french"),
    [
        ("50 %, 1,200 blobs, 3.0 MB; 2 min left", "encore 2 min"),
        ("2 objects, 3.0 MB; 1.0 MB to copy to /backups, about 1 s", "à copier vers /backups, environ 1 s"),
        ("no node runs in /data", "ne fonctionne dans /data"),
        ("127.0.0.1:9001 did not answer within 120 s", "pas répondu en 120 s"),
        ("it cannot be translated: the policy: expected an object, found []", "la politique"),
        ("it cannot be translated: Statement[0].Condition.A.b: expected a number, found x", "un nombre"),
        ("Statement 1 of the bucket policy is left out: expected Action or NotAction, found both.", "pas les deux"),
        ("MinIO volume", "Volume MinIO"),
        ("S3 store", "Stockage S3"),
        ("Policies that exist here may allow reading this bucket to: user a, group b.", "utilisateur a, groupe b"),
        ("it cannot be used: /disk/directory.json is damaged: Input data was truncated", "est endommagé"),
    ],
)
def test_a_stored_sentence_is_translated(stored: str, french: str) -> None:
    message = recognize(stored)
    assert message.render() == stored
    assert french in message.render(FRENCH)


def test_a_file_system_without_locks_is_a_record(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fcntl, "flock", Mock(side_effect=OSError(errno.ENOLCK, "No locks available")))
    with pytest.raises(OSError, match=r"^\[Errno \d+\] its file system grants no locks") as raised:
        identity.claim(tmp_path, bytes(16))
    assert message_of(raised.value).id == recognize(str(raised.value)).id == "blobs.no-locks"
    assert str(message_of(raised.value)) == str(raised.value)
