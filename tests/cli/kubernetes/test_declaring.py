"""When the controller applies the declared file, and which Secrets it writes."""

import itertools
from base64 import b64encode

import msgspec

from mys3d.cli.kubernetes.api import Missing
from mys3d.cli.kubernetes.declaration import Application, Declaration, Order, Outcome, Report, SecretKey
from mys3d.cli.kubernetes.declaring import Declaring
from mys3d.cli.kubernetes.pod_exec import Finished
from mys3d.cli.kubernetes.rollout import Pod, StatefulSet

DECLARATION = Declaration({}, {"A": SecretKey("given", "a")}, (Application("app-s3", "app"),), "http://store:9000")
PODS = {0: Pod("store-0", "old", ready_seconds=9), 1: Pod("store-1", "new", ready_seconds=1), 2: Pod("store-2", "new")}


class Release:
    def __init__(self):
        self.secrets, self.orders, self.created_meanwhile = {}, [], {}
        self.report = Report(Outcome.APPLIED, "", "here", {"app": "its-secret"})
        clock = itertools.count(0, 100).__next__
        self._declaring = Declaring(self._request, self._execute, "apps", "store", DECLARATION, clock)

    def reconcile(self):
        return self._declaring.reconcile(StatefulSet("store", 5, "new", 0, PODS)).sentence

    def give(self, value):
        self.secrets["given"] = {"data": {"a": b64encode(value).decode()}}

    def _request(self, method, path, body):
        name = path.partition("?")[0].rpartition("/")[2]
        if method == "PATCH":
            self.secrets[name] = body
        if name not in self.secrets:
            raise Missing("404")
        return self.secrets[name]

    def _execute(self, pod, container, command, text):
        assert pod == "store-1", "the others lack the command, or are not ready"
        self.secrets |= self.created_meanwhile
        self.orders.append(msgspec.json.decode(text, type=Order))
        return Finished(0, msgspec.json.encode(self.report).decode())


def test_it_is_applied_again_only_when_a_secret_has_changed_or_is_lost():
    release = Release()
    assert release.reconcile() == "the declared file waits: there is no Secret given with the key a"
    release.give(b"\xff")
    assert release.reconcile().endswith("is not UTF-8 text")
    release.give(b"one\n")
    assert release.reconcile() == release.reconcile() == "the declared file is applied"
    written = release.secrets.pop("app-s3")
    release.reconcile()
    assert release.secrets["app-s3"] == written
    release.give(b"two")
    release.reconcile()
    assert release.orders == [Order(DECLARATION, {"A": value}, 3) for value in ("one", "one", "two")]


def test_no_secret_is_written_before_its_key_exists():
    release = Release()
    release.give(b"one")
    release.report = Report(Outcome.WAITING, "for nodes")
    assert release.reconcile() == release.reconcile() == "the declared file waits: for nodes"
    assert (len(release.orders), "app-s3" in release.secrets) == (2, False)


def test_a_secret_of_someone_else_is_left_alone():
    release, foreign = Release(), {"metadata": {"labels": {"mys3d/store": "other"}}, "data": {}}
    release.give(b"one")
    release.created_meanwhile = {"app-s3": foreign}
    assert release.reconcile().startswith("the declared file is applied, but not all Secrets were written: these")
    assert release.secrets["app-s3"] is foreign


def test_a_file_that_is_not_applied_gives_no_application_another_key():
    release, later = (
        Release(),
        {"metadata": {"labels": {"mys3d/store": "store"}}, "data": {"AWS_ACCESS_KEY_ID": "SzI="}},
    )
    release.give(b"one")
    release.report = Report(Outcome.FAILED, "ignored", "here", {"app": "its-secret"})
    assert (release.reconcile(), "app-s3" in release.secrets) == ("the declared file was not applied: ignored", False)
    release.secrets["app-s3"] = later
    release.reconcile()
    assert release.secrets["app-s3"] is later
    release.secrets["app-s3"] = later | {"data": {"AWS_ACCESS_KEY_ID": b64encode(b"app").decode()}}
    release.reconcile()
    assert release.secrets["app-s3"]["data"]["AWS_SECRET_ACCESS_KEY"] == b64encode(b"its-secret").decode()


def test_an_application_whose_key_is_missing_is_named():
    release = Release()
    release.give(b"one")
    release.report = Report(Outcome.APPLIED)
    assert release.reconcile().endswith(
        "not all Secrets were written: the keys of app-s3 were deleted, or belong to other users: "
        "acknowledge `enable` for a deleted key in a managed file, or remove it from applicationSecrets"
    )
