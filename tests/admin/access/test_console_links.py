"""Links that sign in to the console."""

from mys3d import limits
from mys3d.admin.access.console_links import Links
from mys3d.model.names import Instant


def test_a_link_works_once_and_within_its_time() -> None:
    links, now = Links("http://n1:9001"), Instant(1_000)
    links.add("a", now)
    links.add("b", now)
    assert not links.use("c", now)
    assert links.use("a", now)
    assert not links.use("a", now)
    assert not links.use("b", Instant(now + limits.console_link_seconds * 1000))


def test_only_the_newest_are_kept() -> None:
    links, now = Links("http://n1:9001"), Instant(1_000)
    for number in range(limits.console_links_max + 1):
        links.add(str(number), now)
    assert not links.use("0", now)
    assert links.use("1", now)


def test_a_link_ends_with_the_cluster_key() -> None:
    links, now = Links("http://n1:9001"), Instant(1_000)
    links.add("a", now, 1)
    assert not links.use("a", now, 2)
    assert links.use("a", now, 1)
