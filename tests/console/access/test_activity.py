"""What happened, on the console."""

from typing import Any


async def test_it_says_who_did_what_and_filters(root: Any) -> None:
    await root.post("create-bucket", name="pictures")
    await root.post("create-user", name="ann", grants="on", buckets="pictures", level="read-only")
    page = await root.get("activity?user=root&period=3600")
    assert "Give ann the permission Read only in pictures Succeeded" in page.text
    assert "Create the bucket pictures" in page.text
    assert "Nothing matches" in (await root.get("activity?bucket=pictures&refused=on")).text
    assert "also enter its bucket" in (await root.get("activity?key=k")).text
    assert 'href="activity?user=root&amp;limit=4"' in (await root.get("activity?user=root&limit=1")).html


async def test_it_follows_requests(root: Any) -> None:
    page = await root.get("requests?show=all")
    assert "the newest first" in page.text
    assert 'hx-get="requests?show=all&amp;after=' in page.html
    part = await root.get("requests?show=all", **{"hx-request": "true"})
    assert part.html.lstrip().startswith("<tbody")
