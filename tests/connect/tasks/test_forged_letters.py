"""Tests that write access to an MLLP source's dead-letter topic doesn't grant access to other topics."""

import pytest

from ottla.client import Producer
from ottla.client.core.dead_letter import CONNECT, letter_headers
from ottla.connect import Source
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.overview.dead_letters import OpenLetter
from ottla.testing import Kafka
from tests.connect.tasks.running import Lines, in_loop, runner, running, values
from tests.connect.tasks.test_replay import settings
from tests.overview.letters import operating
from tests.support.oracle.ports import free_ports

pytestmark = pytest.mark.integration

ROUTER = {
    "transforms": "route",
    "transforms.route.type": "RegexRouter",
    "transforms.route.regex": "lab",
}


def mllp(topic: str) -> Source:
    return MllpSource.from_properties({"topic": topic, "port": str(free_ports(1)[0])})


async def replay(kafka: Kafka, source: Source, context: dict[str, str], **keys: str) -> list[OpenLetter]:
    """Write a dead letter with these headers, replay it, and return the letters that stay open."""
    letters = kafka.topic()
    headers = letter_headers(
        (), CONNECT, context, reader="source:lab", attempts=1, now_ms=1, timestamp_ms=None
    )
    async with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        await producer.send(letters, b"morphine", headers=headers)
    async with (
        operating(kafka.bootstrap, letters) as operator,
        running(runner(kafka.bootstrap, source, settings("lab", letters, **keys))),
    ):
        await operator.until_open(1)
        await operator.replay_all()
        return await operator.until(lambda found: all(letter.obstacle for letter in found))


@pytest.mark.parametrize("form", [{}, {"value.format": "text"}], ids=["converted", "unconverted"])
@in_loop
async def test_a_dead_letter_for_another_topic_is_rejected_and_kept(
    kafka: Kafka, kafka_topic: str, form: dict[str, str]
) -> None:
    kept = await replay(kafka, mllp("lab"), {"topic": kafka_topic, **form})
    assert await values(kafka, kafka_topic) == []
    assert "a topic that the source doesn't use" in str(kept[0].obstacle)


@in_loop
async def test_a_dead_letter_for_the_source_topic_is_replayed(kafka: Kafka, kafka_topic: str) -> None:
    await replay(kafka, mllp(kafka_topic), {"topic": kafka_topic})
    assert await values(kafka, kafka_topic) == ["morphine"]


@in_loop
async def test_a_dead_letter_routed_by_a_transformation_is_replayed(kafka: Kafka, kafka_topic: str) -> None:
    await replay(
        kafka, mllp("lab"), {"topic": kafka_topic}, **ROUTER | {"transforms.route.replacement": kafka_topic}
    )
    assert await values(kafka, kafka_topic) == ["morphine"]


@in_loop
async def test_a_non_mllp_source_can_replay_a_dead_letter_to_another_topic(
    kafka: Kafka, kafka_topic: str
) -> None:
    await replay(kafka, Lines().of("lab", []), {"topic": kafka_topic}, topic="lab")
    assert await values(kafka, kafka_topic) == ["morphine"]
