import pytest

from mys3d.config.cluster_settings import RootAccess
from mys3d.errors import Reason
from mys3d.model.access import ROOTS
from mys3d.registry import invariants, levels, queries
from mys3d.registry.commands import ChangeSettings, CreateKey, CreateUser, PutCredential, ReplaceRootKey

KEYS = ("middle", "of-root", "of-ann")


@pytest.fixture
def store(machine):
    """Root signs with `middle`, so that later keys can sort before and after it."""
    machine.done(PutCredential("middle", b"first", "root", True, False))
    for user, name, key in (("a" * 64, ROOTS, "of-root"), ("b" * 64, "ann", "of-ann")):
        machine.done(CreateUser(user, name, "", "middle"))
        machine.done(CreateKey(key, b"sealed", user))
    return machine


def accepted(machine, *names):
    return [name for name in names if not queries.is_key_refused(machine.rows, queries.credential(machine.rows, name))]


def test_another_secret_keeps_the_service_accounts(store):
    store.done(ReplaceRootKey("middle", "middle", b"second", 0))
    assert queries.current_root_key(store.rows).sealed_secret == b"second"
    assert accepted(store, *KEYS) == list(KEYS)


def test_root_keeps_its_id_through_any_access_keys(store):
    for former, name in (("middle", "before"), ("before", "root"), ("root", "middle"), ("middle", "before")):
        store.done(ReplaceRootKey(former, name, name.encode(), 0))
        key = queries.current_root_key(store.rows)
        assert (key.access_key, key.sealed_secret, key.root_id) == (name, name.encode(), "middle")
        assert queries.root_credential(store.rows).access_key == "middle"
        assert accepted(store, former, name, "of-root", "of-ann") == [name, "of-ann"]
    assert invariants.violations(store.rows) == []


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        (ReplaceRootKey("middle", "of-ann", b"new", 0), Reason.ACCESS_KEY_EXISTS),
        (ReplaceRootKey("middle", "b" * 64, b"new", 0), Reason.ACCESS_KEY_EXISTS),
        (ReplaceRootKey("middle", "other", b"", 0), Reason.INVALID_COMMAND),
        (ReplaceRootKey("of-ann", "other", b"new", 0), Reason.RIGHTS_CHANGED),
        (ReplaceRootKey("middle", "other", b"new", 1), Reason.KEYS_ROTATED),
    ],
)
def test_a_refused_replacement_changes_nothing(store, command, reason):
    assert store.do(command).reason is reason
    assert accepted(store, *KEYS) == list(KEYS)


def test_of_two_replacements_at_once_only_one_applies(store):
    store.done(ReplaceRootKey("middle", "one", b"new", 0))
    assert store.do(ReplaceRootKey("middle", "two", b"new", 0)).reason is Reason.RIGHTS_CHANGED


def test_without_root_access_only_users_are_accepted(store):
    store.done(ChangeSettings(root_access=RootAccess.OFF))
    assert accepted(store, *KEYS) == ["of-ann"]


def test_both_need_the_fifth_level():
    commands = (ReplaceRootKey("a", "b", b"", 0), ChangeSettings(root_access=RootAccess.OFF))
    assert [levels.level_of(each) for each in commands] == [5, 5]
