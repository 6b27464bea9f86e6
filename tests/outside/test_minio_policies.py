"""Random policies and requests at a real MinIO and here: `make minio-policies`.

Nothing is allowed here that MinIO denies. What is denied here and allowed there is of a kind that the manual lists.
"""

import json
import os
import shlex
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Final

import pytest
from botocore.credentials import Credentials

from mys3d.policy.minio import translate_bucket
from tests.clients import mc
from tests.clients.cache import conda
from tests.harness.software import SECOND, TODAY, released
from tests.harness.waiting import eventually
from tests.outside import nodes, stores
from tests.outside.policy_cases import Case, random_case
from tests.outside.policy_requests import GROUP, KINDS, SERVICE_ACCOUNT, TAGS, USER, Ask, Server
from tests.policy.from_minio import EVERYTHING, allow, deny, text_with

pytestmark = pytest.mark.campaign
CASES_COUNT: Final = 2000
MANUAL: Final = Path(__file__).parents[2] / "docs" / "access" / "minio-policies.md"


def _has(case: Case, effect: str, field: str, value: str = "") -> bool:
    fitting = (each[field] for each in case.statements if each["Effect"] == effect and field in each)
    return any(not value or value in each for each in fitting)


def _asks_for_tags(case: Case) -> bool:
    return any("ObjectTag" in json.dumps(each.get("Condition")) for each in case.statements)


def _reads_tagged(ask: Ask) -> bool:
    key = ask.source.partition("/")[2] if "Copy" in ask.kind else ask.key if "Attributes" in ask.kind else ""
    return bool(TAGS.get(key))


def _denies_deleting_versions(case: Case) -> bool:
    names = ("s3:DeleteObjectVersion", "s3:Delete*", "s3:*", "*")
    return _has(case, "Deny", "NotAction") or any(_has(case, "Deny", "Action", each) for each in names)


# What is denied here and allowed at MinIO, by the words with which the manual's list begins each kind.
DOCUMENTED: Final[Mapping[str, Callable[[Case, Ask], bool]]] = {
    "Administration through `NotAction`": lambda case, ask: "admin" in ask.kind and _has(case, "Allow", "NotAction"),
    "Tags of the source": lambda case, ask: _asks_for_tags(case) and _reads_tagged(ask),
    "Shortening a retention": lambda _, ask: ask.kind == "PutObjectRetention that shortens",
    "Unsigned requests for the bucket policy": lambda case, ask: (
        case.caller == "anonymous" and ask.kind in ("GET ?policy", "PutBucketPolicy", "DeleteBucketPolicy")
    ),
    "Unsigned multipart uploads": lambda case, ask: case.caller == "anonymous" and ask.kind == "CreateMultipartUpload",
    "Sharing with a session or a limited service account": lambda case, ask: (
        "limit" in case.policies and ask.kind in ("PutBucketPolicy", "DeleteBucketPolicy")
    ),
    "Unsigned deletion of a version": lambda case, ask: (
        case.caller == "anonymous"
        and ask.kind.startswith(("DeleteObject of a version", "DeleteObjects of a version"))
        and _denies_deleting_versions(case)
    ),
    'An Allow of `"Action": "*"`': lambda case, _: "user" in case.policies and _has(case, "Allow", "Action", "*"),
}


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[tuple[Server, Server]]:
    with (
        stores.running("minio") as store,
        nodes.cluster(tmp_path, {}) as (node,),
        closing(Server(store.url, Credentials(store.access_key, store.secret_key))) as minio,
        closing(Server(node.s3, Credentials(*nodes.KEYS))) as ours,
    ):
        ours.do("PUT", "first")  # MinIO was started with this bucket
        for server in (minio, ours):
            server.fill()
            for holder, name in (("user", "ann"), ("group", GROUP)):
                assert server.admin("PUT", "add-canned-policy", Case("", {}, []).text(""), name=holder).status == 200
                query = {"policyName": holder, "userOrGroup": name, "isGroup": json.dumps(holder == "group")}
                assert server.admin("PUT", "set-user-or-group-policy", **query).status < 300
        yield minio, ours


def _set_up(server: Server, case: Case, *, is_ours: bool) -> tuple[Credentials | None] | None:
    """Store the policies of a case. Returns who sends its requests; None: the server refuses a policy."""
    if case.caller == "anonymous":
        text = translate_bucket(case.text("bucket"), "data") if is_ours else case.text("bucket")  # as the import does
        return (None,) if server.put_bucket_policy("data", text).status < 300 else None
    if any(
        server.admin("PUT", "add-canned-policy", case.text(each), name=each).status != 200 for each in ("user", "group")
    ):
        return None
    if case.caller == "session":
        session = server.assume_role(case.text("limit"))
        return None if session is None else (session,)
    if case.caller == "user":
        return (USER,)
    change = {"newPolicy": json.loads(case.text("limit"))}
    answer = server.admin("POST", "update-service-account", change, accessKey="ann-service")
    return (SERVICE_ACCOUNT,) if answer.status < 300 else None


def _compare(minio: Server, ours: Server, case: Case, counts: Counter[str]) -> Iterator[str]:
    """Run a case that MinIO accepts, and yield what is wrong."""
    there = _set_up(minio, case, is_ours=False)
    if there is None:
        counts["cases that MinIO refuses, which are replaced"] += 1
        return
    here = _set_up(ours, case, is_ours=True)
    assert here is not None, f"MinIO accepts these policies: {case}"
    counts["cases"] += 1
    for ask in case.asks:
        expected, actual = KINDS[ask.kind](minio, there[0], ask), KINDS[ask.kind](ours, here[0], ask)
        kind = next((words for words, fits in DOCUMENTED.items() if fits(case, ask)), None)
        if actual == expected:
            counts["allowed by both" if actual else "denied by both"] += 1
        elif actual < expected and kind is not None:
            counts[f"denied here alone: {kind}"] += 1
        else:
            yield f"MinIO {sorted(expected)}, here {sorted(actual)}: {case.caller} {ask} {json.dumps(case.policies)}"
    if case.caller == "anonymous":
        for server in (minio, ours):
            assert server.put_bucket_policy("data", "").status < 300


def test_the_manual_lists_each_kind_of_request_that_is_denied_here_alone() -> None:
    assert [words for words in DOCUMENTED if f"**{words}" not in MANUAL.read_text()] == []


def test_nothing_is_allowed_that_minio_denies(servers: tuple[Server, Server]) -> None:
    seed = int(os.environ.get("MYS3D_CAMPAIGN_SEED") or Random().randrange(1_000_000))
    wanted = round(CASES_COUNT * float(os.environ.get("MYS3D_CAMPAIGN_SCALE") or 1))
    print(f"\nseed {seed}")
    random, counts = Random(seed), Counter[str]()
    wrong: list[str] = []
    while counts["cases"] < wanted:
        wrong += _compare(*servers, random_case(random), counts)
    print(*(f"{count:6} {name}" for name, count in sorted(counts.items())), *sorted(wrong, key=len)[:30], sep="\n")
    assert len(wrong) == 0
    assert min(counts["allowed by both"], counts["denied by both"]) > wanted, "the cases decide both ways"


def _mc(folder: Path, url: str) -> Callable[..., subprocess.CompletedProcess[str]]:
    """The real `mc`, with root's alias `m`."""
    program, home = conda(f"minio-client={mc.VERSION}") / "mc", folder / "mc"
    home.mkdir()
    (home / "config.json").write_text('{"version": "10", "aliases": {}}')  # or it writes aliases of public servers
    alias = url.replace("//", f"//{':'.join(nodes.KEYS)}@")
    settings = {"HOME": str(folder), "MC_CONFIG_DIR": str(home), "MC_UPDATE": "off", "MC_HOST_m": alias}
    return lambda *words: subprocess.run(
        [program, *words], env=os.environ | settings, capture_output=True, text=True, check=False, timeout=120
    )


def test_mc_edits_an_imported_bucket_policy_without_locking_root_out(tmp_path: Path) -> None:
    closed = deny("s3:*", "data/home/*", Principal={"AWS": ["*"]})
    with nodes.cluster(tmp_path, {}) as (node,), closing(Server(node.s3, Credentials(*nodes.KEYS))) as server:
        server.fill()
        run = _mc(tmp_path, node.s3)
        assert server.put_bucket_policy("data", translate_bucket(text_with(closed), "data")).status == 204
        for access, status in (("download", 200), ("private", 403)):
            assert run("anonymous", "set", access, "m/data").returncode == 0
            assert [server.send(None, "GET", f"data/{key}").status for key in ("a.txt", "home/ann/n")] == [status, 403]
            server.do("GET", "data/home/ann/n")


def test_policies_of_release_0_2_keep_their_meaning_until_the_remedies_of_the_doctor(tmp_path: Path) -> None:
    file, other = tmp_path / "weak.json", tmp_path / "other.json"
    file.write_text(text_with(EVERYTHING, deny("s3:GetObject", "data/*")))
    other.write_text(text_with(allow("s3:*"), deny("s3:DeleteObject")))
    with (
        nodes.cluster(tmp_path, {}, {}, software=released(SECOND, tmp_path / "0.2")) as (one, two),
        closing(Server(one.s3, Credentials(*nodes.KEYS))) as server,
    ):
        run = _mc(tmp_path, one.s3)
        server.fill()

        def succeeds(line: str) -> str:
            done = run(*shlex.split(line))
            assert done.returncode == 0, done
            return done.stdout

        def reads_version(who: Credentials) -> bool:
            return server.send(who, "GET", "data/a.txt", {"versionId": server.versions["data", "a.txt"]}).status == 200

        def remedies() -> list[str]:
            warnings = json.loads(TODAY.run("doctor", "--json", data=one.data).stdout)["warnings"]
            return [each.rpartition(": ")[2] for each in warnings if "at MinIO" in each]

        succeeds(f"admin policy create m weak {file}")
        succeeds("admin policy attach m weak --user ann")
        succeeds(f"admin accesskey edit m ann-service --policy {file}")
        one.stop()
        one.start(software=TODAY)
        one.wait_until_ready()
        succeeds(f"admin policy create m weak {file}")
        refusal = server.admin("PUT", "add-canned-policy", other.read_text(), name="other")
        assert (refusal.status, "upgrade n2 first" in refusal.text) == (503, True)
        nodes.restart([one, two], {})
        assert reads_version(USER)
        assert reads_version(SERVICE_ACCOUNT)
        of_policy, of_key = eventually(
            lambda: "upgrade" not in str(one.status()["problems"]) and remedies(), 60, "both"
        )
        succeeds(of_key.removeprefix("mc ").replace("ALIAS", "m").replace("FILE", str(file)))
        assert (reads_version(USER), reads_version(SERVICE_ACCOUNT)) == (True, False)
        line = of_policy.replace("mys3d ", shlex.join(TODAY.words()) + " ")
        subprocess.run(["sh", "-c", line], env=TODAY.environment(MYS3D_DATA=str(one.data)), check=True, timeout=120)
        assert (reads_version(USER), remedies()) == (False, [])
        shown = json.loads(succeeds("--json admin policy info m weak"))["policyInfo"]["Policy"]
        assert shown == json.loads(file.read_text())
