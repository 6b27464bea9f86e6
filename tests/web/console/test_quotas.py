"""The form for quotas."""

from typing import Any

from mys3d.admin.calls import CreateUser


async def test_buckets_and_users_are_limited(root: Any, visitor: Any) -> None:
    await visitor.ask(CreateUser("ann"))
    for whose, name in (("bucket", "pictures"), ("user", "ann")):
        assert (await root.post("set-quota", size="1,5 GB", objects="7", **{whose: name})).status == 303
        assert "Size 0 bytes of 1.5 GB Objects 0 of 7" in (await root.get(f"{whose}?name={name}")).text
    assert (await root.post("set-quota", bucket="pictures", size="500")).field == "size"
    assert (await root.post("set-quota", bucket="pictures", objects="0")).field == "objects"
