"""The functional test suites of minio-go and minio-py, and the fields in their sources: `make minio-sdks`.

Both suites use a public server unless they are given an endpoint, so they run in a network namespace that has only
loopback.
"""

import json
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from mys3d.bench.network import private_namespaces
from mys3d.errors import Unavailable
from mys3d.s3.request_fields import COMMON, HARMLESS, REFUSED, REFUSED_CALLS
from mys3d.s3.router import MARKS
from mys3d.s3.table import TABLE, XmlBody
from tests.clients.cache import NotInstallable, conda, go_file_built, go_source, python_source, python_with
from tests.clients.mc import VERSION, Mc
from tests.clients.place import Place
from tests.clients.steps import SCRIPTS
from tests.free_ports import free_port_run
from tests.manual.markdown import ROOT
from tests.operations.request_fields import bound_fields
from tests.system.conftest import start_dev
from tests.web.certificates import write_pair

pytestmark = pytest.mark.campaign

MINIO_GO = "github.com/minio/minio-go/v7@v7.4.1"
MC = "github.com/minio/mc@v0.0.0-20250313080218-cf909e1063a9"
MINIO_PY = "7.2.20"
SUITE_SECONDS = 3600

# Tests that do not pass: what the error says (the suites only report "NA" for a 501), and the words by which
# the manual lists it.
NOT_PASSED = {
    "test_set_get_bucket_versioning": ("NA", "<ExcludedPrefixes>"),
    "test_select_object_content": ("NA", "| SelectObjectContent | Amazon closed"),
    "testGetObjectS3Zip": ("NA", "x-minio-extract"),
    "testObjectAnnotations": ("NA", "and no annotations"),
    "testGetObjectAttributesErrorCases": ("expected NoSuchVersion but got InvalidArgument", "a UUID gets 400"),
    # No refusals: these two expect MinIO's responses where Amazon's differ, and the suite skips the third.
    "testGetObjectACLContext": ('expected "private" but got"public-read-write"', "`x-amz-acl: public-read` on an"),
    "testListMultipartUpload": ("want: minio.ListMultipartUploadsResult", "ListMultipartUploads leaves"),
    "testBucketNotification": ("NA Skipped", "`testBucketNotification`"),
}
MANUAL = (
    "develop/interoperability.md",
    "reference/minio-access.md",
    "reference/minio.md",
    "reference/s3-compatibility.md",
    "reference/s3-request-fields.md",
    "start/from-minio.md",
)


def command_of(suite: str) -> list[str]:
    try:
        if suite == "minio_go":
            return [str(go_file_built(MINIO_GO, "functional_tests.go"))]
        tests = python_source("minio", MINIO_PY) / "tests" / "functional" / "tests.py"
        return [str(python_with(f"minio=={MINIO_PY}")), str(SCRIPTS / "minio_py_suite.py"), str(tests)]
    except NotInstallable as error:
        pytest.skip(str(error))


@contextmanager
def isolated_node(scheme: str, folder: Path) -> Iterator[Place]:
    """Enter a namespace with only loopback, and start a node there that treats regions as `mys3d server` does."""
    settings, trusted = {"MYS3D_MINIO_COMPATIBLE": "true"}, None
    if scheme == "https":
        chain, key = folder / "chain.pem", folder / "key.pem"
        trusted = write_pair(chain, key)
        settings |= {"MYS3D_CERTIFICATE": str(chain), "MYS3D_CERTIFICATE_KEY": str(key)}
    with ExitStack() as stack:
        try:
            stack.enter_context(private_namespaces())
        except Unavailable as reason:
            pytest.skip(str(reason))
        cluster = start_dev(folder / "data", free_port_run(), nodes=1, **settings)
        stack.callback(cluster.stop)
        keys = cluster.facts["access_key"], cluster.facts["secret_key"]
        yield Place(cluster.node(cluster.names[0])["s3"], *keys, trusted, "photos", folder)


def run_suite(command: list[str], scheme: str, folder: Path) -> list[dict[str, str]]:
    """Return the suite's report of each test."""
    with isolated_node(scheme, folder) as place, (folder / "report.jsonl").open("w") as report:
        environment = place.environment() | {
            "SERVER_ENDPOINT": place.host,
            "ACCESS_KEY": place.access_key,
            "SECRET_KEY": place.secret_key,
            "ENABLE_HTTPS": str(int(scheme == "https")),
            "MINT_MODE": "full",
            "RUN_ON_FAIL": "1",
            "TMPDIR": str(folder),
        }
        subprocess.run(command, env=environment, cwd=folder, stdout=report, timeout=SUITE_SECONDS, check=True)
    lines = (folder / "report.jsonl").read_text().splitlines()
    return [found for line in lines if line.startswith("{") and "status" in (found := json.loads(line))]


@pytest.mark.parametrize("scheme", ["http", "https"])
@pytest.mark.parametrize("suite", ["minio_py", "minio_go"])
def test_each_test_of_a_suite_passes_or_gets_a_refusal_that_the_manual_lists(
    suite: str, scheme: str, tmp_path: Path
) -> None:
    reports = run_suite(command_of(suite), scheme, tmp_path)
    passed = sum(report["status"] == "PASS" for report in reports)
    others = Counter(report["name"].partition(":")[2].strip() for report in reports if report["status"] != "PASS")
    print(f"\n{suite} over {scheme}: {passed} passed, {len(others)} did not: {', '.join(others)}")
    manual = "".join((ROOT / "docs" / page).read_text() for page in MANUAL)
    unexplained = []
    for report in (each for each in reports if each["status"] != "PASS"):
        name = report["name"].partition(":")[2].strip()
        said = " ".join(str(report.get(part, "")) for part in ("status", "alert", "message", "error"))
        error, listed = NOT_PASSED.get(name, (None, None))
        if error is None or error not in said or listed not in manual:
            unexplained.append(f"{name}: {said[:300]}")
    assert unexplained == []
    assert passed >= 40


def test_mc_does_what_it_is_asked_or_says_that_it_cannot(tmp_path: Path) -> None:
    try:
        conda(f"minio-client={VERSION}")  # while there is a network
    except NotInstallable as error:
        pytest.skip(str(error))
    with isolated_node("http", tmp_path) as place:
        mc = Mc(place)
        for alias in ("m", "other"):  # between two aliases mc downloads and uploads
            mc.run("alias", "set", alias, place.endpoint, place.access_key, place.secret_key)
        mc.run("mb", "m/photos", "m/mirror")
        mc.run("pipe", "--tags", "a=b c", "m/photos/a.zip", text="PK")
        mc.run("cp", "--preserve", "m/photos/a.zip", "other/photos/copy")
        mc.run("mirror", "--preserve", "m/photos", "other/mirror")
        for name in ("m/photos/copy", "m/mirror/a.zip"):
            assert mc.told("tag", "list", name)[0]["tagset"] == {"a": "b c"}
        for words, said in (
            ("ls --zip m/photos/a.zip/", "x-minio-extract is not implemented"),
            ("cat --zip m/photos/a.zip/file", "501 Not Implemented"),
            ("version enable --exclude-folders m/photos", "ExcludeFolders is not implemented"),
            ("mb --with-lock m/photos", "you already own it"),
        ):
            with pytest.raises(AssertionError, match=said):
                mc.run(*words.split())


# Names in the sources that are no field of a supported request.
OTHER_NAMES = {
    "headers of responses": "x-amz-bucket-region x-amz-delete-marker x-amz-expiration x-amz-id-2 x-amz-object-size "
    "x-amz-request-id x-amz-restore x-amz-tagging-count x-amz-version-id x-minio-error-code x-minio-error-desc "
    "x-minio-lifecycleconfig-updatedat x-minio-replication-ready",
    "of refused operations": "arn node older-than reset-id select-type x-amz-create-session-mode x-amz-object-if-match",
    "inside refused elements": "deletemarker highcompression includeencrypted skipcompressed",
    "sent to other services": "googleaccessid x-minio-deployment-id",
    "part of a chunked body": "x-amz-trailer-signature",
}
_HEADERS = r'"(x-(?:amz|minio)-[a-z0-9-]*[a-z0-9])"'
_GO_QUERIES = r'(?:[vV]alues|query|[pP]arams)\.(?:Set|Add)\("([\w-]+)"'
_GO_ELEMENTS = r'xml:"([A-Z][\w-]*)|\t([A-Z]\w*) +\S+ +`xml:",omitempty'
_PY_QUERIES = r'query(?:_params)?(?:\[|=\{)"([\w-]+)"'
_PY_ELEMENTS = r'Element\(\s*(?:\w+,\s*)?"([\w-]+)"'
# The files of minio-go with the documents of supported requests. Its other documents are responses, or S3 Select.
_GO_DOCUMENTS = ("lifecycle", "replication", "notification", "sse", "cors", "api-bucket-versioning", "api-object-lock")


def names_in(files: list[Path], *patterns: str) -> set[str]:
    assert files
    text = "".join(file.read_text() for file in files if not file.name.endswith(("_test.go", "functional_tests.go")))
    found = (match for pattern in patterns for match in re.finditer(pattern, text, re.I if pattern is _HEADERS else 0))
    return {match[match.lastindex].lower() for match in found}


def test_each_field_in_the_sources_of_the_clients_is_implemented_refused_or_harmless() -> None:
    try:
        go, mc, python = go_source(MINIO_GO), go_source(MC), python_source("minio", MINIO_PY)
    except NotInstallable as error:
        pytest.skip(str(error))
    go_files = [*go.glob("*.go"), *go.glob("pkg/signer/*.go"), *go.glob("pkg/encrypt/*.go")]
    sent = names_in([*go_files, *mc.glob("cmd/client-s3*.go")], _HEADERS, _GO_QUERIES)
    sent |= names_in(list(mc.glob("cmd/*.go")), _HEADERS)
    sent |= names_in([file for file in go.rglob("*.go") if file.stem in _GO_DOCUMENTS], _GO_ELEMENTS)
    py_files = [file for file in python.glob("minio/*.py") if file.stem not in ("select", "minioadmin")]
    sent |= names_in(py_files, _HEADERS, _PY_QUERIES, _PY_ELEMENTS)
    known = {field.name.rpartition("/")[2] for field in bound_fields()} | MARKS
    known |= {name for entry in (*COMMON, *HARMLESS, *REFUSED, *REFUSED_CALLS) for name in entry.names} - {"*"}
    known |= {
        row.payload.place.root for row in TABLE.values() if row.payload and isinstance(row.payload.place, XmlBody)
    }
    unlisted = {name for name in sent if not any(fnmatchcase(name, pattern.lower()) for pattern in known)}
    print(f"\n{len(sent)} names in the sources")
    assert unlisted == {name for names in OTHER_NAMES.values() for name in names.split()}, " ".join(sorted(unlisted))
