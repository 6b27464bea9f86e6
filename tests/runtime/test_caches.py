"""The caches grow with the memory that a node may use."""

import resource
from collections.abc import Iterator

import pytest

from mys3d import limits
from mys3d.limits import GIB, MIB
from mys3d.runtime import caches


@pytest.fixture(autouse=True)
def measured_again() -> Iterator[None]:
    caches._own_growth_bytes.cache_clear()
    yield
    caches._own_growth_bytes.cache_clear()


@pytest.mark.parametrize(
    ("memory", "declared", "growth"),
    [
        (512 * MIB, resource.RLIM_INFINITY, 0),
        (2 * GIB, resource.RLIM_INFINITY, 0),
        (5 * GIB, resource.RLIM_INFINITY, 192 * MIB),
        (5 * GIB, 64 * GIB, 192 * MIB),
        (64 * GIB, 2 * GIB, 0),
        (1024 * GIB, resource.RLIM_INFINITY, limits.cache_growth_bytes_max),
    ],
)
def test_the_caches_share_a_part_of_the_memory_above_that_of_a_small_machine(
    monkeypatch: pytest.MonkeyPatch, memory: int, declared: int, growth: int
) -> None:
    monkeypatch.setattr(caches, "memory_bytes", lambda: memory)
    monkeypatch.setattr(resource, "getrlimit", lambda _: (declared, declared))
    assert caches.registry_cache_bytes() == limits.registry_cache_bytes + growth * 2 // 3
    assert caches.index_cache_bytes() == limits.index_cache_bytes + growth // 3
