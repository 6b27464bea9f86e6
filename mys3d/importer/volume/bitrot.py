"""Verify MinIO's bitrot checksums.        Floor: importer. Called by: xl, blocks.

MinIO stores data in blocks, each behind its HighwayHash-256 under a fixed key.
"""

from collections.abc import Sequence
from typing import Final

from mys3d.importer.source import Unusable
from mys3d.messages import Message
from mys3d.runtime.software import installation

CHECKSUM_BYTES: Final = 32
KEY: Final = bytes.fromhex("4be734fa8e238acd263e83e6bb968552040f935da39f441497e09d1322de36a0")

_NO_NUMPY: Final = Message("import_volume.no-numpy")


def are_intact(blocks: Sequence[bytes]) -> list[bool]:
    """For each block with its checksum in front: whether they match. It blocks for up to a second. Raises Unusable."""
    if not blocks:
        return []
    try:
        installation().load_blocking("mys3d.importer.volume.highway")  # other nodes do not need NumPy in their memory
        from mys3d.importer.volume.highway import digests
    except (ImportError, RuntimeError) as error:
        raise Unusable(_NO_NUMPY) from error
    computed = digests(KEY, [memoryview(block)[CHECKSUM_BYTES:] for block in blocks])
    return [block[:CHECKSUM_BYTES] == digest for block, digest in zip(blocks, computed, strict=True)]
