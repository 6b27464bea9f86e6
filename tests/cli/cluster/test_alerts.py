"""The webhook for problems on the command line."""

from typing import Any

from tests.cli.buckets import test_bucket

answering = test_bucket.answering
SHOWN = {"server": "https://hook.test", "format": "ntfy", "label": "office", "trouble": ""}


def test_the_url_comes_from_a_file_and_never_from_an_argument(mys3d: Any, answering: Any) -> None:
    calls = answering(SHOWN)
    assert mys3d("alerts", "set", "https://hook.test/hush").exit_code == 2
    assert "--url-file" in mys3d("alerts", "set").stderr
    done = mys3d("alerts", "set", "--url-file", "-", "--format", "ntfy", given="https://hook.test/hush\n")
    assert calls == [("/alerts-set", {"url": "https://hook.test/hush", "format": "ntfy"})]
    assert done.stdout.startswith("problems are sent to https://hook.test in the format ntfy, labelled office\n")


def test_it_is_shown_with_its_trouble(mys3d: Any, answering: Any) -> None:
    answering(dict.fromkeys(SHOWN, ""), {**SHOWN, "trouble": "it is down"})
    assert "no webhook" in mys3d("alerts", "show").stdout
    assert mys3d("alerts", "show").stdout.endswith("labelled office\nit is down\n")


def test_it_is_removed_only_after_confirmation(mys3d: Any, answering: Any) -> None:
    calls = answering(SHOWN)
    assert mys3d("alerts", "remove").exit_code != 0
    assert mys3d("alerts", "remove", "--yes").exit_code == 0
    assert calls == [("/alerts-remove", {})]
