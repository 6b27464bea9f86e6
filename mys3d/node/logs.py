"""The log of a node: text for people, or JSON for collectors.        Floor: composition root. Called by: running.

Law: one event is one line on standard error, with its time, level and fields, also when a value contains line breaks.
Both forms escape control characters, so no value steers a terminal. No secret is ever a field, and credentials
in a URL, as the message of an error or a library may quote one, are hidden.
"""

import logging
import sys
from typing import Any, Final

import structlog
from structlog.typing import EventDict, Processor, WrappedLogger

from mys3d.model.redaction import hide_secrets

_FIRST: Final = ("timestamp", "level", "event")
_COMMON: Final[tuple[Processor, ...]] = (
    structlog.processors.add_log_level,
    structlog.processors.TimeStamper(fmt="iso", utc=True),
    structlog.processors.format_exc_info,
)
_TEXT: Final = structlog.processors.KeyValueRenderer(key_order=_FIRST)
_JSON: Final = structlog.processors.JSONRenderer()


def set_up_logging(level: str, form: str = "text") -> None:
    """Log from `level` (debug ... error) upwards, as `form`: text or json."""
    number = logging.getLevelNamesMapping()[level.upper()]
    renderers: list[Processor] = [_in_order, _JSON, _redacted] if form == "json" else [_TEXT, _redacted]
    structlog.configure(
        processors=[structlog.contextvars.merge_contextvars, *_COMMON, *renderers],
        wrapper_class=structlog.make_filtering_bound_logger(number),
        logger_factory=structlog.PrintLoggerFactory(sys.stderr),
        cache_logger_on_first_use=False,
    )
    logging.basicConfig(level=max(number, logging.WARNING), stream=sys.stderr, force=True)
    _set_up_libraries(renderers)


def _set_up_libraries(renderers: list[Processor]) -> None:
    """Libraries use the loggers of the standard library: let their lines look like ours."""
    form = structlog.stdlib.ProcessorFormatter(
        processors=[structlog.stdlib.ProcessorFormatter.remove_processors_meta, *renderers],
        foreign_pre_chain=[*_COMMON, structlog.stdlib.add_logger_name],
    )
    for handler in logging.getLogger().handlers:
        handler.setFormatter(form)


def _redacted(_: WrappedLogger, __: str, line: Any) -> str:
    return hide_secrets(line)


def _in_order(_: WrappedLogger, __: str, event: EventDict) -> EventDict:
    """Put first what a person looks for."""
    return {name: event.pop(name) for name in _FIRST} | dict(event)
