"""Rules about encryption that hold whatever a node believed."""

from typing import Any

from msgspec.structs import replace

from mys3d import limits
from mys3d.config.cluster_settings import AutoEncryption
from mys3d.errors import Reason
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.model.objects import Content, Sealing
from mys3d.registry import buckets, versions
from mys3d.registry.commands import ChangeSettings, CopyObject, CreateUpload, RewrapVersion
from mys3d.registry.encryption import ENCRYPTION, mismatch

SEALING = Sealing(Method.CLUSTER, "", b"wrapped")


def test_a_bucket_that_encrypts_takes_no_plain_object(machine: Any, make: Any) -> None:
    bucket = machine.bucket("photos")
    put = make.put(bucket, "k", "bytes")
    machine.done(ENCRYPTION.put(bucket, DefaultEncryption(blocked=("SSE-C",))))
    version = machine.done(put).detail.version
    machine.done(ENCRYPTION.put(bucket, DefaultEncryption(Method.CLUSTER)))
    upload = CreateUpload(bucket, "k", bytes(limits.upload_token_bytes), "root", Content(""), "", False)
    for command in (put, upload, CopyObject(bucket, "copy", bucket, "k", version, None)):
        assert machine.do(command).reason is Reason.NOT_ENCRYPTED
    machine.done(replace(upload, sealing=SEALING))


def test_only_an_encrypted_version_that_exists_is_rewrapped(machine: Any, make: Any) -> None:
    bucket = machine.bucket("photos")
    version = machine.done(make.put(bucket, "k", "bytes")).detail.version
    assert machine.do(RewrapVersion(bucket, "k", version, SEALING)).reason is Reason.INVALID_COMMAND
    assert machine.do(RewrapVersion(bucket, "k", version - 1, SEALING)).reason is Reason.NO_SUCH_VERSION
    assert machine.do(RewrapVersion(bucket + 99, "k", version, SEALING)).reason is Reason.NO_SUCH_BUCKET


def test_a_cluster_that_encrypts_all_takes_no_plain_object_from_any_node(machine: Any, make: Any) -> None:
    bucket = machine.bucket("photos")
    assert machine.do(ChangeSettings(default_kms_key="a key")).reason is Reason.INVALID_COMMAND
    machine.done(ChangeSettings(auto_encryption=AutoEncryption.ON))
    upload = CreateUpload(bucket, "k", bytes(limits.upload_token_bytes), "root", Content(""), "", False)
    for command in (make.put(bucket, "k", "bytes"), upload):
        assert machine.do(command).reason is Reason.NOT_ENCRYPTED
    machine.done(replace(upload, sealing=SEALING))


def test_a_restore_names_the_setting_of_the_cluster_that_blocks_it(machine: Any, make: Any) -> None:
    bucket = machine.bucket("photos")
    machine.done(make.put(bucket, "k", "bytes"))
    machine.done(ChangeSettings(auto_encryption=AutoEncryption.ON))
    rows = machine.rows
    assert "auto_encryption" in mismatch(rows, buckets.bucket_by_id(rows, bucket), versions.live(rows, bucket, "k"))
