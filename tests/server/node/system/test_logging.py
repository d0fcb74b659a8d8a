"""Tests for log formats and for setting log levels from the environment."""

import json
import logging
from collections.abc import Iterator
from types import TracebackType

import pytest

from ottla.server.node.system.logging import JsonFormatter, PatternFormatter, configure_logging

ExcInfo = tuple[type[BaseException], BaseException, TracebackType | None]


@pytest.fixture(autouse=True)
def _as_before() -> Iterator[None]:
    root, logger = logging.getLogger(), logging.getLogger("a.test.of.levels")
    handlers, level = root.handlers[:], root.level
    yield
    root.handlers[:] = handlers
    root.setLevel(level)
    logger.setLevel(logging.NOTSET)


def record(
    text: str, *args: object, level: int = logging.INFO, exc_info: ExcInfo | None = None
) -> logging.LogRecord:
    made = logging.LogRecord("kafka.log.LogManager", level, "", 0, text, args, exc_info)
    made.created, made.msecs = 1_700_000_000.25, 250.0
    return made


def test_log_lines_use_the_kafka_pattern() -> None:
    line = PatternFormatter().format(record("took %d ms", 5))
    assert line.endswith(",250] INFO took 5 ms (kafka.log.LogManager)")


def test_line_breaks_from_clients_are_escaped() -> None:
    line = PatternFormatter().format(record("member %s", "a\nb\x1b[2Jü"))
    assert "member a\\nb\\x1b[2Jü (" in line


@pytest.mark.parametrize(("level", "name"), [(logging.WARNING, "WARN"), (logging.CRITICAL, "FATAL")])
def test_levels_use_log4j_names(level: int, name: str) -> None:
    assert f"] {name} x (" in PatternFormatter().format(record("x", level=level))


def test_json_output_includes_the_message_arguments() -> None:
    entry = json.loads(JsonFormatter().format(record("%s took %d ms", "loading", 5)))
    assert entry == {
        "time": "2023-11-14T22:13:20.250Z",
        "level": "INFO",
        "logger": "kafka.log.LogManager",
        "message": "loading took 5 ms",
        "values": ["loading", 5],
    }


def test_json_output_includes_extra_fields_by_name() -> None:
    made = record("x")
    made.partition = "t-0"
    assert json.loads(JsonFormatter().format(made))["partition"] == "t-0"


def test_json_output_includes_the_exception() -> None:
    try:
        raise ValueError("bad")
    except ValueError as error:
        text = JsonFormatter().format(record("x", exc_info=(ValueError, error, error.__traceback__)))
    assert "\n" not in text
    assert "ValueError: bad" in json.loads(text)["exception"]


def test_environment_variables_set_levels_as_in_the_kafka_image() -> None:
    environment = {
        "KAFKA_LOG4J_ROOT_LOGLEVEL": "ERROR",
        "KAFKA_LOG4J_LOGGERS": "a.test.of.levels=DEBUG, another=OFF",
    }
    configure_logging(environment=environment)
    assert logging.getLogger().level == logging.ERROR
    assert logging.getLogger("a.test.of.levels").level == logging.DEBUG
    assert not logging.getLogger("another").isEnabledFor(logging.CRITICAL)
    logging.getLogger("another").setLevel(logging.NOTSET)


def test_an_unknown_level_defaults_to_debug_as_in_log4j() -> None:
    configure_logging(environment={"KAFKA_LOG4J_ROOT_LOGLEVEL": "loud"})
    assert logging.getLogger().level == logging.DEBUG
