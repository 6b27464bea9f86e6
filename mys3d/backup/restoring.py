"""Restores a backup as a cluster of one.        Floor: backup. Called by: cli.

Law: a restore writes into a new directory, which becomes valid last, and writes only what it has verified.
Objects, versions, users and lists of grants are the rows that they were: with the same ids, ETags and dates.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

from mys3d.admin.access.users import new_secret
from mys3d.auth.data_keys import taken_over
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.backup.catalog import Catalog
from mys3d.backup.contents import Contents
from mys3d.backup.files import Progress
from mys3d.backup.format import Row
from mys3d.config import Credentials, NodeConfig, write_credentials
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.config.credentials import CREDENTIALS_NAME
from mys3d.model.access import Credential
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import LogIndex, Term
from mys3d.node.offline import refounding, stopped
from mys3d.ports import Clock, Entropy
from mys3d.registry import keys, queries
from mys3d.registry.memory import MemoryRows


class Restore:
    """One restore into a new directory. After an interruption, run it again to continue."""

    def __init__(self, config: NodeConfig, contents: Contents, clock: Clock, entropy: Entropy) -> None:
        """Raises Unavailable: the directory is not usable."""
        self.settings = ClusterSettings()  # of the restored cluster, once its rows are written
        self._config: Final = config
        self._contents: Final = contents
        self._entropy: Final = entropy
        self._identity: Final = refounding.begin(config, clock, entropy)

    async def blobs(self, catalog: Catalog, tell: Progress) -> None:
        """Write every readable blob that is not here yet. The others are left in the list. Raises Unavailable."""
        wanted, count, size = self._contents.blobs, 0, 0
        wanted.reset()

        def taken(blobs: Iterable[tuple[BlobRef, bytes]]) -> Iterator[tuple[BlobRef, bytes]]:
            return (each for each in blobs if wanted.take(each[0].digest))

        async with stopped.store_of(self._config, self._identity) as store:
            small = self._contents.small_bodies.items()
            await stopped.keep(store, taken((BlobRef(Digest(digest), len(data)), data) for digest, data in small))
            for pack in chain(catalog.trusted(), catalog.suspect()):
                mine = {Digest(digest): length for digest, length in pack.blobs if wanted.is_left(digest)}
                is_needed = [not (store.holds(digest) and wanted.take(digest)) for digest in mine]
                if any(is_needed):
                    await stopped.keep(store, taken(catalog.read(pack)))
                count += len(mine)
                size += sum(mine.values())
                tell(count, min(size, wanted.bytes))
            await stopped.keep(store, taken(catalog.search(wanted)))

    def rows(self, openers: Sequence[bytes], root_secret: str) -> Credentials:
        """Write the rows and activate the new cluster. Return root's key.

        `openers`: the keys that open the secrets of access keys. Empty: they are lost, and each access key gets a new
        secret.
        """
        vault, secrets = Vault(self._identity.cluster_key), dict[str, str]()

        def sealed_again(found: Credential) -> bytes:
            nonce = self._entropy.token(NONCE_BYTES)
            sealed = vault.take_over(found.access_key, found.sealed_secret, openers, nonce)
            if sealed is not None:
                return sealed
            secret = new_secret(self._entropy)
            if found.is_root:
                secrets[found.access_key] = secret
            return vault.seal(found.access_key, secret, self._entropy.token(NONCE_BYTES))

        manifest = self._contents.manifest
        origin = refounding.Origin(LogIndex(manifest.index), Term(manifest.term), manifest.region)
        rows = refounding.with_targets(self._noting_settings(self._contents.rows()), vault, openers, self._entropy)
        key_again = taken_over(vault, openers, self._entropy)
        refounding.write_rows(self._config, self._identity, rows, origin, sealed_again, key_again, self._entropy)
        access_key = manifest.secrets.access_key
        root = Credentials(access_key, secrets.get(access_key, root_secret), self._config.region)
        write_credentials(self._config.data / CREDENTIALS_NAME, root)
        refounding.finish(self._config, self._identity)
        return root

    def _noting_settings(self, rows: Iterable[Row]) -> Iterator[Row]:
        for row in rows:
            if row[0] == keys.SETTINGS:
                self.settings = queries.settings(MemoryRows([row]))
            yield row
