"""What the doctor says about policies of release 0.2."""

import pytest

from mys3d import limits
from mys3d.admin.access.deny_warnings import deny_warnings
from mys3d.messages.wire import to_plain
from mys3d.model.access import Credential, NamedPolicy, Rights
from mys3d.policy import minio
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.memory import MemoryRows
from mys3d.registry.rights import of_group
from tests.policy.from_minio import EVERYTHING, deny, text_with

WEAK = text_with(EVERYTHING, deny("s3:DeleteObject", "b/*"))


def rows_with(text: str, *, is_strict: bool) -> MemoryRows:
    rows = MemoryRows()
    group = Rights(FORMAT, 1, inline=(("own", text),), name="team", strict=("own",) * is_strict)
    rows.commit(
        [
            (keys.policy("keep"), encode(NamedPolicy(FORMAT, "keep", text, 0, is_strict=is_strict))),
            (keys.rights(of_group("team")), encode(group)),
            (keys.credential("KEY"), encode(Credential(FORMAT, "KEY", b"", "ann", False, 0, policy=text))),
        ]
    )
    return rows


def test_each_weaker_policy_is_named_with_its_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    named, inline, key = to_plain(deny_warnings(rows_with(WEAK, is_strict=False)))
    assert named.startswith("the policy keep denies less than the same text at MinIO: not s3:DeleteObjectVersion on")
    assert named.endswith("mys3d policy show -- keep | mys3d policy create --minio -- keep -")
    assert (inline.startswith("the policy own of team"), "extend its Deny" in inline) == (True, True)
    assert key.endswith("mc admin accesskey edit ALIAS KEY --policy FILE")
    monkeypatch.setattr(limits, "weak_denies_max", 1)
    assert to_plain(deny_warnings(rows_with(WEAK, is_strict=False)))[-1].startswith("more policies")


def test_nothing_is_named_after_the_remedies() -> None:
    assert deny_warnings(rows_with(minio.wrap(WEAK), is_strict=True)) == []
    extended = text_with(EVERYTHING, deny("s3:DeleteObject s3:DeleteObjectVersion", "b/*"))
    assert deny_warnings(rows_with(extended, is_strict=False)) == []
