"""Who may command the fault injector. tests/testing/test_cluster.py has its faults, on real nodes."""

import json
from contextlib import closing

from mys3d.testing.client import send
from mys3d.testing.server import Server


def test_only_its_actions_run_and_only_with_the_secret() -> None:
    def is_ready(started: Server) -> bool:
        return (started.directory / "ready").exists()

    with closing(Server(lambda _: ["dev", "--fault-injector", "--ready-file", "ready"], is_ready, {}, 0)) as server:
        server.start()
        assert (server.directory / "ready").stat().st_mode & 0o077 == 0
        facts = json.loads((server.directory / "ready").read_text())
        control, error = facts["control"], b'{"error": {"status": 500, "count": 9}}'
        assert send("POST", f"{control}0/fail_next", error).status == 403
        assert send("POST", f"{control}/close", b"{}").status == 404
        for body in (b"", b"[]", b'{"error": {"status": 200}}', b'{"later": 1}'):
            assert send("POST", f"{control}/fail_next", body).status == 400
        assert send("POST", f"{control}/fail_next", error).status == 200
        assert send("GET", f"{facts['endpoint']}/bucket").status == 500
        seen = send("POST", f"{control}/requests", b"{}").json()
        assert seen == [{"number": 0, "method": "GET", "path": "/bucket", "node": None, "status": 500}]
