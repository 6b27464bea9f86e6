"""Replication on the command line."""

from mys3d.admin import calls
from mys3d.messages import Message, verbatim
from mys3d.messages.wire import to_plain
from tests.cli.buckets import test_bucket

answering = test_bucket.answering
LINK = to_plain(calls.ReplicationLink("a", "a"))
WELL = to_plain(calls.LinkProgress("a", "b", True, False, 0, 0, 0, 0, 0, 0, 0, verbatim(""), []))


def test_the_secret_comes_from_a_file_and_an_end_needs_confirmation(mys3d, answering):
    sent = answering(LINK | {"notes": []}, LINK, LINK)
    add = ("replicate", "add", "a", "http://b/c", "--access-key", "K")
    assert [mys3d(*add, *more, given="hush\n").exit_code for more in ((), ("--secret-file", "-"))] == [2, 0]
    for word in ("resync", "remove"):
        assert [mys3d("replicate", word, "a", *more).exit_code for more in ((), ("--yes",))] == [7, 0]
    assert (sent[0][1]["secret"], sent[2]) == ("hush", ("/replication-remove", {"bucket": "a", "name": "a"}))


def test_failures_show_with_their_reasons_and_in_the_exit_code(mys3d, answering):
    failure = {"sequence": 4, "key": "k\n", "version": "null", "reason": "refused"}
    answering([WELL], [WELL | {"failed_count": 2, "failures": [failure]}])
    assert mys3d("replicate", "status").stdout.startswith("a -> b: up to date")
    found = mys3d("replicate", "status", "a")
    assert found.exit_code == 8
    assert found.stdout.endswith("  4  'k\\n'  null  refused\n  more: mys3d replicate status a --after 4\n")


def test_verify_suggests_no_repair_for_a_newer_replica_and_names_the_pause(mys3d, answering):
    newer = calls.ReplicaDifference("k", "null", "newer", Message("replica_differences.newer-marker"), False, False)
    answering(*(to_plain(calls.VerifiedPage(1, 0, 0, 0, [newer], "", is_paused)) for is_paused in (True, False)))
    paused, resumed = mys3d("replicate", "verify", "a"), mys3d("replicate", "verify", "a")
    for each in (paused, resumed):
        assert (each.exit_code, "--repair" in each.stdout, "upload it here" in each.stdout) == (8, False, True)
    assert ("mys3d resume a" in paused.stdout, "mys3d resume" in resumed.stdout) == (True, False)
