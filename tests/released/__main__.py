"""`make released-data`: data directories of released software, with all that it answered.        Floor: tests.

Law: nothing of an archive is written by the software that is here. It holds the directory twice: as it is after
SIGKILL, when the journal has to be replayed, and after a stop in good order. From 0.2 on it also holds a backup,
from 0.12 on the directories of `setups`, which only root can write, and from 0.13 on those of `tiered`.
Without arguments only missing archives are made; `python -m tests.released 0.2` makes that one again.
"""

import json
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any, Final

from tests.harness.clients import AskedNode
from tests.harness.software import FIRST, FOURTH, RELEASES, THIRD, Release, Software, released
from tests.released import setups, shapes, tiered
from tests.released.answers import answers, lost
from tests.released.contents import Keys, broken_off, fill, generated_key
from tests.released.data import BACKUP, EXPECTED, KILLED, STOPPED, archive_of, shapes_file_of
from tests.released.features import fill_features
from tests.released.promises import delivered, promises_of

_NOBODY: Final = (1 << 22) + 1  # a process id above the highest that Linux gives
_VOLUME: Final = "blobs/00000001.volume"
_VOLUME_BYTES: Final = 8 << 20  # what is set aside for one on a small disk


def main(names: list[str]) -> None:
    known = {release.name: release for release in RELEASES}
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"expected releases among {', '.join(known)}, found {', '.join(unknown)}")
    for release in [known[name] for name in names] or [each for each in RELEASES if not archive_of(each).exists()]:
        with tempfile.TemporaryDirectory(prefix="mys3d-released-") as name:
            make(release, Path(name))
        print(f"{archive_of(release).name}: {archive_of(release).stat().st_size} bytes")


def make(release: Release, place: Path) -> None:
    software, has_features = released(release, place / "software"), release != FIRST
    node = AskedNode("n1", place / STOPPED)
    try:
        node.start(software=software)
        node.wait_until_ready()
        assert ("run" in json.loads((node.data / "node.json").read_text())) == has_features, "0.2 names its runs"
        keys = fill(node, generated_key(node))
        keys = fill_features(node, keys) if has_features else keys
        document = {"keys": keys, "answers": answers(node, keys, has_features)}
        if has_features:
            node.say("backup", str(place / BACKUP))
        with broken_off(node.client(**keys["root"])):
            node.kill()
        _copy(place, KILLED)
        node.start(software=software, MYS3D_LOG_KEEP_ENTRIES="10")  # of this one, rows and journal do not tell the same
        node.wait_until_ready()
        changes = list(lost(document["answers"], answers(node, keys, has_features)))
        assert not changes, f"the release answers otherwise after SIGKILL: {changes}"
        node.stop()
    finally:
        node.kill()
    if has_features:
        document["events"] = _try_promises(software, _copy(place, "tried"), keys)
    _forget_process(place / KILLED / "node.json")
    _shrink(place / KILLED / _VOLUME, (place / STOPPED / _VOLUME).stat().st_size)
    names = [KILLED, STOPPED, EXPECTED, *([BACKUP] if has_features else [])]
    if release.level >= THIRD.level:
        setups.write_coded(software, place)
        setups.write_witnessed(software, place)
        names += [setups.CODED, setups.CODED_BACKUP, setups.WITNESSED]
    if release.level >= FOURTH.level:
        document[tiered.TIERED] = tiered.write(software, place)
        names += [tiered.TIERED, tiered.TIERED_BACKUP]
    (place / EXPECTED).write_text(json.dumps(document, indent=1, sort_keys=True, ensure_ascii=False) + "\n")
    if release == RELEASES[-1]:
        text = subprocess.check_output([sys.executable, shapes.__file__], env=software.environment())
        shapes_file_of(release).write_bytes(text)
    _pack(place, archive_of(release), names)


def _copy(place: Path, name: str) -> Path:
    subprocess.run(["cp", "--archive", "--sparse=always", STOPPED, name], cwd=place, check=True)
    return place / name


def _try_promises(software: Software, data: Path, keys: Keys) -> list[Any]:
    """See that the release keeps the promises itself; return the events that it sends."""
    node = AskedNode("n1", data)
    try:
        node.start(software=software)
        node.wait_until_ready()
        for promise in promises_of(software.release):
            promise(node, keys)
        return delivered(node)
    finally:
        node.kill()


def _forget_process(path: Path) -> None:
    """Its id is somebody else's where the archive is unpacked, perhaps that of another node."""
    path.write_text(json.dumps(json.loads(path.read_text()) | {"pid": _NOBODY}) + "\n")


def _shrink(volume: Path, data_bytes: int) -> None:
    """A start after SIGKILL reads all that was set aside, and that is 1 GiB on the disk of whoever runs this."""
    assert data_bytes <= _VOLUME_BYTES, f"there are {data_bytes} bytes in {volume}"
    os.truncate(volume, _VOLUME_BYTES)


def _pack(place: Path, path: Path, names: list[str]) -> None:
    with tarfile.open(path, "w:gz") as archive:
        for name in names:
            archive.add(place / name, name, filter=_without_owner)


def _without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


if __name__ == "__main__":
    main(sys.argv[1:])
