"""The problems of a status, and what to press."""

import importlib
import pkgutil
import re
from types import SimpleNamespace
from typing import get_args

import msgspec

import mys3d.duties
from mys3d.admin.calls import CALLS
from mys3d.console.cluster.problems import notices_of
from mys3d.health import absent, disks, two_machines
from mys3d.health.states import CodingState, Idle, MoveProgress
from mys3d.messages import Message
from mys3d.messages.catalogue import entry_of
from mys3d.model.problems import TEMPLATES
from tests.messages.nonsense import nonsense


def notices(*found, nodes_count=3, progress=None, language="en", job=None, coding=None):
    layout = SimpleNamespace(progress=progress)
    status = SimpleNamespace(
        problems=found,
        nodes=[SimpleNamespace(name="n", disks=())] * nodes_count,
        layout=layout,
        running_import=job,
        coding=coding,
    )
    return notices_of(status, language)


def test_a_healthy_cluster_has_no_notices():
    assert notices() == []


def test_one_node_and_a_rebalance_are_mentioned():
    one, moving = notices(nodes_count=1, progress=MoveProgress(40, ()))
    assert (one.page, one.button) == ("nodes?open=add", "Add a node")
    assert (moving.page, "about 40 %" in moving.text) == ("", True)


def test_a_running_import_is_mentioned():
    (notice,) = notices(job=SimpleNamespace(address="/old"))
    assert notice.text == "An import from /old is running."


def test_a_button_is_offered_only_where_its_command_is():
    waiting = TEMPLATES["node-down-waiting"].problem("a&b", word="a&b", wait="3 min")
    too_few = TEMPLATES["node-down-too-few"].problem("n3", word="n3")
    full = disks.DISK_FULL.problem("n1:/d", node="n1", free="1 GB")
    pages = [notice.page for notice in notices(waiting, too_few, absent.SILENT.problem("n2"), full)]
    assert pages == ["plan?node=a%26b&act=replace", "nodes", "", "nodes?open=add"]


def test_two_machines_are_offered_a_witness_and_a_lost_witness_is_not_taken_for_a_node():
    found = notices(two_machines.NO_WITNESS.problem(), absent.WITNESS.problem("w", word="w"))
    assert [notice.page for notice in found] == ["nodes?open=witness", "nodes"]


def test_a_problem_is_told_in_french():
    (notice,) = notices(absent.LOST.problem("{n3}", word="n3"), language="fr")
    assert notice.text == "{n3} ne répond pas."
    assert "lancez `mys3d token --replace n3`" in notice.remedy


def test_a_problem_of_other_software_is_shown_as_it_came():
    problem = absent.LOST.problem("n3", word="n3")
    for changes in ({"template": "new"}, {"values": {}}, {"remedy": "Something else."}):
        (notice,) = notices(msgspec.structs.replace(problem, **changes), language="fr")
        assert notice.text == "n3 does not answer."


def all_templates():
    importlib.import_module("mys3d.admin.services")
    for module in pkgutil.walk_packages(mys3d.duties.__path__, "mys3d.duties."):
        importlib.import_module(module.name)
    return list(TEMPLATES.values())


def examples():
    cause = Message("general.unknown-outcome", operation="ab")
    return [
        each.problem(
            **{
                name: cause if name in ("reason", "why") else "1000" if name == "higher" else "1"
                for name in each.value_names
            }
        )
        for each in all_templates()
    ]


def test_every_template_has_a_translation_with_the_same_values_and_commands():
    for template in all_templates():
        for entry in map(entry_of, filter(None, (template.text, template.risk, template.remedy))):
            assert entry.fr not in ("", entry.en)
            assert sorted(re.findall(r"`.*?`|{.*?}", entry.fr)) == sorted(re.findall(r"`.*?`|{.*?}", entry.en))


def test_buttons_and_french_do_not_depend_on_the_english_words():
    expected = notices(*examples(), language="fr")
    with nonsense():
        assert notices(*examples(), language="fr") == expected


def test_the_cause_of_a_problem_is_translated_too():
    for notice in notices(*(each for each in examples() if str(each.cause)), language="fr"):
        assert "rechargez la page." in notice.text + notice.remedy
        assert ".." not in notice.text + notice.remedy


def test_every_remedy_is_a_valid_call():
    for problem in examples():
        requests = [msgspec.convert(fields, CALLS[call].record) for call, fields in problem.remedies]
        assert len(requests) == len(TEMPLATES[problem.template].calls) <= len(problem.commands)


def test_erasure_coding_without_effect_is_a_note():
    for idle in filter(None, get_args(Idle)):
        (notice,) = notices(coding=CodingState(True, idle=idle), language="fr")
        assert notice.text.startswith("Le codage d\u2019effacement est activé") and not notice.is_problem
