"""What a stored loss and a stored consent apply to."""

import tests.sites
from mys3d.admin import calls
from mys3d.admin.transfer import replication as admin
from mys3d.registry import replica_status, replication, targets
from mys3d.registry.commands import RemoveTarget
from mys3d.registry.replica_status import LOSS, Loss, Sample

sites = tests.sites.sites


async def test_the_copies_of_a_link_that_has_lost_them_are_pending_until_a_resync(sites, autojump_clock):
    a, _ = await sites.pair()
    await a.put("k")
    await sites.settle()
    (entry,), view = a.entries(), a.ports.registry.view
    (link,) = replication.plan(view(), a.bucket.id).links
    loss = Loss(link.id, (Sample("k", entry.version.id),), is_mixed=True)
    await a.ports.registry.propose(LOSS.put(a.bucket.id, loss, "b"))
    assert (replica_status.is_pending(view(), a.bucket.id, "k", entry.version), await a.status("/k")) == (
        True,
        "FAILED",
    )
    await admin.resync(a.ports, calls.ResyncReplication("photos", "b"))
    await sites.settle()
    assert not replica_status.is_pending(view(), a.bucket.id, "k", entry.version)


async def test_a_consent_does_not_pass_to_another_target_of_the_same_name(sites, autojump_clock):
    a, b = await sites.pair()

    def accepts_missing() -> bool:
        view = a.ports.registry.view()
        return replica_status.consent_of(view, a.bucket.id, targets.target(view, "b")).accepts_missing

    await a.retry(accept_missing=True)
    await a.retry()
    await a.replicate_to(b)
    assert accepts_missing()
    await a.ports.registry.propose(RemoveTarget("b"))
    await a.replicate_to(b)
    assert not accepts_missing()
