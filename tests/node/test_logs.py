"""The log of a node, as text and as JSON. Each test runs a process, because logging is configured for all of one."""

import json
import subprocess
import sys
from typing import Any

BEGINNING = """
import logging, structlog
from pathlib import Path
from mys3d.node.logs import set_up_logging
log = structlog.get_logger("mys3d.test")
"""


def logged(program: str) -> list[str]:
    done = subprocess.run([sys.executable, "-c", BEGINNING + program], capture_output=True, text=True, check=True)
    assert done.stdout == ""
    return done.stderr.splitlines()


def events(program: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in logged(f"set_up_logging('info', 'json')\n{program}")]


def test_events_below_the_level_are_not_written() -> None:
    (line,) = logged("set_up_logging('warning'); log.info('too quiet'); log.warning('loud enough', node='n1')")
    assert "event='loud enough'" in line
    assert "node='n1'" in line


def test_in_json_each_event_is_an_object_on_its_own_line() -> None:
    first, second = events("log.info('one', lines='a\\nb', blobs=3); log.warning('two', path=Path('/srv'))")
    assert first.pop("timestamp") < second.pop("timestamp")
    assert first == {"level": "info", "event": "one", "lines": "a\nb", "blobs": 3}
    assert (second["level"], "/srv" in second["path"]) == ("warning", True)


def test_json_has_what_no_other_encoding_has() -> None:
    (event,) = events("log.info('half a character', key='\\udc80é')")
    assert event["key"] == "\udc80é"


def test_a_traceback_is_one_line() -> None:
    (event,) = events("try: 1 / 0\nexcept ZeroDivisionError: log.exception('it failed')")
    assert (event["level"], "ZeroDivisionError" in event["exception"]) == ("error", True)


def test_lines_of_libraries_are_json_too() -> None:
    (event,) = events("logging.getLogger('library').warning('%d left', 3); logging.getLogger('library').info('quiet')")
    assert (event["event"], event["level"], event["logger"]) == ("3 left", "warning", "library")


def test_a_link_in_an_error_loses_its_signature() -> None:
    both = "log.error('failed', exc_info=OSError(link)); logging.getLogger('library').warning(link)"
    found = events(f"link = 'https://ann:SECRET@host/k?X-Amz-Signature=SECRET'; {both}")
    assert (len(found), "SECRET" in str(found), str(found).count("Signature=hidden")) == (2, False, 2)


def test_no_value_steers_a_terminal_or_begins_a_line() -> None:
    name = ascii("a\x1b]0;x\x07\x9b\u202e\nforged")
    both = f"log.warning('ours', key={name}); logging.getLogger('library').warning('%s failed', {name})"
    lines = logged(f"set_up_logging('info'); {both}; set_up_logging('info', 'json'); {both}")
    assert [line.isprintable() and "forged" in line for line in lines] == [True] * 4
