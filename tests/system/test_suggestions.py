"""Each command that the product suggests, followed in the state that prints it, on real processes
(`make suggestions`)."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d.cli.failure import Exit
from tests.system.machines import Machine, Site, done, suggested, typed

pytestmark = pytest.mark.campaign


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    made = Site(tmp_path)
    yield made
    made.end()


def replace_as_told(told: str, machine: Machine, member: Machine) -> None:
    """The token on a member, the join on the machine."""
    words = suggested(told, "token --replace")
    token = done(*words, *([] if "--data" in words else ["--data", member.data]))
    machine.serve(*suggested(told, "join - --replace"), given=token)


def test_a_reinstalled_machine_of_three_gets_its_name_back_from_every_refusal_on_its_way(site: Site) -> None:
    n1, n2, n3 = site.form(3)
    assert "n3 answers" in n1.refusal("token", "--replace", "n3")
    assert "no member is called n7" in n1.refusal("token", "--replace", "n7")
    key = (n1.data / "cluster.key").read_bytes()
    n3.reinstall()
    n1.wait_until_missed("n3")
    token = n1.token()
    assert "no member is called n7" in n3.refused("join", "-", "--replace", "n7", given=token)
    assert "n2 answers" in n3.refused("join", "-", "--replace", "n2", given=token)
    refusals = [
        n1.refusal("remove", "n3"),
        n1.refusal("replace", "n3", "--yes"),
        n1.refusal("drain", "n3", "--yes"),
        n1.refusal("drain", "n2", "--yes"),
        n1.refusal("replace", "n2", "--yes"),
        n3.refused("join", "-", "--name", "n3", given=token),
        n3.refused("join", "-", "--replace", "n3", given=token),
    ]
    for told in refusals:
        assert suggested(told, "token")[:3] == ["token", "--replace", "n3"]
        assert suggested(told, "join") == ["join", "-", "--replace", "n3"]
    replace_as_told(refusals[0], n3, n1)
    n1.wait_until_whole("n1", "n2", "n3")
    assert {node["name"]: node["zone"] for node in n1.status()["nodes"]}["n3"] == "zone-n3"
    assert (n1.data / "cluster.key").read_bytes() == (n3.data / "cluster.key").read_bytes() != key
    n3.stop()
    n3.serve("start")
    n1.wait_until_whole("n1", "n2", "n3")
    n2.kill()
    site.verify(n3)


def test_without_a_majority_every_refusal_names_recover_and_it_brings_the_survivor_back(site: Site) -> None:
    n1, n2 = site.form(2)
    token = n1.token()
    n2.reinstall()
    n1.wait_until_missed("n2")
    refusals = [
        n1.refusal("remove", "n2"),
        n1.refusal("remove", "n2", "--force", "--force"),
        n1.refusal("replace", "n2", "--yes"),
        n1.refusal("token"),
        n1.refusal("token", "--replace", "n2"),
        n1.refusal("lost"),
    ]
    assert {tuple(suggested(told, "recover")) for told in refusals} == {("recover", "--data", str(n1.data))}
    for words in (["--replace", "n2"], ["--name", "n2"]):
        assert suggested(n2.refused("join", "-", *words, given=token), "recover")
    assert typed(*suggested(refusals[0], "recover"), "--yes").exit_code == Exit.REFUSED, "it has to be stopped first"
    n1.stop()
    n1.serve(*suggested(done(*suggested(refusals[0], "recover"), "--yes"), "start"))
    n2.serve("join", "-", "--name", "n2", given=n1.token())
    n1.wait_until_whole("n1", "n2")
    site.verify(n2)
