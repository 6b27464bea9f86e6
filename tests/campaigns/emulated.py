"""An emulated ARM64 machine with one core: Debian's kernel under QEMU, with a copy of this checkout and no network.

While it computes, its clock advances by a nanosecond for each instruction. The timeouts of a node and of the tests
therefore mean the same however slow or busy this machine is.
"""

import lzma
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from tests.campaigns import debian_systems
from tests.harness.disks import make_image

KERNEL_SUITE: Final = "trixie"  # the first with a kernel for pages of 16 KiB. No release has one for 64 KiB.
FLAVOURS: Final = {16384: "arm64-16k", 4096: "arm64"}  # by the size of a page
DEVICES: Final = ("/dev/vdd", "/dev/vde", "/dev/vdf", "/dev/vdg")  # of the disks that are given

_KERNELS: Final = sorted(f"linux-image-{each}" for each in FLAVOURS.values())
_PROCESSOR: Final = "cortex-a76"  # as in a Raspberry Pi 5
_MODULES: Final = ("crc16", "crc32c_generic", "mbcache", "jbd2", "ext4", "virtio_blk")
_TEST_PACKAGES: Final = ("pytest", "pytest-trio", "iniconfig", "hypothesis", "boto3", "s3transfer", "pyyaml")
_GUEST_SECONDS: Final = 1200  # by its own clock
_HOST_SECONDS: Final = 3 * 3600  # only for a kernel that hangs
_ENDED: Final = "the script has ended with"
_INIT: Final = """\
#!/bin/busybox sh
/bin/busybox --install -s /bin
for module in {modules}; do insmod /$module.ko; done
mkdir -p /dev /new && mount -t devtmpfs none /dev && mount -t ext4 /dev/vda /new && cd /new
mkdir -p proc sys opt/libraries opt/source root mnt
mount -t proc none proc; mount -t sysfs none sys; mount -t devtmpfs none dev
mkdir -p dev/shm && mount -t tmpfs none dev/shm
mount -t ext4 /dev/vdb opt/libraries; mount -t ext4 /dev/vdc opt/source
ip link set lo up; hostname arm
echo '127.0.0.1 localhost arm' > etc/hosts; echo 'root:x:0:0::/root:/bin/sh' > etc/passwd
printf '/opt/source\\n/opt/libraries\\n' > usr/lib/python3/dist-packages/mys3d.pth
chroot . /bin/busybox --install -s /bin
export PATH=/usr/bin:/bin HOME=/root LANG=C.UTF-8 AWS_EC2_METADATA_DISABLED=true
(sleep {seconds}; echo 'the script has not ended within {seconds} s'; poweroff -f) &
chroot . /bin/sh -ec 'cd /opt/source; . ./script' < /dev/null 2>&1 | cat
sync; poweroff -f
"""


class Guest(NamedTuple):
    kernels: Path
    system: Path
    libraries: Path


def install_guest() -> Guest:
    """Call it outside the sandbox, since the first call downloads the packages. Raises NotInstallable."""
    debian_systems.require("qemu-system-aarch64", "cpio", "mkfs.ext4")
    kernels = debian_systems.unpacked("arm64", KERNEL_SUITE, *_KERNELS)
    system = debian_systems.unpacked("arm64", debian_systems.SUITE, "python3", "busybox-static", "libstdc++6")
    (system / "usr/lib/python3/dist-packages").mkdir(parents=True, exist_ok=True)
    debian_systems.compile_all(system / "usr/lib" / f"python{debian_systems.PYTHON}")
    return Guest(kernels, system, debian_systems.libraries("arm64", *_TEST_PACKAGES))


def run_on_arm(guest: Guest, script: str, page_bytes: int, disks: Sequence[Path], folder: Path) -> str:
    """Boot, run a script that has to succeed, and power off. Returns what it has printed."""
    kernels, system, libraries = guest
    debian_systems.copy_source(["mys3d", "tests", "bench", "docs", "pyproject.toml"], folder / "source")
    debian_systems.compile_all(folder / "source/tests")
    (folder / "source/script").write_text(f"trap 'echo {_ENDED} $?' EXIT\n{script}\n")
    trees = (system, libraries, folder / "source")
    images = [_image_of(tree, folder / f"tree-{number}.image") for number, tree in enumerate(trees)]
    (kernel,) = (kernels / "boot").glob(f"vmlinuz-*-{FLAVOURS[page_bytes]}")
    modules = kernels / "usr/lib/modules" / kernel.name.removeprefix("vmlinuz-")
    words = ["qemu-system-aarch64", "-M", "virt", "-cpu", _PROCESSOR, "-smp", "1", "-m", "3072", "-no-reboot"]
    words += ["-icount", "shift=0"]
    words += ["-nic", "none", "-display", "none", "-monitor", "none", "-serial", "stdio", "-kernel", str(kernel)]
    words += ["-initrd", str(_initramfs(system, modules, folder)), "-append", "console=ttyAMA0 quiet panic=-1"]
    for image in (*images, *disks):  # the guest's clock would run while it waits for a sync of this machine
        words += ["-drive", f"file={image},if=virtio,format=raw,cache=unsafe"]
    lines = []
    words = ["timeout", str(_HOST_SECONDS), *words]
    with subprocess.Popen(
        words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace"
    ) as machine:
        assert machine.stdout is not None
        try:
            for line in machine.stdout:
                lines.append(line)
                print(f"arm64: {line}", end="", flush=True)
        finally:
            machine.terminate()
    assert f"{_ENDED} 0\n" in lines, "".join(lines[-60:])
    return "".join(lines)


def _image_of(tree: Path, image: Path) -> Path:
    make_image(image, 8 << 30, "ext4", "-d", str(tree))
    return image


def _initramfs(system: Path, modules: Path, folder: Path) -> Path:
    tree = folder / "initramfs"
    (tree / "bin").mkdir(parents=True)
    shutil.copy(system / "bin/busybox", tree / "bin")
    for name in _MODULES:
        (packed,) = modules.rglob(f"{name}.ko.xz")
        (tree / f"{name}.ko").write_bytes(lzma.decompress(packed.read_bytes()))
    (tree / "init").write_text(_INIT.format(modules=" ".join(_MODULES), seconds=_GUEST_SECONDS))
    (tree / "init").chmod(0o755)
    subprocess.run("find . | cpio --quiet -o -H newc > ../initramfs.cpio", shell=True, cwd=tree, check=True)
    return folder / "initramfs.cpio"
