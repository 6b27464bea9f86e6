"""No history of a managed file loses an object, weakens a lock or revives a key; and the judge sees bugs that would."""

import os
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from mys3d.admin.declared import apply, file, risks, steps
from mys3d.registry import declared
from tests.admin.declared.model import play

STEPS = 40
_APPLY = declared.ApplyDeclared.apply


async def test_random_histories_keep_every_promise(make_grid: Any, make_keychain: Any, tmp_path: Path) -> None:
    counts = Counter[str]()
    for seed in range(8):
        counts.update(await play(seed, STEPS, make_grid, make_keychain, tmp_path))
    assert min(counts.values()) > 0, counts


@pytest.mark.campaign
@pytest.mark.parametrize("batch", range(int(os.environ.get("MYS3D_CAMPAIGN_HISTORIES") or 1000) // 20))
async def test_many_histories(make_grid: Any, make_keychain: Any, tmp_path: Path, batch: int) -> None:
    first = int(os.environ.get("MYS3D_CAMPAIGN_SEED") or int.from_bytes(os.urandom(3))) * 10**6 + 20 * batch
    counts = Counter[str]()
    for seed in range(first, first + 20):
        print(f"history {seed}")
        counts.update(await play(seed, 2 * STEPS, make_grid, make_keychain, tmp_path))
    print(dict(counts))
    assert counts["applied"]


def _unfenced(self: declared.ApplyDeclared, tx: Any, at: Any) -> Any:
    state = declared.managed(tx)
    late = declared.ApplyDeclared(state.revision, state.finished, self.changes, self.expected, self.before, self.after)
    return _APPLY(self if self.finishes else late, tx, at)


def _never_spent(self: Any, _reader: Any, _step: Any, words: str) -> bool:
    return any(text == words for _, text in self._state.acknowledged)


def _always_created(_self: Any, _reader: Any, step: steps.Step, _thing: Any, **_: object) -> bool:
    step.added.append("it")
    return True


BUGS = {
    "no fence": (declared.ApplyDeclared, "apply", _unfenced, "an older file|applied twice"),
    "weaker locks": (risks, "_retains_less", lambda *_: False, "a lock was weakened"),
    "any lifecycle rule": (risks, "_matches_all_of", lambda *_: True, "an object is lost"),
    "acknowledged for ever": (steps.Planner, "_accepts", _never_spent, "works again|is lost|unasked"),
    "deleted keys return": (steps.Planner, "_may_create", _always_created, "works again"),
    "no end": (file, "_check_whole", lambda *_: [], "cut short"),
    "nothing is disabled": (steps, "_disabling", lambda *_: (), "still works"),
    "the switch is forgotten": (apply, "declared", None, "an older file"),
}


class _Unmanaged:
    """The registry's state as a node without the switch would see it if it did not look."""

    managed = staticmethod(lambda _: declared.Managed(1))


@pytest.mark.slow
@pytest.mark.parametrize("bug", BUGS)
async def test_a_planted_bug_is_found(
    make_grid: Any, make_keychain: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, bug: str
) -> None:
    place, name, planted, complaint = BUGS[bug]
    if bug == "the switch is forgotten":
        planted = _Unmanaged
        monkeypatch.setattr(apply, "_Fenced", lambda registry, _: registry)
    monkeypatch.setattr(place, name, planted)
    with pytest.raises((AssertionError, ExceptionGroup)) as caught:
        for seed in range(60):
            await play(seed, STEPS, make_grid, make_keychain, tmp_path)
    if isinstance(caught.value, ExceptionGroup):
        assert caught.group_contains(AssertionError, match=complaint)
    else:
        caught.match(complaint)
