"""The most costly requests that the limits allow, in a loop: the node stays awake, and its memory bounded.

Run by `make fuzz-cost`. Needs no root. First each request once, then the most costly ones in a loop, then COUNT random
mixtures of those.
"""

import http.client
import os
import re
import socket
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from random import Random
from typing import Any
from urllib.parse import urlencode

import pytest

import mys3d.iam.exchange  # fills the table
import mys3d.minio.exchange  # noqa: F401 # fills the table
from mys3d import limits
from mys3d.admin.calls import CALLS
from mys3d.bench.measure import resident_bytes_max
from mys3d.bench.sign import Signer
from mys3d.cli.admin_client import ask_any, authorization
from mys3d.cli.nodes import running_nodes
from mys3d.console.frame.visit import PAGES, TOKEN
from mys3d.iam import actions
from mys3d.minio import calls as minio
from mys3d.s3.table import TABLE
from tests.campaigns.checks import Verdict
from tests.campaigns.client import Answer, Connection
from tests.campaigns.cluster import BUCKET, KEYS, Cluster
from tests.campaigns.costly import LINE_BYTES, OFFSET, Pairs, Place, everything, of_extensions
from tests.campaigns.costly_apis import (
    DEEP_KEYS,
    FORM,
    LOCKED,
    PREVIEWED,
    SEARCHED_KEYS,
    Operator,
    of_diffs,
    of_searches,
)
from tests.campaigns.costly_policies import prepare_policies, under_policies
from tests.campaigns.siege import Costly, Siege, Wait, Watch, cpu_seconds, processes, send_once
from tests.free_ports import free_port_run

MIXTURES = 20
BESIEGED = 30  # of the requests that took most CPU
SECONDS = 1.0  # of each
CONNECTIONS = 4
CONNECTIONS_MIXED = (4, 8, 16)
HELD_MS_MAX = 100.0  # of a health check, by the node itself
TRIES = 4  # other load on this machine does not disturb every try
RSS_MIB_MAX = 400.0
SIGNED_FOR = 50  # sieges
SHOWN = 8
SILENT = 200  # clients
KEYS_COUNT = 1_200  # a page, and more
ONCE_CHANGED = 20_000  # keys
OFTEN_CHANGED = 20
ORIGINS = "".join(f"<AllowedOrigin>http://{number}</AllowedOrigin>" for number in range(8))
HEADERS = "".join(f"<AllowedHeader>x-{number}*</AllowedHeader>" for number in range(8))
RULE = f"<CORSRule><AllowedMethod>PUT</AllowedMethod>{ORIGINS}{HEADERS}</CORSRule>"
RULES = f"<CORSConfiguration>{RULE * limits.cors_rules_max}</CORSConfiguration>".encode()
MIB = 1 << 20
# A node must refuse what exceeds its limits, and a mixture has more connections than `limits.zips_max`.
EXPECTED_REFUSALS = frozenset({"503 SlowDown", "503 TooManyZips", "501 NotImplemented", "501"})


@dataclass(frozen=True, slots=True)
class Outcome:
    """The longest waits during one siege."""

    name: str
    wait: Wait
    answers: Counter[str]

    @property
    def held_ms(self) -> float:
        return 1000 * self.wait.held_seconds


def prepare(cluster: Cluster) -> Place:
    """A bucket that is open to everybody, with pages of long keys, an upload of many parts and rules at their limit."""
    port = cluster.places[0].port
    signer = Signer(KEYS, f"127.0.0.1:{port}")

    def ask(method: str, key: str, query: Pairs = (), body: bytes = b"", headers: Pairs = ()) -> Answer:
        head = signer.head(method, f"/{BUCKET}{key}", query=query, headers=headers, length=len(body))
        with closing(Connection("127.0.0.1", port, KEYS)) as connection:
            answer = connection.say(method, head + body)
        assert answer.status == 200, f"{method} {key}: {answer.status} {answer.body[:200]!r}"
        return answer

    ask("PUT", "", [("acl", "")], headers=[("x-amz-acl", "public-read-write")])
    ask("PUT", "", [("cors", "")], RULES)
    ask("PUT", "/small", (), b"x" * 1000, [("x-amz-acl", "public-read")])
    begun = ask("POST", "/big", [("uploads", "")]).body
    upload = begun.partition(b"<UploadId>")[2].partition(b"<")[0].decode()

    def put_part(number: int) -> str:
        return ask("PUT", "/big", [("partNumber", str(number)), ("uploadId", upload)], b"part").etag

    with ThreadPoolExecutor(16) as pool:
        etags = tuple(pool.map(put_part, range(1, limits.parts_max + 1)))
        list(pool.map(lambda number: ask("PUT", f"/{number:04}{'&' * 1_000}"), range(KEYS_COUNT)))
        list(pool.map(lambda key: ask("PUT", f"/{key}"), DEEP_KEYS))
    for number in range(limits.appends_max):
        ask("PUT", "/log", (), b"%0*d" % (LINE_BYTES, number), [(OFFSET, str(number * LINE_BYTES))])
    for key, body in PREVIEWED.items():
        ask("PUT", f"/previews/{key}", (), body)
    data = cluster.places[0].data
    ask_any(data, "POST", "/bucket-create", {"bucket": LOCKED})
    for number in range(limits.snapshots_max - 1):
        ask_any(data, "POST", "/snapshot-create", {"bucket": LOCKED, "name": f"s{number}", "lock_seconds": 86400})
    return Place(port, KEYS, BUCKET, upload, etags, sign_in(cluster))


def sign_in(cluster: Cluster) -> Operator:
    place = cluster.places[0]
    host = f"127.0.0.1:{place.port + 1}"
    with closing(http.client.HTTPConnection(host, timeout=60)) as browser:
        form = urlencode({"access_key": KEYS.access_key, "secret_key": KEYS.secret_key})
        browser.request("POST", "/sign-in", form, {"origin": f"http://{host}", "content-type": FORM})
        answer = browser.getresponse()
        answer.read()
        cookie = "; ".join(each.partition(";")[0] for each in answer.headers.get_all("set-cookie", []))
        browser.request("GET", "/create-bucket", headers={"cookie": cookie})
        token = re.search(rf'name="{TOKEN}" value="([^"]+)"', browser.getresponse().read().decode())
    assert token is not None, "root has signed in to the console"
    return Operator(partial(authorization, running_nodes(place.data)[0]), cookie, token[1])


def sweep(cluster: Cluster, requests: Sequence[Costly]) -> list[tuple[float, Outcome]]:
    """Send each request once while health is checked. Returns the CPU seconds that each took, with its outcome."""
    node = cluster.nodes[cluster.names[0]]
    port, found = node.place.port, []
    with ThreadPoolExecutor(1) as pool, closing(Connection("127.0.0.1", port, KEYS)) as connection:
        for request in requests:
            with closing(Watch("127.0.0.1", port, node.pid)) as watch:
                before, answer = cpu_seconds(node.pid), pool.submit(send_once, connection, port, request)
                while not (watch.waits and answer.done()):
                    watch.look(SECONDS / 1000)
            longest = max(watch.waits, key=lambda wait: wait.held_seconds)
            found.append((cpu_seconds(node.pid) - before, Outcome(request.name, longest, Counter([answer.result()]))))
    return found


def fresh(place: Place, chosen: Sequence[Sequence[str]]) -> Iterator[list[Costly]]:
    """The requests of these names, signed again every few minutes."""
    by_name: dict[str, Costly] = {}
    for number, names in enumerate(chosen):
        if number % SIGNED_FOR == 0:
            by_name = {request.name: request for request in everything(place)}
        yield [by_name[name] for name in names]


def besiege(cluster: Cluster, requests: Sequence[Costly], connections: int) -> Outcome:
    """The longest wait while the requests are sent in a loop; of several tries the best."""
    node = cluster.nodes[cluster.names[0]]
    found: list[Outcome] = []
    while len(found) < TRIES and not (found and found[-1].held_ms < HELD_MS_MAX):
        watch = Watch("127.0.0.1", node.place.port, node.pid)
        with Siege(node.place.port, KEYS, requests, connections) as siege:
            watch.look(SECONDS)
        watch.close()
        longest = max(watch.waits, key=lambda wait: wait.held_seconds)
        found.append(Outcome(" + ".join(each.name for each in requests), longest, siege.answers))
    return min(found, key=lambda outcome: outcome.held_ms)


def leave_unread(cluster: Cluster, page: Costly) -> None:
    """Many clients ask for a long page and do not read it; when they have left, pages are answered as before."""
    node = cluster.nodes[cluster.names[0]]
    with ExitStack() as stack:
        for _ in range(SILENT):
            client = stack.enter_context(socket.socket())
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.connect(("127.0.0.1", node.place.port))
            client.sendall(page.data)
        watch = stack.enter_context(closing(Watch("127.0.0.1", node.place.port, node.pid)))
        watch.look(10 * SECONDS)
    with closing(Connection("127.0.0.1", node.place.port, KEYS)) as connection:
        cluster.wait_for(lambda: connection.say("GET", page.data).status == 200, 30, "pages are answered again")


def judge(verdict: Verdict, outcome: Outcome) -> None:
    failed = {what for what in outcome.answers if what.startswith("5")} - EXPECTED_REFUSALS
    if failed:
        verdict.problems.append(f"{outcome.name}: answered {sorted(failed)}")
    if outcome.held_ms >= HELD_MS_MAX:
        verdict.problems.append(f"{outcome.name}: held the node for {outcome.held_ms:.0f} ms")


def judge_single(verdict: Verdict, cluster: Cluster, first: Outcome, signed: Callable[[], Iterable[Costly]]) -> None:
    """A request that cannot be sent in a loop gets as many tries as a loop does, each with a new signature.

    One try is too few: while threads of the node compute, each stall of this machine counts as the node's own. A try
    with another status did other work than the first, so only its answer is judged.
    """
    tries, best = [first], first
    while len(tries) < TRIES and best.held_ms >= HELD_MS_MAX:
        ((_, again),) = sweep(cluster, [each for each in signed() if each.name == first.name])
        tries.append(again)
        verdict.figures[f"tried again: {first.name}"] = ", ".join(f"{each.held_ms:.0f} ms" for each in tries)
        if again.answers == first.answers and again.held_ms < best.held_ms:
            best = again
    judge(verdict, replace(best, answers=sum((each.answers for each in tries), Counter[str]())))


def report(verdict: Verdict, what: str, outcomes: Sequence[Outcome]) -> None:
    """Judge all of them; show those that held the node longest."""
    for outcome in outcomes:
        judge(verdict, outcome)
    for outcome in sorted(outcomes, key=lambda each: -each.held_ms)[:SHOWN]:
        verdict.figures[f"{what}: {outcome.name}"] = f"{outcome.held_ms:.0f} ms"


@pytest.mark.campaign
def test_no_request_keeps_a_node_from_saying_that_it_lives(
    loopback_cluster: Callable[..., Cluster], seed: int, scale: float
) -> None:
    cluster, dice = loopback_cluster(1), Random(seed)
    place = prepare(cluster)
    requests = sorted(everything(place), key=lambda request: request.is_repeatable)  # signatures for once age fast
    swept = sorted(sweep(cluster, requests), key=lambda each: (each[1].held_ms < HELD_MS_MAX, -each[0]))
    repeatable = {request.name for request in requests if request.is_repeatable}
    # The first view of a page compiles its templates. A short run, too, judges such a request in a loop.
    slow_count = min(BESIEGED, sum(outcome.held_ms >= HELD_MS_MAX for _, outcome in swept))
    besieged_count = max(4, slow_count, int(BESIEGED * scale))
    names = [outcome.name for _, outcome in swept if outcome.name in repeatable][:besieged_count]
    alone = [[name] for name in names]
    mixtures = [dice.sample(names, 4) for _ in range(int(os.environ.get("MYS3D_COST_COUNT") or MIXTURES * scale))]
    verdict = Verdict("cost", seed, {"requests, in a loop, mixtures": f"{len(swept)}, {len(alone)}, {len(mixtures)}"})
    for _, outcome in swept:  # the wait of a request that is sent in a loop is judged there, by several tries
        if outcome.name in repeatable:
            judge(verdict, replace(outcome, wait=Wait(0, 0)) if outcome.name in names else outcome)
        else:
            judge_single(verdict, cluster, outcome, partial(everything, place))
    statuses = Counter(what[:3] for _, outcome in swept for what in outcome.answers)
    verdict.figures["answers"] = str(dict(sorted(statuses.items())))
    report(verdict, "alone", [besiege(cluster, requests, CONNECTIONS) for requests in fresh(place, alone)])
    several = [besiege(cluster, each, dice.choice(CONNECTIONS_MIXED)) for each in fresh(place, mixtures)]
    report(verdict, "mixed", several)
    (page,) = next(fresh(place, [["list long keys"]]))
    leave_unread(cluster, page)
    memory = resident_bytes_max(cluster.nodes[cluster.names[0]].pid) / MIB
    verdict.figures["memory at most"] = f"{memory:.0f} MiB"
    if memory > RSS_MIB_MAX:
        verdict.problems.append(f"{memory:.0f} MiB of memory")
    verdict.problems += cluster.crashes
    verdict.conclude()


@pytest.mark.campaign
def test_no_extension_of_minio_keeps_a_node_from_saying_that_it_lives(
    loopback_cluster: Callable[..., Cluster], seed: int
) -> None:
    cluster, verdict = loopback_cluster(1), Verdict("cost of MinIO's extensions", seed)
    port = cluster.places[0].port
    preparation, *requests = of_extensions(Place(port, KEYS, BUCKET, "", ()))
    with closing(Connection("127.0.0.1", port, KEYS)) as connection:
        assert send_once(connection, port, preparation) == "200"
    for seconds, outcome in sweep(cluster, requests):
        verdict.figures[f"once: {outcome.name}"] = f"{', '.join(outcome.answers)}, {seconds:.2f} CPU seconds"
    outcomes = [besiege(cluster, [each], CONNECTIONS) for each in requests]
    report(verdict, "extensions", [*outcomes, besiege(cluster, requests, CONNECTIONS_MIXED[-1])])
    memory = resident_bytes_max(cluster.nodes[cluster.names[0]].pid) / MIB
    verdict.figures["memory at most"] = f"{memory:.0f} MiB"
    verdict.problems += [*cluster.crashes, *([f"{memory:.0f} MiB of memory"] if memory > RSS_MIB_MAX else [])]
    verdict.conclude()


@pytest.mark.campaign
def test_no_search_keeps_a_node_from_saying_that_it_lives(loopback_cluster: Callable[..., Cluster], seed: int) -> None:
    cluster, verdict = loopback_cluster(1), Verdict("cost of searches", seed)
    port = cluster.places[0].port
    signer, tags = Signer(KEYS, f"127.0.0.1:{port}"), urlencode(dict.fromkeys(range(10), "t" * 256))
    described = [("content-type", "ab" * 127), ("x-amz-tagging", tags)]
    described += [(f"x-amz-meta-m{number}", "m" * 10) for number in range(100)]

    def put(key: str) -> int:
        with closing(Connection("127.0.0.1", port, KEYS)) as connection:
            return connection.say("PUT", signer.head("PUT", f"/{BUCKET}/{key}", headers=described, length=0)).status

    with ThreadPoolExecutor(16) as pool:
        assert set(pool.map(put, SEARCHED_KEYS)) == {200}
    searches = partial(of_searches, port, BUCKET, sign_in(cluster))
    requests = list(searches())
    repeatable = [each for each in requests if each.is_repeatable]
    for seconds, outcome in sweep(cluster, requests):
        assert list(outcome.answers) == ["200"], outcome
        verdict.figures[f"once: {outcome.name}"] = f"{outcome.held_ms:.0f} ms, {seconds:.2f} CPU seconds"
        if all(each.name != outcome.name for each in repeatable):
            judge_single(verdict, cluster, outcome, searches)
    outcomes = [besiege(cluster, [each], CONNECTIONS) for each in repeatable]
    report(verdict, "searches", [*outcomes, besiege(cluster, repeatable, CONNECTIONS_MIXED[-1])])
    memory = resident_bytes_max(cluster.nodes[cluster.names[0]].pid) / MIB
    verdict.figures["memory at most"] = f"{memory:.0f} MiB"
    verdict.problems += [*cluster.crashes, *([f"{memory:.0f} MiB of memory"] if memory > RSS_MIB_MAX else [])]
    verdict.conclude()


@pytest.mark.campaign
def test_no_diff_of_snapshots_keeps_a_node_from_saying_that_it_lives(
    loopback_cluster: Callable[..., Cluster], seed: int, scale: float
) -> None:
    """Long keys that nearly fill the index, some of which have a saved row in every snapshot."""
    cluster, verdict = loopback_cluster(1), Verdict("cost of diffs", seed)
    name, port = cluster.names[0], cluster.places[0].port
    signer = Signer(KEYS, f"127.0.0.1:{port}")

    def put(body: bytes, number: int) -> None:
        head = signer.head("PUT", f"/{BUCKET}/{number:05}{'&' * 1_000}", length=len(body))
        with closing(Connection("127.0.0.1", port, KEYS)) as connection:
            assert connection.say("PUT", head + body).status == 200

    with ThreadPoolExecutor(16) as pool:
        for number in range(limits.snapshots_max):
            cluster.call("snapshot-create", bucket=BUCKET, name=f"s{number}")
            count = OFTEN_CHANGED if number else int(ONCE_CHANGED * min(1, scale))
            list(pool.map(partial(put, b"%d" % number), range(count)))
    for state in ("indexed", "scanned"):
        if state == "scanned":
            cluster.kill(name)
            cluster.launch(name)
            cluster.heal()
        assert len(cluster.call("snapshot-diff", bucket=BUCKET, name="s0", prefix="00")["changes"]) > 0
        requests = list(of_diffs(port, BUCKET, sign_in(cluster)))
        sweep(cluster, requests)  # the first view compiles the templates
        outcomes = [besiege(cluster, [each], CONNECTIONS) for each in requests]
        assert {answer for outcome in outcomes for answer in outcome.answers} == {"200"}
        report(verdict, state, [*outcomes, besiege(cluster, requests, CONNECTIONS_MIXED[-1])])
        memory = resident_bytes_max(cluster.nodes[name].pid) / MIB
        verdict.figures[f"{state}: memory at most"] = f"{memory:.0f} MiB"
        verdict.problems += [f"{memory:.0f} MiB of memory"] if memory > RSS_MIB_MAX else []
    verdict.problems += cluster.crashes
    verdict.conclude()


def answer_two_checks(port: int, is_up: Any) -> None:
    """A stand-in for a node: on its first port it computes before it answers, on the second it only waits."""
    doors = [socket.create_server(("127.0.0.1", port + at)) for at in range(2)]
    is_up.set()
    for at, door in enumerate(doors):
        with door, door.accept()[0] as client:
            client.recv(1 << 16)
            stop = time.process_time() + 0.2
            while at == 0 and time.process_time() < stop:
                pass
            time.sleep(0.2 if at else 0.0)
            client.sendall(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")


@pytest.mark.slow
def test_what_a_node_computes_holds_it_and_what_it_waits_for_does_not() -> None:
    port, is_up = free_port_run(1), processes.Event()
    process = processes.Process(target=answer_two_checks, args=(port, is_up), daemon=True)
    process.start()
    assert is_up.wait(60)
    assert process.pid is not None
    watch = Watch("127.0.0.1", port, process.pid)
    for _ in range(2):
        watch.look_once()
    watch.close()
    process.join()
    computed, waited = watch.waits
    assert computed.held_seconds > 0.15
    assert waited.seconds > 0.15 and waited.held_seconds < 0.1


@pytest.mark.parametrize(
    ("retries", "problems"),
    [
        ([("200", 0.01)], []),
        ([("200", 0.3), ("200", 0.15), ("200", 0.3)], ["call: held the node for 150 ms"]),
        ([("409", 0.01)] * 3, ["call: held the node for 200 ms"]),
        ([("500", 0.01), ("200", 0.01)], ["call: answered ['500']"]),
    ],
)
def test_a_retry_excuses_only_a_wait(retries: Any, problems: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    first, *later = (Outcome("call", Wait(held, held), Counter([code])) for code, held in [("200", 0.2), *retries])
    monkeypatch.setattr(f"{__name__}.sweep", lambda *_: [(0.0, later.pop(0))])
    verdict = Verdict("cost", 1)
    judge_single(verdict, None, first, list)
    assert (verdict.problems, later) == (problems, [])
    assert verdict.figures["tried again: call"].startswith("200 ms, ")


def test_every_document_call_and_page_has_a_costly_request() -> None:
    requests = everything(Place(9000, KEYS, BUCKET, "0" * 48, ("0" * 32,)))
    wanted = {
        *(row.name for row in TABLE.values() if row.payload is not None),
        *(f"{row.service.name} {row.name}" for row in actions.TABLE.values()),
        *(f"minio {row.method} {row.name}" for row in minio.TABLE.values()),
        *(f"admin {name}" for name in CALLS),
        *(f"console {method} {path}" for method, path in PAGES),
    }
    assert {"PutBucketPolicy", "sts AssumeRole", "minio PUT add-user", "admin audit", "console GET /zip"} <= wanted
    assert wanted - {request.name.partition(" of ")[0] for request in requests} == set()


@pytest.mark.slow
def test_each_costly_request_has_a_name_and_a_head_within_the_limits() -> None:
    requests = everything(Place(9000, KEYS, BUCKET, "0" * 48, ("0" * 32,) * limits.parts_max))
    assert len({request.name for request in requests}) == len(requests)
    heads = {request.name: request.data.find(b"\r\n\r\n") + 4 for request in requests}
    assert [name for name, length in heads.items() if not 4 < length <= limits.head_bytes_max] == []


@pytest.mark.campaign
def test_no_policy_keeps_a_node_from_saying_that_it_lives(loopback_cluster: Callable[..., Cluster], seed: int) -> None:
    cluster, verdict = loopback_cluster(1), Verdict("cost of policies", seed)
    port = cluster.places[0].port
    requests = list(under_policies(port, prepare_policies(port, KEYS)))
    outcomes = [besiege(cluster, [each], CONNECTIONS) for each in requests]
    report(verdict, "policies", [*outcomes, besiege(cluster, requests, CONNECTIONS * 2)])
    memory = resident_bytes_max(cluster.nodes[cluster.names[0]].pid) / MIB
    verdict.figures["memory at most"] = f"{memory:.0f} MiB"
    verdict.problems += [*cluster.crashes, *([f"{memory:.0f} MiB of memory"] if memory > RSS_MIB_MAX else [])]
    verdict.conclude()
