"""The order of the controller's steps. tests/outside/test_kubernetes.py runs it against a real API server."""

import pytest

from mys3d.cli.kubernetes.controller import Controller, check_current
from mys3d.cli.kubernetes.declaration import Declaration
from mys3d.errors import Unavailable


def pod(number, owner="set"):
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}
    labels = {"controller-revision-hash": "first"}
    metadata = {"name": f"store-{number}", "uid": str(number), "resourceVersion": "7", "labels": labels}
    return {
        "metadata": metadata | {"ownerReferences": [{"uid": owner}]},
        "spec": {"containers": [{"name": "node"}]},
        "status": {"conditions": [ready], "containerStatuses": [{"name": "node", "state": {"running": {}}}]},
    }


class Documents:
    def __init__(self):
        self.status = {"observedGeneration": 1, "updateRevision": "first"}
        self.budget, self.deleted, self.is_down = {"disruptionsAllowed": 0}, [], False

    def request(self, method, path, body):
        if self.is_down:
            raise Unavailable("the API server is down")
        if method == "DELETE":
            self.deleted.append((path.rpartition("/")[2], body))
        stateful_set = {
            "metadata": {"name": "store", "uid": "set", "generation": 1},
            "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "store"}}},
            "status": self.status,
        }
        pods = {"items": [pod(0), pod(1), pod(2), pod("debug", owner="other")]}
        by_kind = {"statefulsets": stateful_set, "budgets": {"status": self.budget}, "pods?": pods}
        return next((document for kind, document in by_kind.items() if kind in path), {})


def test_a_pod_is_deleted_only_after_evictions_have_been_shut_out(tmp_path):
    documents, ready = Documents(), tmp_path / "ready"
    controller = Controller(documents.request, None, lambda *_: (), "apps", "store", ready)
    assert controller.reconcile() == "all pods are up to date"
    assert ready.exists()
    documents.status["updateRevision"] = "second"
    for budget in ({"disruptionsAllowed": 0}, {"disruptionsAllowed": 1}, {"disruptedPods": {"store-0": "now"}}):
        documents.budget = budget
        assert controller.reconcile() == "waiting until the disruption budget admits no eviction"
        assert not ready.exists()
    documents.budget = {"disruptionsAllowed": 0}
    assert controller.reconcile() == "replacing store-2"
    assert documents.deleted == [("store-2", {"preconditions": {"resourceVersion": "7"}})]


def test_without_the_api_server_no_eviction_is_allowed(tmp_path):
    documents, ready = Documents(), tmp_path / "ready"
    controller = Controller(documents.request, None, lambda *_: (), "apps", "store", ready)
    controller.reconcile()
    documents.is_down = True
    assert controller.reconcile() == "waiting, because the API server is down"
    assert not ready.exists()


def test_a_job_applies_only_the_file_that_the_controller_has(tmp_path):
    documents, published = Documents(), {}

    def request(method, path, body):
        if not path.endswith("-rollout"):
            return documents.request(method, path, body)
        published.update(body or {})
        return published

    def execute(*_):
        raise Unavailable("no node runs")

    old, new = Declaration({"revision": 1}), Declaration({"revision": 2})
    Controller(request, execute, lambda *_: (), "apps", "store", tmp_path / "ready", new).reconcile()
    check_current(request, "apps", "store", new)
    for rolled_back in (old, None):
        Controller(request, execute, lambda *_: (), "apps", "store", tmp_path / "ready", rolled_back).reconcile()
        with pytest.raises(Unavailable, match="another declared file"):
            check_current(request, "apps", "store", new)
