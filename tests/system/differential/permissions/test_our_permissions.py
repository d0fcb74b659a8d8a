"""Tests that Ottla's authorizer calls, decisions and logs match Apache Kafka's, and that clients see the same
errors.

`kafka_responses/permissions.json` contains Kafka's decisions and responses. `test_against_kafka` records
them.
"""

import logging
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from io import StringIO
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.node.system.logging import PatternFormatter
from ottla.server.requests.permission_log import LOG, TRACE
from ottla.testing.brokers import running_node
from tests.system.differential.permissions.audited_node import SETTINGS, AuthorizerLog, create_acls
from tests.system.differential.permissions.clients import SECRET
from tests.system.differential.permissions.mixed import ABSENT
from tests.system.differential.permissions.section import record_responses
from tests.system.differential.recorder import Recorder
from tests.system.differential.recording import SETTINGS as COMMON
from tests.system.differential.recording import load

RECORDED = load("permissions")
_SHARE_REQUESTS_THAT_FAIL = re.compile(
    r"share_(fetch|acknowledge) v2 with the \w+ id.* of the (builder|neighbour)"
)
"""With an authorizer, Kafka fails at an unknown topic id. Ottla responds as Kafka does without one."""


@pytest.fixture(scope="module")
def ours() -> dict[str, Any]:
    settings = {key.replace(".", "_"): value for key, value in (COMMON | SETTINGS).items()}
    with running_node(**settings) as (_, ports, _), _captured(LOG) as read:
        recorder = Recorder(ports.broker, ports.controller)
        create_acls(recorder)
        return record_responses(recorder, AuthorizerLog(read).decisions_for)


@contextmanager
def _captured(logger: logging.Logger) -> Iterator[Callable[[], str]]:
    """Collect everything that is logged. Yields a function that returns it."""
    output = StringIO()
    handler, level = logging.StreamHandler(output), logger.level
    handler.setFormatter(PatternFormatter())
    logger.addHandler(handler)
    logger.setLevel(TRACE)
    yield output.getvalue
    logger.removeHandler(handler)
    logger.setLevel(level)


def test_the_recording_contains_all_requests(ours: dict[str, Any]) -> None:
    assert ours.keys() == RECORDED.keys()


@pytest.mark.parametrize("label", RECORDED)
def test_decisions_and_responses_match_kafka(label: str, ours: dict[str, Any]) -> None:
    if _SHARE_REQUESTS_THAT_FAIL.fullmatch(label):
        assert RECORDED[label]["answer"] == {"error_code": ErrorCode.UNKNOWN_SERVER_ERROR}
        assert ours[label]["questions"] == RECORDED[label]["questions"]
        assert (
            ours[label]["answer"]["responses"][0]["partitions"][0]["error_code"] == ErrorCode.UNKNOWN_TOPIC_ID
        )
    else:
        assert ours[label] == RECORDED[label]


def test_an_unauthorized_client_cannot_tell_whether_a_name_exists(ours: dict[str, Any]) -> None:
    compared = 0
    for label, recorded in ours.items():
        if label.endswith("of the stranger"):
            found = dict[str, list[dict[str, Any]]]()
            for name, answer in _answers_by_name(recorded["answer"]):
                found.setdefault(name, []).append(answer)
            if found.keys() >= {ABSENT, SECRET}:
                compared += 1
                assert all(answer in found[SECRET] for answer in found[ABSENT]), label
    assert compared > 20


def _answers_by_name(value: Any) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the parts of a response that are about one name, without that name."""
    if isinstance(value, list):
        for element in value:
            yield from _answers_by_name(element)
    elif isinstance(value, dict):
        names = {key for key, each in value.items() if each in (ABSENT, SECRET)}
        for name in names:
            yield value[name], {key: each for key, each in value.items() if key != name}
        for key in value.keys() - names:
            yield from _answers_by_name(value[key])
