"""What `doctor --disks` concludes from given measurements, and what it refuses to conclude."""

import pytest
from msgspec.structs import replace

from mys3d.cli.cluster.disk_findings import conclusion, sentences, warnings
from mys3d.disks.labels import Drive
from mys3d.node.offline.disk_speed import Measurement, Outcome

MB = 10**6
HARD_DISK = Measurement(
    Outcome.MEASURED, "", "sda", "hdd", (Drive("WDC WD40EFRX"),), True, 256 * MB, 150 * MB, 160 * MB, 90
)
SSD = replace(HARD_DISK, disk_class="ssd", write_bytes_per_second=2000 * MB, syncs_per_second=9000)
SLOW = replace(HARD_DISK, write_bytes_per_second=20 * MB)


def judged(*disks: Measurement) -> tuple[list[str], list[str]]:
    found = {f"/d{number}": each for number, each in enumerate(disks, 1)}
    return list(sentences(found)), list(warnings(found))


def test_ordinary_disks_of_two_classes_are_not_reported():
    fastest = replace(HARD_DISK, syncs_per_second=250, write_bytes_per_second=280 * MB)
    assert judged(HARD_DISK, fastest, SSD, replace(SSD, syncs_per_second=200)) == ([], [])


def test_a_hard_disk_that_syncs_faster_than_it_turns_is_reported_with_what_may_excuse_it():
    (sentence,), notes = judged(HARD_DISK, replace(HARD_DISK, syncs_per_second=2400))
    assert sentence.startswith("/d2 confirms 2,400 syncs a second, which is faster than a hard disk can turn. Unless a")
    assert notes == []


@pytest.mark.parametrize("fields", [{"disk": "vda"}, {"disk": "loop3"}, {"drives": (Drive("QEMU HARDDISK"),)}])
def test_a_virtual_disk_that_claims_to_rotate_is_only_a_warning(fields):
    found, (warning,) = judged(replace(HARD_DISK, syncs_per_second=2400, **fields))
    assert (found, "proves nothing, because it is a virtual disk" in warning) == ([], True)


def test_figures_that_may_come_from_memory_accuse_neither_their_disk_nor_its_peers():
    cached = replace(HARD_DISK, bypasses_cache=False, syncs_per_second=90_000, write_bytes_per_second=3000 * MB)
    found, (warning,) = judged(HARD_DISK, cached)
    assert (found, warning.startswith("the figures of /d2 are not judged")) == ([], True)


@pytest.mark.parametrize(
    ("disks", "expected"),
    [
        ((HARD_DISK, SLOW), ["/d2 writes 20.0 MB/s"]),
        ((SLOW, HARD_DISK, HARD_DISK, SLOW), ["/d1 writes 20.0 MB/s", "/d4 writes 20.0 MB/s"]),
        ((HARD_DISK, replace(HARD_DISK, read_bytes_per_second=MB)), ["/d2 reads 1.0 MB/s"]),
        ((SSD, SSD, SLOW), []),
        ((replace(SSD, disk_class=""), replace(SLOW, disk_class="")), []),
        ((HARD_DISK, HARD_DISK, replace(SSD, disk_class="hdd", syncs_per_second=90)), []),
    ],
    ids=["one of two", "two of four", "reading", "alone in its class", "unknown classes", "one fast outlier"],
)
def test_a_disk_is_slow_only_beside_most_others_of_its_class(disks, expected):
    assert [each.partition(", and")[0] for each in judged(*disks)[0]] == expected


@pytest.mark.parametrize("outcome", sorted(set(Outcome) - {Outcome.MEASURED, Outcome.SAME_DISK}))
def test_a_disk_that_was_not_measured_is_reported_once_with_a_reason(outcome):
    error = "Input/output error" if outcome is Outcome.FAILED else ""
    (sentence,), notes = judged(HARD_DISK, Measurement(outcome, error, "sdb", "hdd"))
    assert (sentence.startswith("/d2 was not measured: "), sentence.endswith(": ."), notes) == (True, False, [])


def test_no_problem_is_claimed_only_for_figures_that_were_judged():
    cached = replace(HARD_DISK, bypasses_cache=False)
    assert conclusion({"/a": HARD_DISK}, has_warnings=False) == "no problem was found"
    assert conclusion({"/a": cached}, has_warnings=True).startswith("no figure could be judged")
    assert conclusion({"/a": HARD_DISK, "/b": cached}, has_warnings=True).endswith("but see the warnings")
