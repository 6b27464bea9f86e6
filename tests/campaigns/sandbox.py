"""Private namespaces with a RAM disk.        Floor: tests. Called by: conftest, disks, network.

Law: whatever a campaign mounts, loops or links lives in here, so the kernel removes it when the last process of the
campaign ends, however it ends. Disk images lie in a RAM disk of the same mount namespace.
"""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from mys3d.bench.network import private_namespaces, run_tool
from mys3d.errors import Unavailable
from tests.harness.disks import NotHere

TOOLS = ("iptables", "umount", "mkfs.ext4", "losetup", "fsfreeze", "setpriv")
PACKAGES = "apt-get install iptables e2fsprogs util-linux"


@contextmanager
def sandbox(folder: Path) -> Iterator[Path]:
    """Move this thread, and all it starts, into new namespaces; yield a folder on a RAM disk. Raises NotHere.

    Call it before any other thread exists that should be inside.
    """
    with ExitStack() as stack:
        try:
            stack.enter_context(private_namespaces())
        except Unavailable as reason:
            raise NotHere(str(reason)) from reason
        missing = [tool for tool in TOOLS if shutil.which(tool) is None]
        if missing:
            raise NotHere(f"needs {', '.join(missing)}: {PACKAGES}")
        folder.mkdir(parents=True, exist_ok=True)
        run_tool("mount", "-t", "tmpfs", "-o", "size=12g", "none", str(folder))
        yield folder
