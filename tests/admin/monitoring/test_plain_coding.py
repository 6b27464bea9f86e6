"""The plain problems have no terms of erasure coding, and keep their causes."""

import pytest

from mys3d.admin.monitoring.plain_problems import plain_problems
from mys3d.health.problems import problems_of
from mys3d.messages import Message
from mys3d.messages.wire import to_plain
from mys3d.model.problems import TEMPLATES
from tests.admin.monitoring.test_plain_problems import failing, told
from tests.cli.cluster.test_status_table import status_of
from tests.reports import coded


def test_no_plain_problem_speaks_of_shards():
    for template in TEMPLATES.values():
        record = template.problem("n1", **dict.fromkeys(template.value_names - {"subject"}, "1"))
        (plain,) = plain_problems(status_of(problems=to_plain([record])))
        assert "shard" not in " ".join(map(str, plain.explanation)).lower(), template.name
    state = failing(coded(4, 4, 12, 1, out=["n1d2"], down=[4]))
    assert "shard" in str(problems_of(state, 0)) and "shard" not in " ".join(told(state))


@pytest.mark.parametrize("template", ["shards-blocked", "shards-away-no-plan", "conversion-blocked"])
def test_the_cause_of_a_problem_of_erasure_coding_is_kept_in_plain_words(template):
    values = dict.fromkeys(TEMPLATES[template].value_names - {"subject"}, "1")
    record = TEMPLATES[template].problem("n1", **values | {"why": Message("shards.cannot-rebuild")})
    (plain,) = plain_problems(status_of(problems=to_plain([record])))
    assert "too few disks work to restore the missing data" in " ".join(map(str, plain.explanation))
