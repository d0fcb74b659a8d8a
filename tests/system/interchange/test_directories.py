"""Tests that a data directory can move from Apache Kafka to Ottla and back without data loss.

The directory contains groups of every type and an open transaction. Ottla compacts __consumer_offsets.
"""

from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from tests.cli.kafka.kafka_tools import LOG4J, kafka_tools
from tests.cli.kafka.transcript import TOOLS
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import LATEST, PREVIOUS, ApacheKafka, run_tool
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("kafka")
NEEDS_PREVIOUS = [pytest.mark.needs(f"kafka-{PREVIOUS}"), pytest.mark.slow]
PROGRAM = ROOT / "tests/support/java/EveryKindOfGroup.java"
TOPICS = {"plain", "compacted", "transactional", "out", "__consumer_offsets", "__transaction_state"}
CLASSES = {name: each.java_class for name, each in TOOLS.items()} | {
    "kafka-share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "kafka-streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
}
GROUPS = {
    "classic-group": ("Classic", "kafka-consumer-groups"),
    "transactional-group": ("Classic", "kafka-consumer-groups"),
    "consumer-group": ("Consumer", "kafka-consumer-groups"),
    "share-group": ("Share", "kafka-share-groups"),
    "streams-group": ("Streams", "kafka-streams-groups"),
}
Tool = Callable[..., str]


@pytest.fixture(
    params=[("standalone", LATEST), pytest.param(("static voter", PREVIOUS), marks=NEEDS_PREVIOUS)],
    ids="-".join,
)
def kafka(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[ApacheKafka]:
    quorum, release = request.param
    node = ApacheKafka(
        tmp_path / "kafka",
        version=release,
        static_voter=quorum == "static voter",
        overrides={"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"},
    )
    node.format()
    try:
        node.start()
        yield node
    finally:
        node.kill()


@pytest.fixture
def tool(kafka: ApacheKafka) -> Iterator[Tool]:
    """A function that runs one of Kafka's tools with the running node."""
    log4j = kafka.directory / "tools.yaml"
    log4j.write_text(LOG4J)
    with kafka_tools(log4j) as tools:

        def run(name: str, *arguments: str, stdin: str = "") -> str:
            command = ["--bootstrap-server", kafka.bootstrap, *arguments]
            out, error, code = tools.run(CLASSES[name], command, stdin)
            assert code == 0, out + error
            return out

        yield run


def kinds_of_groups(tool: Tool) -> dict[str, str]:
    rows = [line.split() for line in tool("kafka-groups", "--list").splitlines()[1:]]
    return {row[0]: row[1] for row in rows if row[0] in GROUPS}


def described(tool: Tool, group: str) -> list[list[str]]:
    """Return the state and the offsets of a group, as sorted rows of words."""
    command = GROUPS[group][1]
    outputs = [tool(command, "--describe", option, "--group", group) for option in ("--state", "--offsets")]
    return sorted(line.split() for line in "\n".join(outputs).splitlines())


def end_offsets(tool: Tool) -> dict[str, int]:
    lines = [line.rsplit(":", 1) for line in tool("kafka-get-offsets").split()]
    return {name: int(offset) for name, offset in lines if not name.startswith("__")}


def values(tool: Tool, topic: str, *arguments: str) -> list[str]:
    reading = ("--topic", topic, "--from-beginning", "--timeout-ms", "6000", *arguments)
    return sorted(tool("kafka-console-consumer", *reading).split())


def compact_groups(ours: OttlaNode, tool: Tool) -> None:
    """Commit offsets until all partitions of __consumer_offsets without an open transaction are compacted."""
    configs = "segment.ms=1000,min.cleanable.dirty.ratio=0"
    tool("kafka-configs", "--alter", "--topic", "__consumer_offsets", "--add-config", configs)
    numbers = count()

    def both_are_clean() -> bool:
        group = {"bootstrap.servers": ours.bootstrap, "group.id": f"passing-{next(numbers)}"}
        consumer = Consumer(group)
        consumer.commit(offsets=[TopicPartition("plain", 0, 1)], asynchronous=False)
        consumer.close()
        log = ours.output.read_text()
        return all(f"cleaned log __consumer_offsets-{index}" in log for index in (1, 2))

    wait_until(both_are_clean, "compacted logs")


@pytest.mark.slow
def test_a_directory_from_a_killed_kafka_node_moves_to_ottla_and_back(
    kafka: ApacheKafka, tool: Tool, tmp_path: Path
) -> None:
    assert "done" in run_tool(str(PROGRAM), kafka.bootstrap, timeout_s=180).stdout
    kinds = {name: kind for name, (kind, _) in GROUPS.items()}
    before, groups = end_offsets(tool), {name: described(tool, name) for name in GROUPS}
    kafka.kill()

    ours = OttlaNode(
        tmp_path / "ottla",
        properties=kafka.configure(),
        port=kafka.port,
        overrides=["log.cleaner.backoff.ms=200"],
    )
    try:
        ours.start()
        wait_until(lambda: kinds_of_groups(tool), "all groups", equals=kinds, timeout_s=30)
        assert end_offsets(tool) == before
        assert described(tool, "classic-group") == groups["classic-group"]
        assert len(values(tool, "plain", "--max-messages", "100")) == 100
        decided = values(tool, "transactional", "--isolation-level", "read_committed")
        assert {"committed", "aborted", "undecided"} & set(decided) == {"committed"}
        tool("kafka-console-producer", "--topic", "ours", stdin="written\n")
        compact_groups(ours, tool)
    finally:
        ours.stop()

    kafka.start()
    assert set(tool("kafka-topics", "--list").split()) >= TOPICS
    wait_until(lambda: kinds_of_groups(tool), "all groups", equals=kinds, timeout_s=30)
    assert end_offsets(tool) == before | {"ours:0": 1}
    assert {name: described(tool, name) for name in GROUPS} == groups
    assert "retention.ms=123456789" in tool("kafka-topics", "--describe", "--topic", "plain")
    assert values(tool, "ours", "--max-messages", "1") == ["written"]
