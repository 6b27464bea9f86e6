"""One failure of a disk is one problem, in plain words."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.admin.monitoring import plain_problems as module
from mys3d.admin.monitoring.alerts import survey_of
from mys3d.admin.monitoring.plain_problems import plain_problems, plain_sentence
from mys3d.admin.monitoring.status import sentence_of
from mys3d.admin.monitoring.summary import summary_of
from mys3d.console.frame.drawing import say
from mys3d.disks.labels import DiskLabel, Drive
from mys3d.health.disks import disk_states
from mys3d.health.problems import problems_of
from mys3d.health.reports import tolerance_of
from mys3d.messages.wire import to_plain
from mys3d.model import webhooks
from mys3d.model.body import Unfound
from mys3d.model.problems import TEMPLATES, by_urgency
from mys3d.ports import Mirror, Mirrors
from tests.cli.cluster.test_status_table import node, status_of
from tests.reports import coded, directory, disk, machine, moving_to, one, reports

EIO = "[Errno 5] Input/output error: '/d1/blobs/directory.json'"
RED = Drive("WDC WD40EFRX", "WD-123")


def status(state):
    nodes = [
        node(each.name, reachable=each.id in state.answers, disks=to_plain(disk_states(state, each.id)))
        for each in state.members
    ]
    return status_of(
        nodes=nodes,
        problems=to_plain(by_urgency(problems_of(state, 0))),
        tolerance=to_plain(tolerance_of(state)),
        copies={"target": state.copies_count, "missing_blobs": 0},
        copies_per_node=state.disk_copies_count,
    )


def told(state) -> list[str]:
    """Also checks that each record is in exactly one problem, and that each problem has French."""
    found = status(state)
    plain = plain_problems(found)
    records = [record for each in plain for record in (each.record, *each.parts)]
    assert sorted(map(str, records)) == sorted(map(str, found.problems))
    assert all(say("fr", each.explanation.text) != str(each.explanation.text) for each in plain)
    return [" ".join(filter(None, map(str, each.explanation))) for each in plain]


def failing(state, cause=EIO, name="n1", **fields):
    """Give the directories that are out of service this cause."""
    answer = state.answers[name]
    directories = (replace(each, offline=each.offline and cause) for each in answer.disk.directories)
    return replace(state, answers=state.answers | {name: replace(answer, disk=disk(*directories), **fields)})


def test_a_failed_disk_with_shards_and_a_mirror_is_one_problem_with_its_drive():
    labels = {"/d1/blobs": DiskLabel("/d1", (RED,))}
    state = failing(coded(1, 4, 16, 2, out=["n1d1"], mirrors=3), disk_labels=labels)
    assert len(problems_of(state, 0)) > 2
    assert told(state) == [
        "The disk /d1 of n1 (WDC WD40EFRX, serial number WD-123) is out of service: reading or writing has failed. "
        "No data is lost, even if 1 more disk fails. "
        "Unmount it (with `umount --lazy` if it is busy), mount a new or repaired disk in its place, "
        "and run `mys3d disk replace /d1` on n1."
    ]


def test_the_directories_of_one_disk_are_one_problem():
    gone = [
        directory(path=path, disk="sdb", mount_point="/m b", offline=EIO) for path in ("/m b/x", "/m b/.mys3d/blobs")
    ]
    fields = machine(2, 2)
    (problem,) = told(one(1, fields | {"disk": disk(*fields["disk"].directories, *gone)}))
    assert problem.startswith("The disk /m b of n1 is out of service")
    assert "run `mys3d disk replace '/m b'` on n1." in problem


def test_two_failed_disks_are_two_problems_and_what_is_lost_makes_them_critical():
    assert [each.split(" of ")[0] for each in told(coded(1, 4, 16, 2, out=["n1d2", "n1d3"]))] == [
        "The disk /d2",
        "The disk /d3",
    ]
    state = failing(coded(1, 4, 16, 2, out=["n1d2", "n1d3", "n1d4"]))
    assert [("cannot be read" in each, "Do not erase it" in each) for each in told(state)] == [(True, True)] * 3
    assert plain_problems(status(state))[0].severity == "critical"


def test_lost_objects_belong_to_a_disk_only_if_it_can_explain_them():
    unfound = (Unfound(b"d" * 32, 1, 5),)
    assert len(told(failing(one(0, machine(3, out=[3])), unfound=unfound))) == 1
    assert len(told(failing(reports(3, n1=machine(2, out=[2])), unfound=unfound))) == 2


def test_the_step_for_another_machine_names_a_disk_of_it_that_works():
    (problem,) = told(failing(coded(3, 4, 12, 1, out=["n2d1"], mirrors=3), name="n2"))
    assert problem.endswith("`mys3d disk replace /d1 --data /d2` on n2.")


def test_a_node_that_is_down_keeps_its_own_problems():
    problems = told(failing(coded(4, 4, 12, 1, out=["n1d2"], down=[4])))
    assert sum("The disk /d2 of n1" in each for each in problems) == 1
    assert any(each.startswith("n4 does not answer") for each in problems)


def test_a_directory_that_is_gone_does_not_make_its_working_disk_a_failed_one():
    fields, gone = machine(2, 2), directory(path="/d1/x", disk="d1", mount_point="/d1", offline="gone", size_bytes=0)
    first, second = fields["disk"].directories
    state = one(1, fields | {"disk": disk(replace(first, mount_point="/d1"), second, gone)})
    assert told(state)[0].startswith("The directory /d1/x on the disk /d1 of n1 is out of service")
    assert told(failing(state))[0].endswith("Run `mys3d disk replace /d1/x --force` on n1.")
    states = {each.name: each.state for each in summary_of(status(state)).disks}
    assert states == {"/d1": "ok", "/d1/x": "offline", "/d2": "ok"}


def test_a_failed_data_directory_is_not_taken_for_the_disk_that_has_its_name_now():
    fields, lost = machine(2, 2), Mirror("/ssd", ("d2",), False, EIO)
    directories = (replace(each, mount_point=each.path[:3]) for each in fields["disk"].directories)
    fields |= {"disk": disk(*directories), "mirrors": Mirrors(1, (fields["mirrors"].each[0], lost))}
    (problem,) = told(one(0, fields | {"disk_labels": {"/ssd": DiskLabel("/ssd", (RED,))}}))[:1]
    assert problem.startswith("The disk /ssd of n1 (WDC") and "/d2" not in problem


@pytest.mark.parametrize(
    ("mirror", "cause", "step"),
    [
        ("/d2/blobs/mirror", "[Errno 28] No space left on device", "Free some space on it. The node then copies"),
        ("/d2/blobs/mirror", EIO, "Wait a few minutes"),
        ("/d2/data", EIO, "`mys3d disk replace /d2/data --data /d1`"),
    ],
)
def test_a_disk_that_lacks_only_the_metadata_is_not_called_out_of_service(mirror, cause, step):
    fields = machine(2, 2)
    mirrors = Mirrors(2, (fields["mirrors"].each[0], Mirror(mirror, ("d2",), False, cause)))
    (problem,) = told(one(1, fields | {"mirrors": mirrors}))
    assert "disk /d2 of n1 has no current copy of the metadata" in problem and step in problem


def test_other_problems_of_a_directory_name_its_disk_once():
    full = [directory(path=f"/m/{name}", mount_point="/m", is_writable=False) for name in "ab"]
    damaged = directory(path="/n/blobs", mount_point="/n", device=2, damages_count=2)
    assert [each.split(":")[0].split(".")[0] for each in told(reports(3, n1={"disk": disk(*full, damaged)}))] == [
        "The disk /m of n1 is full",
        "Damaged data was found on the disk /n of n1 since the node started",
    ]


def test_the_text_of_a_drive_from_another_node_is_made_harmless():
    labels = {"/d3/blobs": DiskLabel("/d3", (Drive("`mys3d x`\n\x1b[2J", "<b>" * 99),))}
    (problem,) = told(failing(one(1, machine(3, 2, out=[3])), disk_labels=labels))
    assert "(?mys3d x? ??2J, serial number ?b??b?" in problem and len(problem) < 400


def test_a_status_of_release_0_13_is_grouped_too():
    document = to_plain(status(failing(coded(1, 4, 16, 2, out=["n1d1"], mirrors=3))))
    for each in document["nodes"][0]["disks"]:
        del each["drives"], each["metadata_path"]
    (problem,) = plain_problems(status_of(**document))
    assert str(problem.explanation.text) == "The disk /d1 of n1 is out of service: reading or writing has failed."


def test_the_first_line_has_no_shards():
    state = moving_to(coded(3, 4, 12, 1, out=["n2d1", "n2d2"]), coded(4, 1, 11, 1).plan.base, "n2")
    sentence = sentence_of(state, msgspec.structs.replace(tolerance_of(state), nodes=0))
    assert str(sentence).count("shards") == 2
    assert "shards" not in str(plain_sentence(sentence)) and "is being redistributed" in str(plain_sentence(sentence))


def test_alerts_keep_all_kinds_and_subjects_and_mark_the_parts():
    found = status(failing(coded(1, 4, 16, 2, out=["n1d2", "n1d3", "n1d4"])))
    survey = survey_of(found)
    keys = [(each.kind, each.subject, each.severity) for each in survey.problems]
    assert sorted(keys) == sorted((each.kind, each.subject, each.severity) for each in found.problems)
    heard = [each.text for each in survey.problems if (each.kind, each.subject) not in survey.parts]
    assert "Some objects cannot be read while the disk /d2 of n1 is out of service." in heard
    assert survey.parts["shards-away", "n1"] == "/d2 of n1" and not [each for each in heard if "shard" in each]


def test_every_template_that_is_named_exists():
    named = {*module._OF_METADATA, *module._RESTORING, *module._BLOCKED, *module._WAITING, *module._OF_CLUSTER}
    assert {*named, *module._REWORDED} - TEMPLATES.keys() == set()
    assert {TEMPLATES[each].kind for each in named} <= webhooks._UPDATES.keys(), "an alert has words for each part"


@pytest.mark.parametrize(
    "state", [one(0, machine(1, out=[1])), one(1, machine(3, 2, out=[2, 3])), one(1, machine(4, 2, out=[3, 4]))]
)
def test_a_disk_that_may_have_the_only_copy_is_not_given_up_before_a_loss_is_found(state):
    answer = state.answers["n1"]
    state = failing(state, copies=replace(answer.copies, least_count=0))
    disks = [each for each in told(state) if each.startswith("The disk")]
    assert disks and all("only copy" in each and "Do not erase it" in each for each in disks)


def test_failed_disks_of_one_machine_do_not_explain_the_loss_of_the_copies_on_others():
    state = failing(reports(3, n1=machine(4, out=[2, 3, 4])), unfound=(Unfound(b"d" * 32, 1, 5),))
    assert told(state)[0].startswith("Blobs without a good copy")


@pytest.mark.parametrize(("home", "label"), [("/d1", "/d1/blobs"), ("/home", "/home")])
def test_a_failed_registry_disk_does_not_get_the_name_of_the_disk_with_the_data_directory(home, label):
    fields, cause = machine(2, 2), "[Errno 5] Input/output error: '/nvme/registry/CURRENT'"
    mirrors = Mirrors(2, (Mirror(home, (home[1:], "nvme0"), False, cause), fields["mirrors"].each[1]))
    problem = told(one(1, fields | {"mirrors": mirrors, "disk_labels": {label: DiskLabel(home, (RED,))}}))[0]
    assert problem.startswith(f"The metadata in {home} of n1, whose registry is on another disk, is out of service")
    assert "WD-123" not in problem and "Unmount" not in problem and "--verbose" in problem


def test_people_are_told_when_what_a_disk_held_can_no_longer_be_restored():
    def heard(**progress) -> dict[tuple[str, str], str]:
        survey = survey_of(status(failing(one(1, machine(3, 2, out=[3], blobs_lacking=5, **progress)))))
        return {key: each.text for each in survey.problems if (key := (each.kind, each.subject)) not in survey.parts}

    before, after = heard(), heard(obstacle="no room", is_stuck=True)
    assert len(before) == 1
    assert [after[key] for key in after.keys() - before.keys()] == [
        "What the disk /d3 of n1 held cannot be restored on other disks now."
    ]


@pytest.mark.parametrize("cause", [EIO, "[Errno 2] No such file or directory", "[Errno 116] Stale file handle"])
@pytest.mark.parametrize("is_held", [True, False])
def test_the_step_has_the_restart_of_a_container_that_holds_the_disk(cause, is_held):
    labels = {"/d3/blobs": DiskLabel("/d3", is_held_by_container=is_held)}
    (problem,) = told(failing(one(1, machine(3, 2, out=[3])), cause, disk_labels=labels))
    assert ("restart the container of n1" in problem) == is_held and "`mys3d disk replace /d3`" in problem


def test_a_disk_that_covers_a_directory_of_the_root_is_named_by_its_path_and_may_need_force():
    labels = {"/d3/blobs": DiskLabel("/")}
    state = failing(one(1, machine(3, 2, out=[3])), "[Errno 116] Stale file handle", disk_labels=labels)
    (problem,) = told(state)
    assert problem.startswith("The disk /d3 of n1 is out") and problem.endswith("before a replacement, add --force.")
    assert [each.name for each in summary_of(status(state)).disks] == ["/d1", "/d2", "/d3"]


@pytest.mark.parametrize("point", ["/", "/m"])
def test_force_is_never_the_plain_step_for_a_disk_that_may_be_of_another_node(point):
    fields, cause = machine(2, 2), "[Errno 116] Stale file handle"
    first, second = fields["disk"].directories
    covered = directory(path="/m/x", disk="d1", mount_point=point, offline=cause, size_bytes=0)
    (problem,) = told(one(1, fields | {"disk": disk(replace(first, mount_point=point), second, covered)}))
    assert "`mys3d disk replace /m/x`" in problem and problem.endswith("before a replacement, add --force.")
    assert problem.startswith("The disk /m/x of n1" if point == "/" else "The directory /m/x on the disk /m of n1")
