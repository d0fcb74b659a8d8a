"""Tests for what the Overview and the connector pages say about connectors and the schema registry."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Admin
from ottla.console.pages import service_findings
from ottla.testing import Kafka, broker
from tests.overview.letters import write_letters
from tests.support.canned_service import canned_service
from tests.support.console import Visitor, console
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@contextmanager
def console_with_sink(
    kafka: Kafka, state: str, task: dict[str, object], dead_topic: str = ""
) -> Iterator[Visitor]:
    """Run a console for a worker that reports one sink, named `lab`."""
    sink = {"name": "lab", "type": "sink", "state": state, "tasks": [{"id": 0, "state": state, **task}]}
    responses = {
        "/": {},
        "/ottla/overview": {"connectors": [sink]},
        "/connectors/lab/config": {"errors.deadletterqueue.topic.name": dead_topic},
    }
    with canned_service(responses) as url, console(kafka.bootstrap, {"connect.url": url}) as visitor:
        yield visitor


@pytest.mark.parametrize(
    ("task", "problem"), [({"state": "FAILED"}, "has failed"), ({"is_stalled": True}, "is stalled")]
)
def test_the_overview_reports_a_broken_connector(kafka: Kafka, task: dict[str, object], problem: str) -> None:
    with console_with_sink(kafka, "RUNNING", task) as visitor:
        page = visitor.get("/")
    assert f"The connector lab {problem}." in page.text
    assert 'href="/connectors/lab"' in page.html
    assert "No problems found" not in page.text


@pytest.mark.parametrize("state", ["RUNNING", "PAUSED"])
def test_the_overview_does_not_report_a_healthy_connector(kafka: Kafka, state: str) -> None:
    with console_with_sink(kafka, state, {}) as visitor:
        assert "The connector" not in visitor.get("/").text


def test_the_overview_reports_that_connect_is_down(kafka: Kafka) -> None:
    with console(kafka.bootstrap, {"connect.url": f"http://127.0.0.1:{free_ports(1)[0]}"}) as visitor:
        assert "Kafka Connect is unavailable" in visitor.get("/").text


def test_the_overview_does_not_mention_connect_unless_it_is_configured(visitor: Visitor) -> None:
    assert "Kafka Connect" not in visitor.get("/").text


def test_the_overview_says_that_no_worker_responds_at_the_default_address(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    monkeypatch.setattr(service_findings, "_PRESUMED_CONNECT", [url])
    with broker() as kafka, console(kafka.bootstrap, {"connect.url": url}) as visitor:
        text = visitor.get("/").text
    assert f"the connectors, because no worker responds at {url}." in text
    assert "Kafka Connect is unavailable" not in text


def test_the_overview_reports_a_schema_registry_only_while_it_fails(kafka: Kafka) -> None:
    responses: dict[str, object] = {}
    with canned_service(responses) as url, console(kafka.bootstrap, {"schema.registry.url": url}) as visitor:
        assert "The schema registry is unavailable" in visitor.get("/").text
        responses["/schemas/types"] = ["AVRO"]
        assert "The schema registry is unavailable" not in visitor.get("/").text


def test_the_overview_checks_the_default_registry_only_once_it_has_been_used(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    monkeypatch.setattr(service_findings, "_PRESUMED_REGISTRY", [url])
    with broker() as kafka, console(kafka.bootstrap, {"schema.registry.url": url}) as visitor:
        assert "schema registry" not in visitor.get("/").text
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.create_topic("_schemas", 1)
        wait_until(lambda: "The schema registry is unavailable" in visitor.get("/").text)


def test_the_lag_of_a_paused_sink_counts_the_messages_that_wait(kafka: Kafka) -> None:
    topic = kafka.topic()
    kafka.produce(topic, *[b"1"] * 53)
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.alter_group_offsets("connect-lab", {TopicPartition(topic, 0): 3})
        with console_with_sink(kafka, "PAUSED", {"records": 3, "failed_records": 0, "lag": 0}) as visitor:
            wait_until(lambda: "1 3 0 50" in visitor.get("/connectors").text)
            assert "Lag: 50" in visitor.get("/connectors/lab").text
        admin.delete_group("connect-lab")


def test_a_connector_whose_topics_are_unknown_is_not_called_unused(kafka: Kafka) -> None:
    with console_with_sink(kafka, "RUNNING", {}) as visitor:
        assert "The worker did not report the topics." in visitor.get("/connectors/lab").text


def test_a_connector_counts_only_its_own_open_dead_letters(kafka: Kafka) -> None:
    topic = kafka.topic()
    write_letters(kafka.bootstrap, topic, None, None, None)
    with console_with_sink(kafka, "RUNNING", {}, topic) as visitor:
        assert "This connector has no open dead letters." in visitor.get("/connectors/lab").text

        write_letters(kafka.bootstrap, topic, None, reader="sink:lab")
        link = f'href="/dead-letters/{topic}?consumer=sink%3Alab">1 open dead letter in'
        assert link in visitor.get("/connectors/lab").html
