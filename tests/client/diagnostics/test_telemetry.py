"""Clients send their metrics to Apache Kafka if it asks for them (KIP-714)."""

import asyncio
import re
from collections.abc import Iterator

import pytest

from ottla.client import Consumer, Producer
from ottla.client.admin import Admin, ConfigResource, ConfigResourceType
from ottla.streams import App, Topic
from tests.client.running import run
from tests.support.oracle.apache_kafka import ApacheKafka, apache_kafka
from tests.support.paths import ROOT

pytestmark = pytest.mark.needs("kafka")
_METRIC = re.compile(r"^metric org\.apache\.kafka\.(\S+) (\S+)\n", re.MULTILINE)
SUBSCRIPTION = ConfigResource(ConfigResourceType.CLIENT_METRICS, "everything")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApacheKafka]:
    """A node that asks for all metrics, and prints them."""

    with apache_kafka(
        tmp_path_factory.mktemp("telemetry"),
        main=str(ROOT / "tests/support/java/MetricsReceiver.java"),
        overrides={"metric.reporters": "MetricsReceiver"},
    ) as started:

        async def subscribe() -> None:
            async with Admin(bootstrap_servers=started.bootstrap) as admin:
                await admin.alter_configs(SUBSCRIPTION, {"metrics": "*", "interval.ms": "100"}, [])

        run(subscribe)
        yield started


async def until_received(node: ApacheKafka, *names: str) -> dict[str, float]:
    """Wait for metrics with these names, and return the largest value of each.

    All names are without "org.apache.kafka.".
    """
    async with asyncio.timeout(30):
        while True:
            found: dict[str, float] = {}
            for name, value in _METRIC.findall(node.output.read_text()):
                found[name] = max(float(value), found.get(name, 0))
            if found.keys() >= set(names):
                return found
            await asyncio.sleep(0.05)


def test_a_producer_sends_its_metrics(node: ApacheKafka, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=node.bootstrap) as producer:
            await producer.send(topic, b"x")
            found = await until_received(
                node, "producer.record.queue.time.avg", "producer.produce.throttle.time.max"
            )
            assert found["producer.connection.creation.total"] >= 1
            assert found["producer.node.request.latency.max"] > 0

    run(work)


def test_a_consumer_sends_its_metrics(node: ApacheKafka, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=node.bootstrap) as producer:
            await producer.send(topic, b"x")
        async with Consumer(
            topic, bootstrap_servers=node.bootstrap, group_id="telemetry", auto_offset_reset="earliest"
        ) as consumer:
            await anext(aiter(consumer))
            await consumer.commit()
            found = await until_received(
                node,
                "consumer.poll.idle.ratio.avg",
                "consumer.fetch.manager.fetch.latency.avg",
                "consumer.coordinator.commit.latency.avg",
                "consumer.coordinator.rebalance.latency.avg",
            )
            assert found["consumer.coordinator.assigned.partitions"] == 1
        assert "label group_id=telemetry" in node.output.read_text()

    run(work)


def test_the_last_metrics_are_sent_when_a_client_closes(node: ApacheKafka, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=node.bootstrap) as producer:
            await producer.send(topic, b"x")
            await until_received(node, "producer.connection.creation.total")
        assert "pushed terminating=true" in node.output.read_text()

    run(work)


def test_a_streams_application_sends_its_metrics(node: ApacheKafka, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=node.bootstrap) as producer:
            await producer.send(topic, b"x")
        app = App(topic, bootstrap_servers=node.bootstrap, processing_guarantee="at_least_once")
        app.stream(Topic(topic, value=str)).foreach(print)
        async with app:
            await until_received(node, "stream.client.state", "stream.thread.process.total")

    run(work)
