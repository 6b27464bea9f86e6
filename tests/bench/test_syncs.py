"""How the output of strace becomes a row of the table. Clusters are not started here."""

from collections import Counter

from bench.syncs import line, places_of

TRACE = """\
71 fdatasync(9</data/n1/journal/0000000000000001.log>) = 0
72 fdatasync(12</data/n1/blobs/00000001.vol> <unfinished ...>
71 fsync(14</data/n1/journal>) = 0 (DELAYED)
72 <... fdatasync resumed>) = 0
73 fsync(15</data/n1/node.json.new>) = 0
"""


def test_each_sync_is_counted_once_by_the_place_of_its_file() -> None:
    assert places_of(TRACE) == {"journal": 2, "blobs": 1, "other": 1}


def test_a_row_shows_the_node_with_the_most_syncs() -> None:
    nodes = [Counter(journal=2), Counter(journal=4, blobs=1)]
    assert line("new", "a PUT", nodes, 4) == "new: a PUT: 1.25 (blobs 0.25, journal 1.00)"
