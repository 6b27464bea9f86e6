"""One node in memory, as the operations are tested with."""

from tests.operations.conftest import ann, bob, bucket, client, with_ports  # noqa: F401 # fixtures
