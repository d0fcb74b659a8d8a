"""Formats logs with Kafka's log4j pattern, or as one JSON object per line."""

import logging
import os
import re
import time
from collections.abc import Mapping
from typing import Final, TextIO

from ottla.host.standard_output import unbuffered_output

_LEVELS: Final = {"WARNING": "WARN", "CRITICAL": "FATAL", "Level 5": "TRACE"}
_LEVELS_BY_LOG4J: Final = {
    "ALL": 1,
    "TRACE": 5,
    "DEBUG": logging.DEBUG,
    "INFO": logging.INFO,
    "WARN": logging.WARNING,
    "ERROR": logging.ERROR,
    "FATAL": logging.CRITICAL,
    "OFF": logging.CRITICAL + 10,
}
_OWN_FIELDS: Final = frozenset(logging.makeLogRecord({}).__dict__) | {"message", "asctime"}


_CONTROL: Final = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]")


def _escape_control(match: re.Match[str]) -> str:
    """Escape a control character, so that clients can't forge log lines or control the terminal."""
    return match[0].encode("unicode_escape").decode()


class PatternFormatter(logging.Formatter):
    """Formats log records with Kafka's default log4j pattern, `[%d] %p %m (%c)%n`."""

    def format(self, record: logging.LogRecord) -> str:
        level = _LEVELS.get(record.levelname, record.levelname)
        clock = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(record.created))
        message = record.getMessage()
        if not message.isprintable():
            message = _CONTROL.sub(_escape_control, message)

        line = f"[{clock},{record.msecs:03.0f}] {level} {message} ({record.name})"
        return f"{line}\n{self.formatException(record.exc_info)}" if record.exc_info else line


class JsonFormatter(logging.Formatter):
    """Formats a log record as JSON, including its positional arguments and any `extra` fields."""

    def format(self, record: logging.LogRecord) -> str:
        import json

        seconds = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
        entry: dict[str, object] = {
            "time": f"{seconds}.{record.msecs:03.0f}Z",
            "level": _LEVELS.get(record.levelname, record.levelname),
            "logger": record.name,
            "message": record.getMessage(),
        }

        if isinstance(record.args, tuple) and record.args:
            entry["values"] = list(record.args)
        entry |= {key: value for key, value in record.__dict__.items() if key not in _OWN_FIELDS}
        if record.exc_info:
            entry["exception"] = self.formatException(record.exc_info)

        return json.dumps(entry, default=str, ensure_ascii=False)


def configure_logging(
    format_: str = "text", *, level: str = "INFO", environment: Mapping[str, str] | None = None
) -> None:
    """Log to standard output. As in Kafka's Docker image, environment variables can set the levels.

    For example, `KAFKA_LOG4J_ROOT_LOGLEVEL=WARN` or `KAFKA_LOG4J_LOGGERS=kafka.log=DEBUG,kafka=INFO`.
    """
    environment = os.environ if environment is None else environment
    handler = _Handler(unbuffered_output())
    handler.setFormatter(JsonFormatter() if format_ == "json" else PatternFormatter())

    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(log4j_level(environment.get("KAFKA_LOG4J_ROOT_LOGLEVEL", level)))

    for pair in filter(None, environment.get("KAFKA_LOG4J_LOGGERS", "").split(",")):
        name, _, own_level = pair.partition("=")
        logging.getLogger(name.strip()).setLevel(log4j_level(own_level))


def log4j_level(name: str) -> int:
    """Convert a log4j level name to a Python level. As in log4j, unknown names mean DEBUG."""
    return _LEVELS_BY_LOG4J.get(name.strip().upper(), logging.DEBUG)


class _Handler(logging.StreamHandler[TextIO]):
    """A handler that ignores errors such as a closed pipe, so that the node keeps running."""

    # Overrides a standard library method.
    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        return
