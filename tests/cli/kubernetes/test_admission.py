"""The rules for founding and joining, for every combination of what they read."""

import itertools

from mys3d.cli.kubernetes.admission import (
    Contents,
    Member,
    Statement,
    member_of,
    membership_mismatch,
    need_for_approval,
    obstacle_to_founding,
)


def test_only_empty_pods_without_further_claims_and_without_a_foreign_marker_found_a_cluster():
    claims = ["data-store-2", "state-store-x", "data-store-s3-7", "data-store-3", "state-store-10"]
    allowed = set()
    for *contents, claim, founder in itertools.product(*[[None, *Contents]] * 3, claims, [None, "", "v0", "v1"]):
        statements = {number: Statement(each, f"v{number}") for number, each in enumerate(contents) if each}
        if not obstacle_to_founding("apps", "store", 3, statements, [claim], founder):
            allowed.add((*contents, claim, founder))
    assert allowed == set(itertools.product(*[[Contents.EMPTY]] * 3, claims[:3], [None, "v0"]))


def test_only_an_empty_pod_that_is_no_member_joins_without_an_approval():
    cases = itertools.product([Contents.EMPTY, Contents.USED, Contents.REMOVED], [None, Member("a", "store-1", "")])
    assert [case for case in cases if not need_for_approval("apps", "store-1", *case)] == [(Contents.EMPTY, None)]


def test_a_member_is_recognised_by_its_address_too():
    renamed, leaving = Member("a", "store-1-2", "store-1.x:9002"), Member("b", "old", "store-1.x:9002", "leaving")
    assert member_of("store-1", [leaving, Member("c", "store-10", "store-10.x:9002"), renamed]) is renamed
    assert member_of("store-1", [leaving]) is None


def test_nodes_with_names_and_addresses_of_their_own_do_not_block_a_join():
    members = [Member("a", "east-1", "10.0.0.1:9002"), Member("b", "east-2", "10.0.0.2:9002")]
    assert not membership_mismatch("store-0", ["store-0", "store-1"], members)
