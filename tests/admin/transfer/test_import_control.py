import pytest

from mys3d.admin.transfer import import_control
from mys3d.errors import Reason, Rejected
from mys3d.model.imports import Options, Phase
from mys3d.registry import imports, invariants, targets
from mys3d.remote.address import Credentials
from tests.operations import conftest as stores

client = stores.client
OLD, KEYS = Options("http://old:9000"), Credentials("app", "a-secret-of-the-app", "token")


async def test_the_keys_of_the_source_are_sealed_hidden_and_deleted_when_the_job_ends(client):
    ports, vault = client.services.ports, client.services.vault
    job = await import_control.begin(ports, vault, OLD, KEYS, "eu-1")
    address, credentials = import_control.source_of(ports, vault)
    assert (address.url, address.region, credentials) == (OLD.address, "eu-1", KEYS)
    assert not any(KEYS.secret_key.encode() in row for _, row in ports.registry.view().scan(b"", b"\xff"))
    assert targets.targets(ports.registry.view()) == []
    await import_control.cancel(ports, job.id)
    assert imports.current(ports.registry.view()).phase is Phase.CANCELLED
    assert targets.rows(ports.registry.view()) == invariants.violations(ports.registry.view()) == []


async def test_a_running_import_is_neither_replaced_nor_finished_and_needs_a_plan_to_be_confirmed(client):
    ports, vault = client.services.ports, client.services.vault
    job = await import_control.begin(ports, vault, OLD, KEYS)
    for refused in (lambda: import_control.begin(ports, vault, OLD, KEYS), lambda: import_control.finish(ports)):
        with pytest.raises(Rejected, match="http://old:9000 is running"):
            await refused()
    with pytest.raises(Rejected) as refusal:
        await import_control.confirm(ports, job.id)
    assert refusal.value.reason is Reason.NO_SUCH_IMPORT
