"""Which stores are measured, from what was typed."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from mys3d.bench.sign import Keys
from mys3d.bench.target import SYSTEM, Target, Trust
from mys3d.cli.bench import targets
from mys3d.cli.bench.targets import Sources, free_ports, local_target, refuse_duplicates, served, target_of, trust_of
from mys3d.cli.failure import Exit, Failure
from mys3d.config import Credentials
from tests.bench.tiny_store import tiny_store
from tests.harness.waiting import eventually

URL = "http://127.0.0.1:1"
NOBODY = Sources((), (), "us-east-1", {})
SERVER = f"{sys.executable} -m http.server --bind 127.0.0.1 --directory {{dir}} {{port}}"


def sources(*keys: str, pids: tuple[str, ...] = (), **environ: str) -> Sources:
    return Sources(keys, pids, "eu-west-3", environ)


def test_a_target_at_urls_has_the_keys_that_were_given() -> None:
    found = target_of(f"a={URL},http://h:2", sources("a=K:S"), "bench")
    assert found == Target("a", ("127.0.0.1:1", "h:2"), Keys("K", "S", "eu-west-3"), "bench", {})


@pytest.mark.parametrize(
    ("environ", "keys"),
    [
        ({"BENCH_KEYS_A_B": "E:F"}, ("E", "F")),
        ({"AWS_ACCESS_KEY_ID": "W", "AWS_SECRET_ACCESS_KEY": "X"}, ("W", "X")),
        ({"BENCH_KEYS_A_B": "E:F", "AWS_ACCESS_KEY_ID": "W", "AWS_SECRET_ACCESS_KEY": "X"}, ("E", "F")),
    ],
)
def test_keys_may_come_from_the_environment(environ: dict[str, str], keys: tuple[str, str]) -> None:
    assert target_of(f"a-b={URL}", sources(**environ), "bench").keys == Keys(*keys, "eu-west-3")


def test_processes_are_those_that_were_named_or_those_that_listen() -> None:
    assert target_of(f"a={URL}", sources("a=K:S", pids=("a=7,8",)), "b").pids == {"pid 7": 7, "pid 8": 8}
    with tiny_store() as store:
        here = target_of(f"a=http://{store.endpoint}", sources("a=K:S"), "b")
    assert here.pids == {f"pid {os.getpid()}": os.getpid()}


def test_a_ready_file_says_everything(tmp_path: Path) -> None:
    with tiny_store() as store:
        found = target_of(f"m={store.ready_file(tmp_path, 7)}", sources(), "bench")
    assert (found.endpoints, found.pids, found.keys.access_key) == ((store.endpoint,), {"n1": 7}, "A")


def node_directory(folder: Path) -> Path:
    facts = {"name": "n1", "pid": os.getpid(), "s3": "http://127.0.0.1:9000", "admin": "http://127.0.0.1:9001"}
    (folder / "node.json").write_text(json.dumps(facts))
    return folder


def test_a_directory_says_which_nodes_run_and_they_say_the_key(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(targets, "root_key", lambda _: Credentials("KEY", "secret", "eu-west-3"))
    found = target_of(f"m={node_directory(tmp_path)}", sources(), "bench")
    assert (found.endpoints, found.pids) == (("127.0.0.1:9000",), {"n1": os.getpid()})
    assert found.keys == Keys("KEY", "secret", "eu-west-3")


def test_a_directory_without_a_running_node_is_reported(tmp_path: Path) -> None:
    with pytest.raises(Failure, match="no node runs in") as refused:
        target_of(f"m={tmp_path}", sources(), "bench")
    assert refused.value.code == Exit.UNREACHABLE


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (URL, "--target: expected NAME=URL"),
        ("=x", "--target: expected NAME=URL"),
        (
            "a=/nowhere",
            "target a: expected http://HOST:PORT, https://HOST:PORT, a ready file or a data directory, found /nowhere",
        ),
        ("a=ftp://h:1", "target a: expected an endpoint http://HOST:PORT or https://HOST:PORT, found 'ftp://h:1'"),
        ("a=http://h:1,https://h:2", "target a: expected endpoints of one kind, found http and https"),
        (f"a={URL}", "target a has no keys"),
    ],
)
def test_an_invalid_target_is_reported(text: str, message: str) -> None:
    with pytest.raises(Failure) as refused:
        target_of(text, sources(), "bench")
    assert str(refused.value).startswith(message)
    assert refused.value.code == Exit.USAGE


def test_an_invalid_ready_file_is_reported(tmp_path: Path) -> None:
    (tmp_path / "x").write_text("{}")
    with pytest.raises(Failure, match="is not what"):
        target_of(f"a={tmp_path / 'x'}", sources(), "bench")


@pytest.mark.parametrize("keys", ["a=K", "a=:S", "a=K:"])
def test_half_a_key_is_refused_and_not_shown(keys: str) -> None:
    with pytest.raises(Failure, match=r"keys of a: expected ACCESS:SECRET$"):
        target_of(f"a={URL}", sources(keys), "bench")


def test_a_pair_without_a_name_does_not_show_its_secret() -> None:
    with pytest.raises(Failure) as refused:
        sources("KEY:SECRET")
    assert "SECRET" not in refused.value.message.replace("ACCESS:SECRET", "")


def test_invalid_ids_are_reported() -> None:
    with pytest.raises(Failure, match="--pids: expected a=PID,PID, found a=x"):
        target_of(f"a={URL}", sources("a=K:S", pids=("a=x",)), "bench")


def test_duplicate_names_and_unused_keys_are_reported() -> None:
    target = target_of(f"a={URL}", sources("a=K:S"), "bench")
    with pytest.raises(Failure, match="two targets are called a"):
        refuse_duplicates([target, target], sources())
    with pytest.raises(Failure, match="there is no target c"):
        refuse_duplicates([target], sources("c=K:S"))


def test_a_target_over_tls_trusts_the_given_authorities() -> None:
    assert trust_of(None, False) == SYSTEM
    anybody = Sources(("a=K:S",), (), "r", {}, trust_of(None, True))
    target = target_of("a=https://127.0.0.1:1", anybody, "bench")
    assert target.tls is not None and not target.tls.check_hostname
    refuse_duplicates([target], anybody)


def test_words_about_certificates_that_do_not_hold_are_reported(tmp_path: Path) -> None:
    with pytest.raises(Failure, match="--ca and --insecure exclude each other"):
        trust_of(tmp_path / "ca.pem", True)
    with pytest.raises(Failure, match=r"--ca: .*ca\.pem holds no certificates in PEM: No such file"):
        trust_of(tmp_path / "ca.pem", False)
    plain = Sources(("a=K:S",), (), "r", {}, Trust(verifies=False))
    with pytest.raises(Failure, match="--ca and --insecure are for targets at https://, and there is none"):
        refuse_duplicates([target_of(f"a={URL}", plain, "bench")], plain)


def is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


def test_a_server_runs_while_it_is_needed_and_its_cpu_is_counted() -> None:
    with served(f"web={SERVER}", NOBODY, "bench") as target:
        (pid,) = target.pids.values()
        assert is_running(pid)
        assert (target.name, target.keys.access_key) == ("web", "bench")
    assert not is_running(pid)


def test_a_server_may_have_keys_and_processes_of_its_own() -> None:
    with served(f"web={SERVER}", Sources(("web=K:S",), (f"web={os.getpid()}",), "r", {}), "bench") as target:
        assert (target.keys, target.pids) == (Keys("K", "S", "r"), {f"pid {os.getpid()}": os.getpid()})


@pytest.mark.parametrize(
    ("text", "message", "code"),
    [
        ("web", "--serve: expected NAME='COMMAND with {port}'", Exit.USAGE),
        ("web=true", "--serve web: expected a command with {port} in it, found true", Exit.USAGE),
        ("web=/nowhere/server {port}", "/nowhere/server does not start", Exit.NOT_FOUND),
        ("web=sh -c 'echo no {port}; exit 3'", "web ended at once\nno ", Exit.UNREACHABLE),
    ],
)
def test_a_server_that_does_not_start_is_reported(text: str, message: str, code: Exit) -> None:
    with pytest.raises(Failure) as refused, served(text, NOBODY, "bench"):
        pass
    assert str(refused.value).startswith(message)
    assert refused.value.code == code


def test_a_server_that_never_answers_is_reported_and_ended(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(targets, "START_SECONDS", 0.3)
    with pytest.raises(Failure, match=r"did not answer within 0\.3 s"), served("s=sleep 100{port}", NOBODY, "b"):
        pass


@pytest.mark.slow
def test_a_server_that_does_not_stop_is_killed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(targets, "STOP_SECONDS", 0.2)
    code = "import signal; signal.signal(signal.SIGINT, signal.SIG_IGN); import sys; sys.argv[1:] = ['{port}']; " + (
        "from http.server import test; test(port=int(sys.argv[1]), bind='127.0.0.1')"
    )
    with served(f'web={sys.executable} -c "{code}"', NOBODY, "bench") as target:
        (pid,) = target.pids.values()
    eventually(lambda: not is_running(pid), 10, "the server has ended", 0.01)


def test_a_fresh_cluster_is_formed_by_the_ordinary_command(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """A stand-in for `mys3d dev`: it writes the ready file and waits until it is stopped."""
    program = tmp_path / "mys3d.py"
    program.write_text(
        "import json, os, sys, time\n"
        "assert 'MYS3D_PORT' not in os.environ  # nothing of this shell configures the cluster\n"
        "words = dict(zip(sys.argv[2::2], sys.argv[3::2]))\n"
        "nodes = [{'name': f'n{k}', 'pid': k, 's3': f'http://127.0.0.1:{int(words[\"--port\"]) + 10 * k - 10}'}\n"
        "         for k in range(1, int(words['--nodes']) + 1)]\n"
        "open(words['--ready-file'], 'w').write(json.dumps(\n"
        "    {'access_key': 'A', 'secret_key': 'S', 'region': 'r', 'nodes': nodes}))\n"
        "assert sys.argv[-1] == '--until-stdin-closes' and sys.stdin.read() == ''\n"
    )
    monkeypatch.setenv("MYS3D_PORT", "1")
    with local_target(3, "bench", (sys.executable, str(program))) as target:
        assert (target.name, list(target.pids)) == ("mys3d", ["n1", "n2", "n3"])


ENDED = """
import signal, sys, time
from mys3d.cli.bench import targets
from mys3d.cli.bench.targets import Sources
signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the tests may run under nohup
with targets.served(sys.argv[1], Sources((), (), "us-east-1", {}), "bench") as target:
    print(*target.pids.values(), flush=True)
    time.sleep(60)
"""


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGHUP, signal.SIGKILL])
@pytest.mark.slow
def test_a_server_ends_with_the_bench_however_that_ends(how: signal.Signals, tmp_path: Path) -> None:
    words = [sys.executable, "-c", ENDED, f"web={SERVER}"]
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(words, stdout=subprocess.PIPE, env=environment) as bench:
        assert bench.stdout is not None
        server = int(bench.stdout.readline())
        bench.send_signal(how)
    eventually(lambda: not is_running(server), 10, "the server has ended", 0.01)
    assert how is signal.SIGKILL or list(tmp_path.iterdir()) == []


def test_a_run_of_free_ports_is_found_or_it_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    with free_ports(3) as first:
        monkeypatch.setattr("mys3d.testing.free_ports.PORTS", range(first, first + 30, 10))
        with pytest.raises(Failure, match="no free ports"), free_ports(3):
            pass
