"""How often someone may try to sign in."""

import pytest

from mys3d import limits
from mys3d.auth.attempts import Attempts

HOME, AWAY = "192.0.2.1", "198.51.100.7"
AT_ONCE, SECONDS = limits.sign_ins_at_once, limits.sign_in_seconds


def fail(attempts: Attempts, name: str, address: str, count: int, now: float = 0.0) -> int:
    """Try so many times. Returns for how long the last one was refused."""
    return [attempts.begin(name, address, now) for _ in range(count)][-1]


def test_after_some_attempts_one_more_is_free_each_minute() -> None:
    attempts = Attempts()
    assert fail(attempts, "ann", HOME, AT_ONCE) == 0
    assert attempts.begin("ann", HOME, 0.0) == attempts.begin("ANN", HOME, 0.0) == SECONDS
    assert attempts.begin("ann", HOME, SECONDS - 0.5) == 1
    assert attempts.begin("ann", HOME, SECONDS) == 0
    assert attempts.begin("ann", HOME, SECONDS) == SECONDS


def test_a_stranger_does_not_lock_a_name_out_elsewhere() -> None:
    attempts = Attempts()
    assert fail(attempts, "ann", AWAY, 1000) > 0
    assert attempts.begin("ann", HOME, 0.0) == 0


def test_success_forgets_what_failed_before() -> None:
    attempts = Attempts()
    for _ in range(5):
        assert fail(attempts, "ann", HOME, AT_ONCE) == 0
        attempts.succeeded("ann", HOME)
    assert fail(attempts, "ann", HOME, AT_ONCE) == 0


def test_people_who_sign_in_rightly_do_not_use_up_their_address() -> None:
    attempts = Attempts()
    for each in range(1000):
        assert attempts.begin(f"user{each}", HOME, 0.0) == 0
        attempts.succeeded(f"user{each}", HOME)


def test_an_address_cannot_try_many_names() -> None:
    attempts = Attempts()
    waits = [attempts.begin(f"user{each}", HOME, 0.0) for each in range(1000)]
    assert waits.count(0) == 10 * AT_ONCE
    assert max(waits) == SECONDS / 10
    assert attempts.begin("ann", AWAY, 0.0) == 0


def test_a_name_cannot_be_guessed_from_many_addresses_except_where_it_is_known() -> None:
    attempts = Attempts()
    assert attempts.begin("ann", HOME, 0.0) == 0
    attempts.succeeded("ann", HOME)
    waits = [attempts.begin("ann", f"10.0.{each}.1", 0.0) for each in range(200)]
    assert waits.count(0) == 10 * AT_ONCE
    assert attempts.begin("ann", HOME, 0.0) == 0


def test_all_addresses_of_a_network_behind_one_ipv6_prefix_count_as_one() -> None:
    attempts = Attempts()
    waits = [attempts.begin("ann", f"2001:db8::{each:x}", 0.0) for each in range(1, 100)]
    assert waits.count(0) == AT_ONCE


@pytest.mark.parametrize("succeeds", [False, True])
def test_memory_is_bounded(succeeds: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "sign_ins_kept", 100)
    attempts = Attempts()
    for each in range(1000):
        attempts.begin(f"user{each}", f"10.0.{each // 250}.{each % 250}", 0.0)
        if succeeds:
            attempts.succeeded(f"user{each}", f"10.0.{each // 250}.{each % 250}")
    assert len(attempts._forgotten_at) <= 100
    assert len(attempts._known) <= 100
