"""`mys3d server` beside a real MinIO, with the same arguments and variables. Run by `make minio-habits`.

The first half expects the same of both. The second half has each row of "Access that differs" in
docs/start/from-minio.md.
"""

import base64
import hashlib
import io
import json
import os
import re
import shlex
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from uuid import uuid4

import boto3
import pytest
import urllib3
from botocore import UNSIGNED
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from mys3d.cli.bench.launch import is_ok
from tests.clients.cache import conda
from tests.clients.mc import VERSION as MC_VERSION
from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.outside.stores import PACKAGES

pytestmark = pytest.mark.campaign

ROOT, SECRET = ("the-root", "secret-of-the-root"), "secret-of-a-user"
KMS = {"MINIO_KMS_SECRET_KEY": f"my-key:{base64.b64encode(os.urandom(32)).decode()}"}
PAGE, PLACEHOLDER = "https://app.example.org", "arn:xxx:xxx:xxx:xxxx"
GATEWAY_WAS_USED = re.compile(r"^mys3d_gateway_requests_total\S* [1-9]", re.MULTILINE)
Keys = tuple[str, ...]  # access key, secret, and the token of a session


@dataclass(frozen=True)
class Server:
    """A running MinIO or mys3d."""

    is_minio: bool
    url: str
    folder: Path

    def either(self, *, minio: object, mys3d: object) -> object:
        return minio if self.is_minio else mys3d

    def client(self, service: str = "s3", keys: Keys = ROOT, region: str = "us-east-1") -> Any:
        config = Config(
            signature_version="s3v4" if service == "s3" else "v4",
            request_checksum_calculation="when_required",
            retries={"total_max_attempts": 1},
        )
        return boto3.session.Session(*keys, region_name=region).client(service, endpoint_url=self.url, config=config)

    def send(
        self,
        method: str,
        path: str,
        body: bytes = b"",
        keys: Keys | None = ROOT,
        region: str = "us-east-1",
        **more: str,
    ) -> Any:
        """One request, which no SDK repeats for another region. `keys` None: unsigned. `more`: headers."""
        headers = {name.replace("_", "-"): value for name, value in more.items()}
        request = AWSRequest(method, self.url + path, data=body, headers=headers)
        if keys is not None:
            S3SigV4Auth(Credentials(*keys), "s3", region).add_auth(request)
        encoded = {name: value.encode() for name, value in request.headers.items()}
        with urllib3.PoolManager() as pool:  # MinIO closes connections after some refusals
            return pool.request(method, request.url, body=body, headers=encoded, retries=False)

    def try_mc(self, line: str, keys: Keys = ROOT) -> subprocess.CompletedProcess[str]:
        """Run `mc`; the alias of this server is `s`."""
        host = self.url.replace("//", f"//{keys[0]}:{keys[1]}@")
        variables = {"MC_CONFIG_DIR": str(self.folder / "mc"), "MC_UPDATE": "off", "MC_HOST_s": host}
        words = [str(conda(f"minio-client={MC_VERSION}") / "mc"), *shlex.split(line)]
        return subprocess.run(
            words, env=clean_environment() | variables, cwd=self.folder, stdin=subprocess.DEVNULL,
            capture_output=True, text=True, timeout=60, check=False,
        )  # fmt: skip

    def mc(self, line: str, keys: Keys = ROOT) -> str:
        done = self.try_mc(line, keys)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def bucket(self) -> str:
        """A new bucket with the object `k`."""
        name = f"b-{uuid4().hex[:12]}"
        self.client().create_bucket(Bucket=name)
        self.client().put_object(Bucket=name, Key="k", Body=b"data")
        return name

    def user(self, policy: str = "", name: str = "") -> Keys:
        name = name or f"u-{uuid4().hex[:12]}"
        self.mc(f"admin user add s '{name}' {SECRET}")
        if policy:
            self.mc(f"admin policy attach s '{policy}' --user '{name}'")
        return name, SECRET

    def policy(self, name: str, **statement: object) -> str:
        (self.folder / "policy.json").write_text(document(**statement))
        self.mc(f"admin policy create s '{name}' policy.json")
        return name

    def session(self, keys: Keys, arn: str = PLACEHOLDER, **more: object) -> Keys:
        made = self.client("sts", keys, "auto").assume_role(RoleArn=arn, RoleSessionName="test", **more)["Credentials"]
        return made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"]

    def reads(self, bucket: str, keys: Keys | None, **headers: str) -> bool:
        answer = self.send("GET", f"/{bucket}/k", keys=keys, **headers)
        assert answer.status != 404, answer.data
        return bool(answer.status == 200 and answer.data == b"data")


def document(**statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | statement]})


def reading(*buckets: str) -> dict[str, object]:
    return {"Action": ["s3:GetObject"], "Resource": [f"arn:aws:s3:::{bucket}/*" for bucket in buckets]}


def works(call: Callable[[], object]) -> bool:
    try:
        call()
    except ClientError:
        return False
    return True


@contextmanager
def running(is_minio: bool, folder: Path, **variables: str) -> Iterator[Server]:
    port = free_port_run(1)
    (folder / "mc").mkdir(exist_ok=True)
    (folder / "mc" / "config.json").write_text('{"version": "10", "aliases": {}}')  # or mc adds public servers
    program = [str(conda(PACKAGES["minio"]) / "minio")] if is_minio else [sys.executable, "-m", "mys3d"]
    settings = {
        "MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1], "MINIO_BROWSER": "off", "MINIO_UPDATE": "off",
        "HOME": str(folder), "MYS3D_STATE": str(folder / "state"),
    }  # fmt: skip
    words = [*program, "server", str(folder / "data"), "--address", f"127.0.0.1:{port}"]
    environment = clean_environment() | settings | variables
    with (
        (folder / "log").open("ab") as log,
        subprocess.Popen(words, env=environment, cwd=folder, stdout=log, stderr=log) as process,
    ):
        try:
            eventually(lambda: is_ok(port, "/minio/health/cluster"), START_SECONDS, "the server is ready")
            yield Server(is_minio, f"http://127.0.0.1:{port}", folder)
        finally:
            process.terminate()


Start = Callable[..., AbstractContextManager[Server]]
BOTH = {"params": [True, False], "ids": ["minio", "mys3d"]}


@pytest.fixture(scope="module", **BOTH)
def server(request: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with running(request.param, tmp_path_factory.mktemp("server"), **KMS) as started:
        yield started


@pytest.fixture(**BOTH)
def start(request: Any, tmp_path: Path) -> Start:
    """Starts a server of its own, each time on the same directory."""
    return partial(running, request.param, tmp_path)


class Receiver(BaseHTTPRequestHandler):
    """A webhook, and an access management plugin that denies everything."""

    def do_HEAD(self) -> None:
        self.send_response(200)
        self.end_headers()

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.received.append((self.headers.get("Authorization"), body))
        self.do_HEAD()
        self.wfile.write(b'{"result": false}')


@pytest.fixture
def receiver() -> Iterator[Any]:
    with ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as http:
        http.received, http.url = [], f"http://127.0.0.1:{http.server_port}/"
        thread = threading.Thread(target=http.serve_forever)
        thread.start()
        yield http
        http.shutdown()
        thread.join()


@pytest.mark.parametrize("region", ["us-east-1", "eu-west-1", "auto"])
def test_any_region_works_in_locations_signatures_links_and_forms(server: Server, region: str) -> None:
    s3, bucket = server.client(region=region), f"in-{region}"
    s3.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": region})
    assert server.send("PUT", f"/{bucket}/k", b"data", region="elsewhere").status == 200
    link = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    assert urllib3.request("GET", link).data == b"data"
    form = s3.generate_presigned_post(bucket, "posted")
    assert urllib3.request("POST", form["url"], fields=form["fields"] | {"file": ("f", b"data")}).status == 204
    kept = server.either(minio=None, mys3d="eu-west-1") if region == "eu-west-1" else None
    assert s3.get_bucket_location(Bucket=bucket)["LocationConstraint"] == kept
    assert server.mc(f"cat s/{bucket}/posted") == "data"


def test_a_configured_region_is_a_location_and_other_regions_are_refused(start: Start) -> None:
    with start(MINIO_REGION="us-east-1") as server:
        server.client().create_bucket(Bucket="here", CreateBucketConfiguration={"LocationConstraint": "us-east-1"})
        assert server.send("PUT", "/here/k", b"data", region="auto").status == 400


@pytest.mark.parametrize("arn", [PLACEHOLDER, "arn:minio:iam:::role/x", "arn:aws:iam::123456789012:role/x"])
def test_a_placeholder_gives_what_both_the_user_and_the_session_policy_allow(server: Server, arn: str) -> None:
    both, of_user, of_session = server.bucket(), server.bucket(), server.bucket()
    user = server.user(server.policy(both, **reading(both, of_user)))
    session = server.session(user, arn, Policy=document(**reading(both, of_session)))
    assert [server.reads(bucket, session) for bucket in (both, of_user, of_session)] == [True, False, False]


def test_pages_may_call_sts_and_ask_for_missing_buckets(server: Server) -> None:
    for method, path in (("POST", "/"), ("GET", "/"), ("PUT", "/missing")):
        asked = {"Access_Control_Request_Method": method, "Access_Control_Request_Headers": "authorization"}
        preflight = server.send("OPTIONS", path, keys=None, Origin=PAGE, **asked)
        assert preflight.status in (200, 204)
        assert preflight.headers["Access-Control-Allow-Origin"] in ("*", PAGE)
    sts = server.client("sts", server.user("readonly"))
    sts.meta.events.register("before-sign", lambda request, **_: request.headers.add_header("Origin", PAGE))
    answer = sts.assume_role(RoleArn=PLACEHOLDER, RoleSessionName="page")["ResponseMetadata"]
    assert answer["HTTPHeaders"]["access-control-allow-origin"] in ("*", PAGE)
    assert server.send("GET", "/missing", Origin=PAGE).headers["Access-Control-Allow-Origin"] in ("*", PAGE)


def test_probes_get_the_answers_that_scripts_wait_for(server: Server) -> None:
    for path in ("/", "/health", "/minio/login"):
        answer = server.send("GET", path, keys=None)
        assert answer.status == 403 and b"<Code>AccessDenied<" in answer.data
    assert server.send("OPTIONS", "/", keys=None).status == 200


def test_a_public_bucket_takes_unsigned_parts_and_names_for_downloads(server: Server) -> None:
    bucket = server.bucket()
    server.mc(f"anonymous set public s/{bucket}")
    stranger = boto3.client("s3", "us-east-1", endpoint_url=server.url, config=Config(signature_version=UNSIGNED))
    body = os.urandom(9 * 2**20)
    stranger.upload_fileobj(io.BytesIO(body), bucket, "large")
    answer = server.send("GET", f"/{bucket}/large?response-content-disposition=attachment%3Bfilename%3Da", keys=None)
    assert answer.data == body and answer.headers["content-disposition"] == "attachment;filename=a"


def test_empty_and_unused_fields_are_ignored_and_bucket_tags_get_200(server: Server) -> None:
    bucket = server.bucket()
    assert server.send("GET", f"/{bucket}/k?versionId=").data == b"data"
    assert server.send("GET", f"/{bucket}?encoding-type=").status == 200
    assert server.send("PUT", f"/{bucket}/k", b"data", x_amz_acl="", x_amz_storage_class="").status == 200
    assert server.client("sts").assume_role(RoleArn=PLACEHOLDER, RoleSessionName="for: a/b")["Credentials"]
    tagged = server.client().put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    assert tagged["ResponseMetadata"]["HTTPStatusCode"] == 200


def test_roots_key_in_the_file_may_have_blanks_a_hash_and_any_letters(start: Start, tmp_path: Path) -> None:
    keys = "the root/a=b&c", "grüne Wiese #1"
    (tmp_path / "minio.env").write_text(f"MINIO_ROOT_USER={keys[0]}\nMINIO_ROOT_PASSWORD={keys[1]}\n")
    with start(MINIO_CONFIG_ENV_FILE="minio.env") as server:
        s3 = server.client(keys=keys)
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="k", Body=b"data")
        link = s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "k"})
        assert urllib3.request("GET", link).data == b"data"
        assert server.reads("photos", server.session(keys))
        assert not server.reads("photos", (keys[0], "grüne Wiese"))
        server.mc(f"alias set root {server.url} '{keys[0]}' '{keys[1]}'")
        server.mc("admin user add root ann 'grüne Wiese #2'")
        server.mc("admin policy attach root readonly --user ann")
        assert server.reads("photos", ("ann", "grüne Wiese #2"))


def test_values_that_have_no_effect_do_not_prevent_the_start_or_open_anything(start: Start) -> None:
    variables = {
        "MINIO_DOMAIN": "localhost:9000", "MINIO_BROWSER": "disabled", "MINIO_PROMETHEUS_AUTH_TYPE": '"public"',
        "MINIO_API_CORS_ALLOW_ORIGIN": "app.example.org,*.example.net", "MINIO_CONSOLE_ADDRESS": ":0",
    }  # fmt: skip
    with start(**variables) as server:
        assert server.send("GET", "/minio/v2/metrics/cluster", keys=None).status == 403
        answers = [server.send("GET", "/", Origin=origin) for origin in (PAGE, "https://a.example.net")]
        assert ["access-control-allow-origin" in answer.headers for answer in answers] == [False, True]


def test_lifecycle_rules_may_have_the_root_element_of_older_go_sdks(server: Server) -> None:
    rule = "<Rule><ID>old</ID><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
    bucket, body = server.bucket(), f"<BucketLifecycleConfiguration>{rule}</BucketLifecycleConfiguration>".encode()
    digest = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
    assert server.send("PUT", f"/{bucket}?lifecycle", body, Content_MD5=digest).status == 200
    assert server.client().get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"][0]["ID"] == "old"


def test_the_key_of_the_variable_serves_bucket_rules_and_requests(server: Server) -> None:
    s3, bucket = server.client(), server.bucket()
    assert s3.put_object(Bucket=bucket, Key="asked", ServerSideEncryption="aws:kms")["SSEKMSKeyId"].endswith("my-key")
    server.mc(f"encrypt set sse-kms my-key s/{bucket}")
    assert s3.put_object(Bucket=bucket, Key="by-rule", Body=b"data")["SSEKMSKeyId"].endswith("my-key")
    assert "my-key" in json.loads(server.mc("admin kms key list s --json"))["keys"]
    status = json.loads(server.mc("admin kms key status s --json"))
    assert (status["keyId"], status.get("encryptionError"), status.get("decryptionError")) == ("my-key", None, None)


def test_automatic_encryption_that_is_added_later_leaves_no_plain_text_on_the_disk(start: Start) -> None:
    plain, hidden = uuid4().hex.encode(), uuid4().hex.encode()
    with start() as server:
        bucket = server.bucket()
        server.client().put_object(Bucket=bucket, Key="before", Body=plain * 1000)
    with start(MINIO_KMS_AUTO_ENCRYPTION="on", **KMS) as server:
        s3 = server.client()
        for key, repeats in (("small", 1), ("medium", 1000), ("parts", 300_000)):
            s3.upload_fileobj(io.BytesIO(hidden * repeats), bucket, key)
            assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == hidden * repeats
        form = s3.generate_presigned_post(bucket, "posted")
        urllib3.request("POST", form["url"], fields=form["fields"] | {"file": ("f", hidden)})
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/before")
        for key in ("small", "medium", "parts", "posted", "copy"):
            assert s3.head_object(Bucket=bucket, Key=key)["ServerSideEncryption"] == "aws:kms", key
    stored = [path.read_bytes() for path in (server.folder / "data").rglob("*") if path.is_file()]
    assert (any(plain in each for each in stored), any(hidden in each for each in stored)) == (True, False)
    assert KMS["MINIO_KMS_SECRET_KEY"].partition(":")[2] not in (server.folder / "log").read_text()


@pytest.mark.parametrize("name", ["ann lee", "svc:backup", "zoë"])
def test_users_groups_and_policies_have_free_names(server: Server, name: str) -> None:
    bucket, user = server.bucket(), server.user(name=name)
    server.mc(f"admin group add s '{name}' '{name}'")
    assert not server.reads(bucket, user)
    server.mc(f"admin policy attach s '{server.policy(name, **reading(bucket))}' --group '{name}'")
    assert server.reads(bucket, user)
    link = server.client(keys=user).generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    assert urllib3.request("GET", link).data == b"data"


def test_users_that_differ_in_case_are_two(server: Server) -> None:
    bucket, users = server.bucket(), (server.user("readonly", "Bob"), server.user(name="bob"))
    assert [server.reads(bucket, user) for user in users] == [True, False]


def test_a_disabled_group_takes_all_access_from_its_members(server: Server) -> None:
    bucket, user = server.bucket(), server.user("readonly")
    server.mc(f"admin group add s paused {user[0]}")
    for command, reads in (("disable", False), ("enable", True)):
        server.mc(f"admin group {command} s paused")
        assert json.loads(server.mc("admin group info s paused --json"))["groupStatus"] == f"{command}d"
        assert server.reads(bucket, user) == reads


def test_a_user_replaces_its_own_secret_and_is_not_removed_as_a_service_account(server: Server) -> None:
    bucket, user = server.bucket(), server.user("readonly")
    server.mc(f"admin user add s {user[0]} another-secret", user)
    server.try_mc(f"admin user svcacct remove s {user[0]}")
    assert [server.reads(bucket, keys) for keys in (user, (user[0], "another-secret"))] == [False, True]


def test_a_webhook_of_mc_admin_config_gets_events(start: Start, receiver: Any) -> None:
    with start() as server:
        server.mc(f"admin config set s notify_webhook:1 endpoint={receiver.url} 'auth_token=Bearer abc' queue_limit=0")
    with start() as server:
        bucket = server.bucket()
        assert receiver.url in server.mc("admin config get s notify_webhook:1")
        server.mc(f"event add s/{bucket} arn:minio:sqs::1:webhook --event put")
        server.client().put_object(Bucket=bucket, Key="announced")
        eventually(lambda: any(b"announced" in body for _, body in receiver.received), 30, "the event arrives")
        assert {token for token, body in receiver.received if b"announced" in body} == {"Bearer abc"}
        server.mc(f"event remove s/{bucket} --force")
        server.mc("admin config reset s notify_webhook:1")


@pytest.mark.parametrize(
    "line",
    [
        "admin accesskey sts-revoke s ann --all", "admin config export s", "admin config history s",
        "admin config set s api requests_max=1", "admin decommission status s", "admin heal -r s/bucket",
        "admin rebalance status s", "admin replicate info s", "admin user sts info s KEY", "batch list s",
        "admin logs s", "idp ldap list s", "idp openid list s",
    ],
)  # fmt: skip
@pytest.mark.parametrize("server", [False], ids=["mys3d"], indirect=True)
def test_calls_without_a_meaning_here_name_our_way(server: Server, line: str) -> None:
    done = server.try_mc(line)
    assert done.returncode == 1
    assert "mys3d does not answer this call of MinIO" in done.stderr
    assert "mys3d help" not in done.stderr


def test_differs_acls_make_objects_and_listings_public(server: Server) -> None:
    s3, bucket = server.client(), server.bucket()
    s3.put_object(Bucket=bucket, Key="k", Body=b"data", ACL="public-read")
    s3.create_bucket(Bucket=f"{bucket}-listed", ACL="public-read")
    assert server.reads(bucket, None) == (not server.is_minio)
    assert server.send("GET", f"/{bucket}-listed", keys=None).status == server.either(minio=403, mys3d=200)
    if not server.is_minio:
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
        s3.put_object(Bucket=bucket, Key="k", Body=b"data", ACL="public-read")
        assert not server.reads(bucket, None)


def test_differs_a_bucket_policy_also_denies_and_allows_signed_requests(server: Server) -> None:
    s3, bucket, reader, other = server.client(), server.bucket(), server.user("readonly"), server.user()
    s3.put_bucket_policy(Bucket=bucket, Policy=document(Effect="Deny", Principal="*", **reading(bucket)))
    assert [server.reads(bucket, keys) for keys in (ROOT, reader)] == [server.is_minio] * 2
    if not server.is_minio:
        unsigned = {"StringEquals": {"aws:PrincipalType": "Anonymous"}}
        allow = {"Effect": "Allow", "Principal": "*", **reading(bucket)}
        policy = {"Version": "2012-10-17", "Statement": [allow, allow | {"Effect": "Deny", "Condition": unsigned}]}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
        assert [server.reads(bucket, keys) for keys in (ROOT, reader, None)] == [True, True, False]
    named = {"AWS": [f"arn:aws:iam:::user/{other[0]}"]}
    s3.put_bucket_policy(Bucket=bucket, Policy=document(Principal=named, **reading(bucket)))
    assert server.reads(bucket, other) == (not server.is_minio)


def test_differs_forwarded_addresses_count_only_from_known_proxies(start: Start) -> None:
    condition = {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}
    with start() as server:
        bucket = server.bucket()
        policy = document(Principal="*", Condition=condition, **reading(bucket))
        server.client().put_bucket_policy(Bucket=bucket, Policy=policy)
        assert server.reads(bucket, None, X_Forwarded_For="10.1.2.3") == server.is_minio
    with start(MYS3D_PROXIES="127.0.0.1") as server:
        assert server.reads(bucket, None, X_Forwarded_For="10.1.2.3")


def test_differs_sessions(server: Server) -> None:
    bucket, user = server.bucket(), server.user("readonly")
    assert works(lambda: server.session(user, "arn:aws:iam::000000000000:role/missing")) == server.is_minio
    assert works(lambda: server.session(user, DurationSeconds=8 * 86400)) == server.is_minio
    of_root = server.client("sts").assume_role(RoleArn=PLACEHOLDER, RoleSessionName="r1", DurationSeconds=7200)
    assert (of_root["Credentials"]["Expiration"].timestamp() > time.time() + 3700) == server.is_minio
    session = server.session(user)
    server.mc(f"admin user add s {user[0]} another-secret")
    assert server.reads(bucket, session) == server.is_minio


def test_differs_creating_users_is_not_enough_to_replace_their_secrets(server: Server) -> None:
    admin, other = server.user(server.policy("hiring", Action=["admin:CreateUser"])), server.user()
    assert (server.try_mc(f"admin user add s {other[0]} another-secret", admin).returncode == 0) == server.is_minio


def test_differs_root_keeps_its_first_password_and_its_access(start: Start) -> None:
    with start() as server:
        bucket = server.bucket()
    with start(MINIO_ROOT_PASSWORD="another-secret") as server:
        assert [server.reads(bucket, keys) for keys in (ROOT, (ROOT[0], "another-secret"))] == [
            not server.is_minio,
            server.is_minio,
        ]
    with start(MINIO_API_ROOT_ACCESS="off") as server:
        assert server.reads(bucket, ROOT) == (not server.is_minio)


def test_differs_the_data_directory_alone_opens_encrypted_objects(start: Start) -> None:
    with start() as server:
        bucket = server.bucket()
    with start(MINIO_KMS_AUTO_ENCRYPTION="on", **KMS) as server:
        server.client().put_object(Bucket=bucket, Key="k", Body=b"data")
    with start() as server:
        assert server.reads(bucket, ROOT) == (not server.is_minio)


def test_differs_no_plugin_is_asked(start: Start, receiver: Any) -> None:
    with start() as server:
        bucket, user = server.bucket(), server.user("readonly")
    with start(MINIO_POLICY_PLUGIN_URL=receiver.url) as server:
        assert server.reads(bucket, user) == (not server.is_minio)


def test_gateways_and_a_node_that_was_started_otherwise_keep_the_promises(tmp_path: Path) -> None:
    folders = [tmp_path / name for name in ("first", "second")]
    for folder in folders:
        folder.mkdir()
    statuses: set[int] = set()  # boto3 would sign again for another region
    variables = {"MINIO_KMS_AUTO_ENCRYPTION": "on", "MYS3D_GATEWAYS": "1", "MYS3D_METRICS_OPEN": "true", **KMS}
    with running(False, folders[0], MYS3D_NAME="first", **variables) as first:
        s3 = first.client(region="auto")
        s3.meta.events.register("needs-retry", lambda response, **_: statuses.add(response[0].status_code))
        s3.create_bucket(Bucket="shared", CreateBucketConfiguration={"LocationConstraint": "auto"})
        metrics = f"http://127.0.0.1:{int(first.url.rpartition(':')[2]) + 1}/metrics"

        def has_used_the_gateway() -> bool:
            with ThreadPoolExecutor(8) as pool:
                answers = list(pool.map(lambda n: s3.put_object(Bucket="shared", Key=f"k{n}"), range(64)))
            assert {each["SSEKMSKeyId"] for each in answers} == {"my-key"}
            return GATEWAY_WAS_USED.search(urllib3.request("GET", metrics).data.decode()) is not None

        eventually(has_used_the_gateway, START_SECONDS, "the gateway serves uploads")
        assert statuses == {200}
        words = [sys.executable, "-m", "mys3d", "token", "--data", str(folders[0] / "data")]
        token = subprocess.check_output(words, env=clean_environment(), text=True).strip()
        joining = {"MYS3D_NAME": "second", "MYS3D_TOKEN": token, "MYS3D_MINIO_COMPATIBLE": "false"}
        with running(False, folders[1], **joining) as second:
            assert second.client().put_object(Bucket="shared", Key="k", Body=b"data")["SSEKMSKeyId"] == "my-key"
            assert second.send("GET", "/shared/k", region="auto").headers["x-amz-bucket-region"] == "us-east-1"
            assert first.send("GET", "/shared/k", region="auto").data == b"data"
