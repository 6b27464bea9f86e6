"""The cluster takes the `s3.minio_compatible` on which its members agree, when a join token is made."""

from dataclasses import replace

import pytest

from mys3d.admin import calls
from mys3d.admin.topology import minio_compatibility
from mys3d.admin.topology.cluster import new_token
from mys3d.config.minio_compatibility import Compatibility
from mys3d.duties.membership.key_rotation import write_down
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings

OWN = Compatibility(True, "home", ("https://a.org", "https://b.org"))


def inherited(ports):
    return Compatibility().within(queries.settings(ports.registry.view()))


@pytest.fixture
async def first(make_grid, make_keychain, monkeypatch):
    """Makes a token on the first of two nodes. `told` has what the other one answers; empty: it is away."""
    grid = await make_grid(2)
    keys = make_keychain(grid[0].ports)
    await write_down(grid[0].ports, keys)

    async def start(own, told):
        ports = replace(grid[0].ports, compatibility=own)
        status = await ports.peers.status(grid[1].ports.node)

        async def statuses(_):
            return {status.node: replace(status, compatibility=told[0])} if told else {}

        monkeypatch.setattr(minio_compatibility, "statuses", statuses)
        await new_token(ports, keys, bytes.hex, calls.NewToken())
        return ports

    return start


async def test_the_cluster_takes_the_setting_once_every_member_has_confirmed_it(first):
    assert inherited(await first(OWN, [])) == Compatibility()
    ports = await first(OWN, [OWN])
    assert inherited(ports) == OWN


@pytest.mark.parametrize("other", [Compatibility(), Compatibility(False), Compatibility(True, "", ("*",))])
async def test_nothing_changes_if_a_member_inherits_or_differs(first, other):
    assert inherited(await first(OWN, [other])) == Compatibility()


async def test_a_later_change_by_the_operator_stays(first):
    ports = await first(OWN, [OWN])
    await ports.registry.propose(ChangeSettings(minio_origins="https://c.org"))
    await first(OWN, [OWN])
    assert inherited(ports).origins == ("https://c.org",)


async def test_members_that_all_switch_it_off_switch_it_off_for_the_cluster(first):
    ports = await first(OWN, [OWN])
    await first(Compatibility(False), [Compatibility(False)])
    assert not inherited(ports).is_on
