"""Tests for Java Kafka Streams applications that use the streams group protocol (KIP-1071) with Ottla."""

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest

from ottla.client import Admin
from ottla.client.blocking import Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.groups import GroupState
from ottla.client.core.admin.streams_groups import DescribedStreamsGroup, describe_streams_group
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams import App, TimeWindows, Topic, Windowed
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.apache_kafka import KAFKA_LIB, java, run_tool
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("kafka")
SETTINGS = [
    "log.retention.ms=-1",  # a test writes records with timestamps of 1970
    "offsets.topic.num.partitions=3",
    "group.streams.min.session.timeout.ms=1000",
    "group.streams.session.timeout.ms=3000",
    "group.streams.min.heartbeat.interval.ms=500",
    "group.streams.heartbeat.interval.ms=500",
    "group.streams.min.task.offset.interval.ms=500",
]
COMMAND = "streams.StreamsGroupCommand"
OUR_RESET = [sys.executable, "-m", "ottla", "streams-application-reset"]
KAFKAS_RESET = ["java", "-cp", f"{KAFKA_LIB}/*", "org.apache.kafka.tools.StreamsResetter"]
PROGRAMS = ROOT / "tests/support/java"


@pytest.fixture
def node(tmp_path: Path) -> Iterator[OttlaNode]:
    with ottla_node(tmp_path / "ottla", overrides=SETTINGS) as started:
        for topic in ("lines", "counts"):
            tool(started, "TopicCommand", "--create", "--topic", topic, "--partitions", "2")
        yield started


def tool(node: OttlaNode, name: str, *arguments: str) -> str:
    done = run_tool(f"org.apache.kafka.tools.{name}", "--bootstrap-server", node.bootstrap, *arguments)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@contextmanager
def application(
    node: OttlaNode, directory: Path, program: str = "WordCount"
) -> Iterator["subprocess.Popen[bytes]"]:
    """Run one process of the application, and wait until it has its tasks."""
    directory.mkdir()
    output = directory / "output"
    command = java(str(PROGRAMS / f"{program}.java"))
    arguments = [node.bootstrap, str(directory / "state")]
    with (
        output.open("wb") as file,
        subprocess.Popen([*command, *arguments], stdin=subprocess.PIPE, stdout=file, stderr=file) as process,
    ):
        try:
            wait_until(lambda: b"RUNNING" in output.read_bytes(), "the application to start")
            yield process
        finally:
            process.kill()


def expect_counts(node: OttlaNode, expected: dict[bytes, bytes]) -> None:
    """Read the topic of the results until the latest counts are as expected."""
    found: dict[bytes | None, bytes | None] = {}
    with Consumer("counts", bootstrap_servers=node.bootstrap, auto_offset_reset="earliest") as consumer:

        def read_counts() -> object:
            found.update({record.key: record.value for record in consumer.poll(timeout_ms=500)})
            return found

        wait_until(read_counts, "the counts", equals=expected)


@pytest.mark.slow
def test_another_process_takes_over_the_tasks_and_their_state(node: OttlaNode, tmp_path: Path) -> None:
    with (
        Producer(bootstrap_servers=node.bootstrap) as producer,
        application(node, tmp_path / "first") as first,
    ):
        producer.send("lines", "a b a c")
        expect_counts(node, {b"a": b"2", b"b": b"1", b"c": b"1"})
        with application(node, tmp_path / "second"):
            first.kill()
            producer.send("lines", "b c", key="another partition")
            expect_counts(node, {b"a": b"2", b"b": b"2", b"c": b"2"})


@pytest.mark.slow
def test_a_joining_process_warms_up_a_task_before_taking_it_over(node: OttlaNode, tmp_path: Path) -> None:
    async def describe() -> DescribedStreamsGroup:
        async with Admin(bootstrap_servers=node.bootstrap) as admin:
            return await cluster_of(admin).call(describe_streams_group("words"))

    async def report_offsets_every(interval_ms: int) -> None:
        settings = {
            "streams.task.offset.interval.ms": str(interval_ms),
            "streams.session.timeout.ms": "60000",
        }
        async with Admin(bootstrap_servers=node.bootstrap) as admin:
            await admin.alter_configs(ConfigResource(ConfigResourceType.GROUP, "words"), settings, [])

    words = b"a b c d e f g h"
    asyncio.run(report_offsets_every(500))
    with Producer(bootstrap_servers=node.bootstrap) as producer, application(node, tmp_path / "first"):
        producer.send("lines", words)
        expect_counts(node, dict.fromkeys(words.split(), b"1"))
        wait_until(lambda: not asyncio.run(describe()).members[0].lags, "a member without lag")
        asyncio.run(report_offsets_every(3_600_000))  # the coordinator then waits this long for a lag
        with application(node, tmp_path / "second"):
            wait_until(lambda: asyncio.run(describe()).state, "the tasks to move", equals=GroupState.STABLE)
            wait_until(lambda: b"after a warm-up" in node.output.read_bytes(), "the warm-up of a task")
            producer.send("lines", words)
            expect_counts(node, dict.fromkeys(words.split(), b"2"))


@pytest.mark.slow
def test_an_application_moves_from_java_to_python_and_back_with_its_windows(
    node: OttlaNode, tmp_path: Path
) -> None:
    def send(closing_ms: int) -> None:
        with Producer(bootstrap_servers=node.bootstrap) as producer:
            producer.send("lines", "beat", key="ana", timestamp_ms=0)
            for timestamp_ms in (closing_ms - 150_000, closing_ms):
                producer.send("pulses", "72", key="ana", timestamp_ms=timestamp_ms)

    def expect(count: int) -> None:
        """Wait for the results of `count` runs. Each run has closed one window."""
        expect_counts(node, {b"ana@0": b"%d" % count})
        with Consumer(
            "final-counts", bootstrap_servers=node.bootstrap, auto_offset_reset="earliest"
        ) as reader:
            closed: list[bytes | None] = []
            while len(closed) < count:
                records = reader.poll(timeout_ms=60_000)
                assert records, closed
                closed += [record.key for record in records]
        assert closed == [b"ana@0", b"ana@60000", b"ana@120000"][:count]

    def run_in_java(number: int) -> None:
        with application(node, tmp_path / str(number), "BeatsPerMinute") as process:
            send(90_000 + number * 60_000)
            expect(number)
            process.communicate(b"stop", timeout=60)

    async def run_in_python(number: int) -> None:
        app, minute = App("beats", bootstrap_servers=node.bootstrap), timedelta(minutes=1)
        lines = app.stream(Topic("lines", key=str, value=str)).group_by_key()
        counts = lines.windowed_by(TimeWindows(minute, grace=timedelta(0)), late="drop").count("per-minute")
        counts.to_stream().map(as_text).to(Topic("counts", key=str, value=str))
        pulses = app.stream(Topic("pulses", key=str, value=str)).group_by_key()
        final = pulses.windowed_by(TimeWindows(minute, grace=1.5 * minute), emit="close", late="drop").count(
            "final"
        )
        final.to_stream().map(as_text).to(Topic("final-counts", key=str, value=str))
        async with app:
            send(90_000 + number * 60_000)
            await asyncio.to_thread(expect, number)

    with Producer(bootstrap_servers=node.bootstrap) as producer:
        for topic in ("pulses", "final-counts"):
            producer.partitions_for(topic)  # creates it
    run_in_java(1)
    asyncio.run(run_in_python(2))
    run_in_java(3)


def as_text(window: Windowed[str], count: int) -> tuple[str, str]:
    return f"{window.key}@{window.start_ms}", str(count)


def streams_groups(node: OttlaNode, *arguments: str) -> str:
    """Run our tool, and return its output."""
    command = [sys.executable, "-m", "ottla", "streams-groups", "--bootstrap-server", node.bootstrap]
    return subprocess.run([*command, *arguments], capture_output=True, text=True, timeout=60).stdout


@pytest.mark.slow
def test_the_tool_output_matches_kafka(node: OttlaNode, tmp_path: Path) -> None:
    def assert_same(*arguments: str) -> None:
        ours, theirs = streams_groups(node, *arguments), tool(node, COMMAND, *arguments)
        assert sorted(ours.splitlines()) == sorted(theirs.splitlines())

    with Producer(bootstrap_servers=node.bootstrap) as producer, application(node, tmp_path / "only"):
        producer.send("lines", "a b")
        expect_counts(node, {b"a": b"1", b"b": b"1"})
        assert_same("--list", "--state")
        for view in ("--offsets", "--members", "--state"):
            assert_same("--describe", "--group", "words", view, "--verbose")
        topology = "--describe", "--group", "words", "--topology"
        wait_until(lambda: "(topics: [lines])" in streams_groups(node, *topology), "the description")
        assert_same(*topology)
        assert_same("--delete", "--group", "words")
    wait_until(lambda: "Empty" in streams_groups(node, "--list", "--state"), "the removal of the member")
    assert_same("--reset-offsets", "--group", "words", "--all-input-topics", "--to-earliest", "--dry-run")
    assert "Successful" in streams_groups(node, "--delete-offsets", "--group", "words", "--all-input-topics")
    deleted = streams_groups(node, "--delete", "--group", "words", "--delete-all-internal-topics")
    assert "internal topics of the streams groups ('words') was successful" in deleted
    assert streams_groups(node, "--list") == tool(node, COMMAND, "--list") == ""


@pytest.mark.slow
def test_application_reset_matches_the_kafka_tool(node: OttlaNode) -> None:
    def assert_same(*arguments: str) -> None:
        common = ["--application-id", "words", "--input-topics", "lines,nowhere", *arguments]
        ours, theirs = [
            subprocess.run(
                [*tool, "--bootstrap-server", node.bootstrap, *common],
                capture_output=True,
                text=True,
                timeout=60,
            )
            for tool in (OUR_RESET, KAFKAS_RESET)
        ]
        assert (ours.stdout, ours.returncode) == (theirs.stdout, theirs.returncode)

    for topic in ("words-counts-changelog", "words-by-word-repartition", "words-report"):
        tool(node, "TopicCommand", "--create", "--topic", topic)
    with Producer(bootstrap_servers=node.bootstrap) as producer:
        for number in range(5):
            producer.send("lines", "a", partition=number % 2)
    for scenario in (
        ("--to-offset", "1"),
        ("--to-offset", "99"),
        ("--to-latest",),
        ("--shift-by", "-1"),
        ("--to-datetime", "2020-01-01T00:00:00.000"),
        ("--by-duration", "P0D"),
        ("--internal-topics", "words-counts-changelog"),
        ("--internal-topics", "words-report"),
    ):
        assert_same("--dry-run", *scenario)
    reset = [*OUR_RESET, "--bootstrap-server", node.bootstrap, "--application-id", "words"]
    subprocess.run([*reset, "--input-topics", "lines", "--to-offset", "1"], check=True, timeout=60)
    assert_same("--dry-run", "--shift-by", "1")
    assert "changelog" not in tool(node, "TopicCommand", "--list")
