"""Adds up what folders hold: current versions, older versions and the trash.

Invariant: each of the three counts only in the folders in which the caller may list it.
Source: docs/decisions/0126-searches-scan-the-registry.md.
"""

from itertools import islice

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.scans import Scan
from mys3d.admin.buckets.visibility import Listable, Place, may_list_trash
from mys3d.admin.calls.search import FolderPage
from mys3d.admin.handlers import handles
from mys3d.auth.vault import Vault
from mys3d.model.authors import Author
from mys3d.model.search import Folder, paths_to
from mys3d.ports import Ports
from mys3d.registry import keys
from mys3d.registry.searching import measure


@handles(calls.MeasureFolders)
async def measure_folders(
    ports: Ports, vault: Vault, request: calls.MeasureFolders, caller: Author | None = None
) -> FolderPage:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), S3Error AccessDenied, Unavailable."""
    scan, parts = Scan(ports, vault, caller, request), list[Folder]()
    root = f"{request.bucket}/{request.prefix}" if request.bucket else ""

    def keep(place: Place, folder: Folder) -> None:
        path = [root, *islice(paths_to(f"{place.name}/{folder.path}", root), request.depth)][-1]
        if not parts or parts[-1].path != path:
            parts.append(Folder(path))
        parts[-1].add(folder)
        scan.searched_count += folder.objects_count
        scan.is_full = len(parts) >= limits.search_results_max

    async def visit(place: Place, listable: Listable, after: bytes) -> bytes | None:
        older = Listable(ports, caller, place, has_versions=True)
        tables = [keys.LIVE, keys.VERSIONS] if await older.look() else [keys.LIVE]
        tables += [keys.TRASH] if await may_list_trash(ports, caller, place.bucket) else []
        while True:
            measured = await scan.step(place, after, measure, tables)
            for folder, end in zip(measured.folders, measured.ends, strict=True):
                await scan.pause()
                if folder.older_count and not await older.has(folder.path):
                    folder.older_count = folder.older_bytes = 0
                if (folder.objects_count or folder.older_count or folder.trash_count) and await listable.has(
                    folder.path
                ):
                    keep(place, folder)
                if scan.is_over:
                    return end
            after = measured.last
            if not after or scan.is_over:
                return after or None

    after = await scan.run(visit)
    return FolderPage(parts, scan.searched_count, scan.expected_count, after)
