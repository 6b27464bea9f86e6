"""A syntax error names its cause, in each kind of file."""

from pathlib import Path

import pytest

from mys3d.admin.declared.file import read_declared
from mys3d.config.toml_text import read_toml
from mys3d.policy.language import PolicyFault, json_of


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ('{\n// who\n"a": 1}', "remove the comment"),
        ('{"a":\n/* one */ 1}', "remove the comment"),
        ('{"a": 1\n# one\n}', "remove the comment"),
        ("{\n'a': 1}", "replace the single quotes"),
        ("{\n\u201ca\u201d: 1}", "replace the typographic quote \u201c"),
        ('{\n\u00a0"a": 1}', "U+00A0 (no-break space)"),
        ('{"a":\n\u200b1}', "U+200B (zero width space)"),
        ('{\n"a": 1,\n}', "remove the comma"),
        ('{"a":\nä}', "Expecting value"),
    ],
)
def test_json_of_a_policy_and_of_a_declared_file(tmp_path: Path, text: str, cause: str) -> None:
    with pytest.raises(PolicyFault) as refused:
        json_of(text)
    assert str(refused.value).startswith("line 2, ") and cause in str(refused.value)
    (tmp_path / "a.json").write_text(text, encoding="utf-8")
    (tmp_path / "a.toml").write_text('[policies]\nmine = "a.json"\n')
    for name, place in (("a.json", "a.json:2:"), ("a.toml", "line 2, ")):
        (problem,) = read_declared(tmp_path / name, {}).problems
        assert place in str(problem) and cause in str(problem)


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ('name =\u00a0"a"', "U+00A0 (no-break space)"),
        ('name\u202f= "a"', "U+202F (narrow no-break space)"),
        ('name = "a"\u00a0', "U+00A0 (no-break space)"),
        ("name = \u201ea\u201c", "replace the typographic quote \u201e"),
        ("```", "remove the backticks"),
        ("name = ä", "Invalid value"),
    ],
)
def test_toml(line: str, cause: str) -> None:
    (problem,) = read_toml("cluster.toml", f"[node]\n{line}\n").problems
    assert "cluster.toml:2:" in str(problem) and cause in problem.message
