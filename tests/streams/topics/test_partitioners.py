"""Tests that an application warns if joined topics put equal keys in different partitions."""

from zlib import crc32

import pytest

from ottla.protocol.murmur2 import murmur2
from ottla.streams import App, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

BEDS, PULSES = Topic("beds", key=str, value=int), Topic("pulses", key=str, value=int)
_HASHES = {"java": lambda key: murmur2(key) & 0x7FFFFFFF, "librdkafka": crc32}


@pytest.mark.parametrize(
    ("of_beds", "of_pulses", "is_repartitioned", "warnings"),
    [
        ("librdkafka", "java", False, 1),
        ("librdkafka", "librdkafka", True, 1),
        ("librdkafka", "librdkafka", False, 0),
        ("java", "librdkafka", True, 0),
    ],
)
def test_joining_topics_with_different_partitioners_logs_the_setting_to_change(
    caplog: pytest.LogCaptureFixture, of_beds: str, of_pulses: str, warnings: int, *, is_repartitioned: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        pulses = app.stream(PULSES)
        (pulses.repartition("by-key") if is_repartitioned else pulses).join(app.table(BEDS), max)
        await node.create(BEDS.name, PULSES.name, partitions=3)
        for key in map(str, range(20)):
            for topic, client in ((BEDS, of_beds), (PULSES, of_pulses)):
                await node.producer.enqueue(topic, 1, key=key, partition=_HASHES[client](key.encode()) % 3)
        await node.start(app)
        assert caplog.text.count("set partitioner=murmur2_random") == warnings
        assert caplog.text.count("keys in beds are") == warnings

    with_a_node(check)
