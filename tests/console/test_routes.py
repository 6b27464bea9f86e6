"""Which request reaches which page."""

from typing import Any


async def test_a_page_is_found_by_its_method_and_head_counts_as_get(root: Any) -> None:
    assert (await root.client.head("/buckets")).status_code == 200
    assert (await root.get("sign-out")).status == 404
    assert (await root.post("buckets")).status == 404
    assert (await root.client.put("/buckets")).status_code == 405
    assert (await root.client.post("/")).status_code == 405
