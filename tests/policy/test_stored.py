"""Stored policies are shared, parsed on first use, and cached within a number of bytes."""

import json

from mys3d.policy import stored as storing
from mys3d.policy.ready_made import text_of
from mys3d.policy.stored import Cache, stored


def text(name):
    return json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": f"arn:aws:s3:::{name}"}})


def test_a_caller_too_large_for_the_cache_keeps_most_of_what_fits_and_spares_others(monkeypatch):
    cache = Cache(200_000)
    monkeypatch.setattr(storing, "CACHE", cache)
    small = stored(text("small"))
    assert small.parsed is None and small.statements and stored(text("small")) is small
    hits = 0
    for number in [*range(200)] * 3:
        policy = stored(text(f"large-{number}"))
        hits += policy.parsed is not None
        assert policy.statements and cache.bytes_count <= cache.bytes_max
        assert stored(text("small")).parsed is not None
    assert hits > 150  # of 400 repeated uses; the least recently used first would give none


def test_ready_made_policies_and_those_of_release_0_2_imply_tags():
    assert stored(text_of("write-only", ["a", "b"])).implies_tags and stored(text("a"), is_strict=False).implies_tags
    assert not stored(text("a")).implies_tags
    assert not stored(text_of("write-only").replace("Abort", "X")).implies_tags
