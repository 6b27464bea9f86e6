from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.errors import Reason, Rejected
from mys3d.model.imports import Finding, Options, Phase, Verdict
from mys3d.node.offline.refounding import with_targets
from mys3d.objects.proposals import propose_all
from mys3d.registry import imports, keys
from mys3d.registry.commands import ForgetImport, UpdateImport
from tests.operations import conftest as stores

client = stores.client
NOTES = tuple(Finding(Verdict.NOTE, "object", str(number), "A note.") for number in range(5))


async def begun(client):
    return await import_control.begin(client.services.ports, client.services.vault, Options("http://old"), None)


async def test_of_two_nodes_that_update_the_same_revision_one_is_refused(client):
    ports, job = client.services.ports, await begun(client)
    first, second = await propose_all(ports, [UpdateImport(replace(job, source=name)) for name in "ab"], 1)
    assert not isinstance(first, Rejected)
    assert (second.reason, imports.current(ports.registry.view()).source) == (Reason.NO_SUCH_IMPORT, "a")


async def test_findings_are_read_in_pages_up_to_their_count_and_deleted_after_finish(client, monkeypatch):
    monkeypatch.setattr(limits, "import_forgotten_rows_max", 2)
    ports, job = client.services.ports, await begun(client)
    await ports.registry.propose(UpdateImport(replace(job, phase=Phase.PLANNED, findings_count=4), 0, NOTES))
    view = ports.registry.view
    assert [imports.findings(view(), start, 3) for start in (0, 3, 9)] == [list(NOTES[:3]), [NOTES[3]], []]
    await import_control.finish(ports)
    for _ in range(3):
        await ports.registry.propose(ForgetImport(b""))
    assert list(view().scan(*keys.stretch(keys.IMPORTS))) == []


async def test_a_restored_cluster_has_the_import_cancelled_and_lacks_the_keys_of_its_source(client):
    ports = client.services.ports
    await begun(client)
    rows = dict(with_targets(ports.registry.view().scan(b"", b"\xff"), client.services.vault, [], ports.entropy))
    assert not any(key.startswith(keys.TARGETS) for key in rows)
    ports.registry.rows.commit([(keys.import_job(), rows[keys.import_job()])])
    assert imports.current(ports.registry.view()).phase is Phase.CANCELLED
