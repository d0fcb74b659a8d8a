"""Tests that Apache Kafka's authorizer reaches the same decisions from the same rules."""

import logging
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.protocol.authorization import Operation, ResourceType
from ottla.server.requests.permission_log import LOG, log_decision
from tests.server.core.security.acl_model import SESSIONS, Scenario, random_scenario
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]
LOG4J = """Configuration:
  Appenders: {Console: {name: out, PatternLayout: {pattern: "%m%n"}}}
  Loggers:
    Root: {level: OFF}
    Logger: {name: kafka.authorizer.logger, level: TRACE, AppenderRef: {ref: out}}
"""


def test_acl_decisions_match_kafka(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    scenarios = [random_scenario(seed) for seed in range(3_000)]
    (tmp_path / "log4j2.yaml").write_text(LOG4J)
    flags = ("-Xmx256m", f"-Dlog4j2.configurationFile={tmp_path / 'log4j2.yaml'}")
    commands = "".join(f"{line}\n" for scenario in scenarios for line in _commands(scenario))
    completed = subprocess.run(
        java(str(ROOT / "tests/support/java/AuthorizerDecisions.java"), flags=flags),
        input=commands,
        capture_output=True,
        text=True,
        check=True,
    )
    theirs = [line for line in completed.stdout.splitlines() if ":hardcode for" not in line]
    assert [line for scenario in scenarios for line in _our_answers(scenario, caplog)] == theirs


def _commands(scenario: Scenario) -> Iterator[str]:
    """Yield the input of `AuthorizerDecisions.java`."""
    yield f"new\t{str(scenario.allows_without_acls).lower()}"
    for acl in scenario.acls:
        yield "\t".join(["acl", *(str(int(word)) if isinstance(word, int) else word for word in acl)])
    for session, operation, (type_, name) in scenario.questions:
        client = f"{session.principal.type}\t{session.principal.name}\t{session.client_host}"
        yield f"ask\t{client}\t{int(operation)}\t{int(type_)}\t{name}"
    for session in SESSIONS:
        client = f"{session.principal.type}\t{session.principal.name}\t{session.client_host}"
        yield f"any\t{client}\t{int(Operation.WRITE)}\t{int(ResourceType.TOPIC)}"


def _our_answers(scenario: Scenario, caplog: pytest.LogCaptureFixture) -> Iterator[str]:
    authorizer = scenario.authorizer()
    for session, operation, resource in scenario.questions:
        decision = authorizer.decide(session, operation, resource)
        with caplog.at_level(logging.DEBUG, LOG.name):
            log_decision(logging.DEBUG, decision, session, operation, resource, "Fetch", references=1)
        yield caplog.messages[-1]
        caplog.clear()
    for session in SESSIONS:
        is_allowed = authorizer.authorize_any(session, Operation.WRITE, ResourceType.TOPIC)
        yield "ALLOWED" if is_allowed else "DENIED"
