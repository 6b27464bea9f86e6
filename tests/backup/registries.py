"""A registry with every kind of row that objects have."""

from msgspec.structs import replace

from mys3d.model.buckets import Versioning
from mys3d.model.names import BucketId, UserId
from mys3d.registry.commands import CreateSnapshot, CreateUser, DeleteSnapshot, SetTrash, SetVersioning
from tests.registry import conftest as make
from tests.registry.conftest import Machine

ANN = UserId("a" * 64)


def large(machine: Machine, bucket: BucketId, key: str) -> int:
    """An object of two extents. Return its version."""
    body = machine.staged([f"{key} a", f"{key} b"], [f"{key} c"])
    return machine.done(make.put_staged(bucket, key, body, 3 * len(f"{key} a"))).index


def in_large_parts(machine: Machine, bucket: BucketId, key: str) -> None:
    upload, size = machine.upload(bucket, key), len(f"{key} 1")
    for number in (1, 2):
        body = machine.staged([f"{key} {number}"])
        machine.done(replace(make.part(bucket, key, upload, number), body=body, size=size))
    machine.done(make.complete(bucket, key, upload, 2, [(1, size), (2, size)]))


def filled() -> Machine:
    """The blobs of everything that is deleted, left over or unfinished begin with `gone`, or are third parts."""
    machine = Machine().initialised()
    machine.done(CreateUser(ANN, "ann", ""))
    plain, versioned, with_trash = (machine.bucket(name) for name in ("plain", "versioned", "trash"))
    machine.done(SetTrash(with_trash, 7))
    machine.done(make.put(versioned, "history", "null version"))
    machine.done(SetVersioning(versioned, Versioning.ENABLED))
    for bucket in (plain, versioned, with_trash):
        for number in range(2):
            machine.done(make.put(bucket, "history", f"version {number}"))
        machine.done(make.put(bucket, "hidden", "shared"))
        machine.done(make.delete(bucket, "hidden"))
        machine.done(make.copy(bucket, "copy", "large", large(machine, bucket, "large")))
        machine.in_parts(bucket, "parts")
        in_large_parts(machine, bucket, "large parts")
        machine.done(make.part(bucket, "open", machine.upload(bucket, "open"), 1, "open part"))
    large(machine, plain, "saved large")
    for name in ("monday", "tuesday"):
        machine.done(make.put(plain, "saved", name))
        machine.done(CreateSnapshot(plain, name))
    machine.done(make.put(plain, "saved", "gone saved"))
    machine.done(make.delete(plain, "saved large"))
    deleted = machine.done(CreateSnapshot(plain, "deleted")).index
    machine.done(make.delete(plain, "saved"))
    machine.done(DeleteSnapshot(plain, "deleted", deleted))
    machine.done(make.delete(with_trash, "parts"))
    large(machine, plain, "gone large")
    in_large_parts(machine, plain, "gone parts")
    for key in ("gone large", "gone parts"):
        machine.done(make.delete(plain, key))
    machine.staged(["gone unfinished"])
    return machine
