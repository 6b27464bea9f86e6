"""MinIO, Garage and SeaweedFS, started for one run of the bench.        Floor: top. Called by: commands, network.

Law: each runs from its published program, without telemetry, and with the most durable settings it has.
docs/develop/benchmarks.md says what each one syncs.
"""

import json
import os
import secrets
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from mys3d.bench.network import Switch
from mys3d.bench.target import Target
from mys3d.cli.bench.launch import Launch, is_ok
from mys3d.cli.bench.targets import answers
from mys3d.cli.failure import Exit, Failure

_COPIES_MAX: Final = 3  # as many as mys3d keeps
_GARAGE: Final = """
metadata_dir = "{name}/meta"
data_dir = "{name}/data"
db_engine = "lmdb"
replication_factor = {copies}
metadata_fsync = true
data_fsync = true
rpc_bind_addr = "{host}:{rpc}"
rpc_public_addr = "{host}:{rpc}"
rpc_secret = "{secret}"
[s3_api]
s3_region = "{region}"
api_bind_addr = "{host}:{port}"
"""
# Of the filer's embedded databases only SQLite syncs. With a write-ahead log that takes one sync for each change.
_SQLITE: Final = '[sqlite]\nenabled = true\ndbFile = "filer.db?_pragma=journal_mode(WAL)&_pragma=synchronous(FULL)"\n'
# For builds without SQLite, such as that of conda-forge. Redis syncs its log before it answers.
_REDIS_FILER: Final = '[redis2]\nenabled = true\naddress = "{host}:{port}"\npassword = "{password}"\n'
_REDIS: Final = (
    'bind {host}\nport {port}\nrequirepass {password}\ndir redis\nsave ""\nappendonly yes\nappendfsync always\n'
)
_UNKNOWN_FILER_STORE: Final = "Supported filer stores are"  # in its log
_LEVELDB: Final = '[leveldb2]\nenabled = true\ndir = "filer"\n'


def serve_minio(launch: Launch, name: str, endpoint: str, drives: Sequence[str]) -> None:
    """Start one node of MinIO, without waiting for it."""
    launch.serve(
        name,
        "server",
        f"--address={endpoint}",
        *drives,
        MINIO_ROOT_USER=launch.keys.access_key,
        MINIO_ROOT_PASSWORD=launch.keys.secret_key,
        MINIO_UPDATE="off",
        MINIO_CALLHOME_ENABLE="off",
        MINIO_BROWSER="off",
        MINIO_CI_CD="1",  # accept directories on the system disk
        _MINIO_SERVER_LOCAL=endpoint,  # in a container it cannot tell which of the drives is its own
    )


def _minio(launch: Launch, nodes: int) -> list[str]:
    ports = {f"n{number + 1}": launch.port() for number in range(nodes)}
    endpoints = {name: f"{launch.host(name)}:{port}" for name, port in ports.items()}
    drives = [f"http://{endpoint}{launch.folder / name}" for name, endpoint in endpoints.items()]
    for name, endpoint in endpoints.items():
        serve_minio(launch, name, endpoint, drives if nodes > 1 else launch.disks or [name])
    for name, port in ports.items():
        launch.wait(name, partial(is_ok, port, "/minio/health/cluster", launch.host(name)))
    return list(endpoints.values())


def _garage(launch: Launch, nodes: int) -> list[str]:
    ports = {f"n{number + 1}": launch.port() for number in range(nodes)}
    shared = {"copies": min(nodes, _COPIES_MAX), "secret": secrets.token_hex(32), "region": launch.keys.region}
    first = partial(launch.run, "-c", "n1.toml")
    for name, port in ports.items():
        host, rpc = launch.host(name), launch.port()
        (launch.folder / f"{name}.toml").write_text(_GARAGE.format(name=name, host=host, port=port, rpc=rpc, **shared))
        launch.serve(name, "-c", f"{name}.toml", "server", RUST_LOG="warn")  # by default it logs each request
        launch.wait(name, partial(answers, port, host))
        launch.wait(name, partial(answers, rpc, host))
        node = launch.run("-c", f"{name}.toml", "node", "id", "--quiet")
        if name != "n1":
            first("node", "connect", node)
        first("layout", "assign", "--zone", name, "--capacity", "1T", node.partition("@")[0])
    first("layout", "apply", "--version", "1")
    first("key", "import", "--yes", launch.keys.access_key, launch.keys.secret_key)
    first("key", "allow", "--create-bucket", launch.keys.access_key)
    return [f"{launch.host(name)}:{port}" for name, port in ports.items()]


def _seaweedfs(filer: str, launch: Launch, nodes: int) -> list[str]:
    """One process with master, filer, S3 gateway and a volume server, and a volume server on each further node."""
    keys = {"accessKey": launch.keys.access_key, "secretKey": launch.keys.secret_key}
    identity = {"name": "bench", "credentials": [keys], "actions": ["Admin"]}
    (launch.folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    (launch.folder / "filer.toml").write_text(filer)
    parts = ("master", "volume", "filer", "s3")
    ports = {f"{part}.port": launch.port() for part in parts}
    ports |= {f"{part}.port.grpc": launch.port_with_file(f"/tmp/seaweedfs-{part}-grpc-{{}}.sock") for part in parts}
    host, copies = launch.host("n1"), f"00{min(nodes, _COPIES_MAX) - 1}"
    master = f"-master={host}:{ports['master.port']}.{ports['master.port.grpc']}"
    words = ["server", "-dir=n1", *_ip_options(host), *(f"-{option}={port}" for option, port in ports.items())]
    words += ["-master.telemetry=false", "-master.peers=none", f"-master.defaultReplication={copies}"]
    words += ["-volume.max=100", "-volume.preStopSeconds=0", "-filer", "-s3", "-s3.config=s3.json"]
    known = launch.help("server", "-h")  # each release has further services, and refuses options that it lacks
    words += [f"{option}=0" for option in ("-s3.port.iceberg", "-s3.port.lance") if option in known]
    words += [f"-{part}.localSocket={part}.sock" for part in ("filer", "s3")]  # by default they are left in /tmp
    _serve_filer(launch, words, partial(answers, ports["s3.port"], host))
    for name in (f"n{number + 1}" for number in range(1, nodes)):
        port = launch.port()
        words = ["volume", f"-dir={name}", *_ip_options(launch.host(name)), master, f"-port={port}"]
        launch.serve(name, "-logtostderr", *words, f"-port.grpc={launch.port()}", "-max=100", "-preStopSeconds=0")
        launch.wait(name, partial(answers, port, launch.host(name)))
    launch.wait(f"n{nodes}", partial(is_ok, ports["master.port"], "/dir/assign", host))  # all copies have a server
    rule = f"fs.configure -locationPrefix=/buckets/ -fsync=true -replication={copies} -apply\n"
    found = launch.run("-logtostderr", "shell", master, typed=rule)
    if '"fsync":true' not in found.replace(" ", ""):
        raise Failure("SeaweedFS did not accept fsync for its buckets", "", Exit.UNREACHABLE, found)
    return [f"{host}:{ports['s3.port']}"]


def _serve_filer(launch: Launch, words: Sequence[str], is_up: Callable[[], bool]) -> None:
    """Start the first node of SeaweedFS. A build without SQLite is started again, with Redis for its metadata."""
    launch.serve("n1", "-logtostderr", *words)
    try:
        launch.wait("n1", is_up)
    except Failure:
        if _UNKNOWN_FILER_STORE not in launch.log("n1").read_text(errors="replace"):
            raise
        shutil.rmtree(launch.folder / "n1")
        _serve_redis(launch)
        launch.serve("n1", "-logtostderr", *words)
        launch.wait("n1", is_up)


def _serve_redis(launch: Launch) -> None:
    program = shutil.which("redis-server")
    if program is None:
        message = "this build of SeaweedFS has no SQLite, so it needs redis-server on the PATH to sync its metadata"
        hint = "install redis-server from conda-forge, or measure it without those syncs: --beside seaweedfs-leveldb"
        raise Failure(message, hint, Exit.NOT_FOUND)
    host, port = launch.host("n1"), launch.port()
    settings = {"host": host, "port": port, "password": secrets.token_hex(16)}
    (launch.folder / "redis.conf").write_text(_REDIS.format(**settings))
    (launch.folder / "filer.toml").write_text(_REDIS_FILER.format(**settings))
    launch.serve_on("n1", "redis", [os.path.abspath(program), "redis.conf"], launch.environment)
    launch.wait("redis", partial(answers, port, host))


def _ip_options(host: str) -> list[str]:
    return [f"-ip={host}", f"-ip.bind={host}"]


@dataclass(frozen=True, slots=True)
class Other:
    """A store that the bench can start."""

    program: str
    version: str  # the argument that prints it
    package: str
    start: Callable[[Launch, int], list[str]]  # takes the number of nodes, returns the S3 endpoints


OTHERS: Final = {
    "minio": Other("minio", "--version", "minio-server from conda-forge", _minio),
    "garage": Other("garage", "--version", "garage from conda-forge", _garage),
    "seaweedfs": Other("weed", "version", "seaweedfs from conda-forge", partial(_seaweedfs, _SQLITE)),
    "seaweedfs-leveldb": Other("weed", "version", "seaweedfs from conda-forge", partial(_seaweedfs, _LEVELDB)),
}


def program_of(name: str) -> str:
    """The path of a store's program. Raises Failure if it is not installed."""
    other = OTHERS[name]
    found = shutil.which(other.program)
    if found is None:
        hint = f"install it, for example {other.package}"
        raise Failure(f"--beside {name}: {other.program} is not on the PATH", hint, Exit.NOT_FOUND)
    return os.path.abspath(found)


@contextmanager
def started(name: str, nodes: int, bucket: str, disks: Sequence[Path] = ()) -> Iterator[Target]:
    """Run one of OTHERS in a temporary directory. Raises Failure if it does not start."""
    with launched(name, nodes, bucket, disks) as (_, target):
        yield target


@contextmanager
def launched(
    name: str, nodes: int, bucket: str, disks: Sequence[Path] = (), switch: Switch | None = None
) -> Iterator[tuple[Launch, Target]]:
    """As `started`, on loopback or on new machines of a switch."""
    with tempfile.TemporaryDirectory(prefix=f"bench-{name}-") as folder, ExitStack() as stack:
        launch = Launch(name, program_of(name), Path(folder), stack, disks, switch)
        version = launch.run(OTHERS[name].version).partition("\n")[0]
        endpoints = OTHERS[name].start(launch, nodes)
        yield launch, launch.target(endpoints, bucket, version + (", with Redis" if "redis" in launch.servers else ""))
