"""Tests that `ottla status` prints diagnoses and suggests commands that work."""

import asyncio
import json
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.cli.commands.status.explanations import screen
from ottla.cli.main import run
from ottla.cli.targets.addresses import resolve_target
from ottla.cli.targets.cluster_access import run_connected
from ottla.cli.terminal.output import render
from ottla.client.blocking import Admin
from ottla.net.channel import Channel
from ottla.overview.explanations.explanation import Explanation, option, status_command
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.testing import Kafka, broker
from tests.cli.completing import candidates


@pytest.fixture(scope="module")
def node() -> Iterator[Kafka]:
    with broker(transaction_partition_verification_enable=False) as kafka:
        yield kafka


async def hang_a_transaction(bootstrap: str, topic: str) -> None:
    """Write a record of a transaction that no coordinator knows, as late requests of old clients did."""
    records = [Record(0, 1_000, None, b"x")]
    batch = build_batch(records, producer_id=7, producer_epoch=0, base_sequence=0, transactional=True)
    data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=batch)])
    host, _, port = bootstrap.rpartition(":")
    channel = Channel(host, int(port), "late")
    await channel.open()
    request = ProduceRequest(transactional_id="late", acks=-1, timeout_ms=5_000, topic_data=[data])
    response = await channel.request(request, version=11)
    channel.close()
    await channel.wait_closed()
    assert response.responses[0].partition_responses[0].error_code == 0


def test_the_suggested_command_ends_a_hanging_transaction(
    node: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    topic, config = node.topic(), tmp_path / "my client.properties"
    config.write_text("client.id=operator")
    asyncio.run(hang_a_transaction(node.bootstrap, topic))
    assert run(["status", node.bootstrap, "--json", "--command-config", str(config)]) == 3
    (found,) = (
        each for each in json.loads(capsys.readouterr().out)["explanations"] if each["severity"] == "critical"
    )
    assert found["cause"] == "transaction-hanging"
    words = shlex.split(found["nextSteps"][0]["command"])
    assert str(config) in words
    assert run(words[words.index("transactions") :]) == 0
    assert run(["status", "topic", topic, node.bootstrap]) == 0
    assert "No open transaction is blocking them." in capsys.readouterr().out


def test_a_group_name_may_look_like_an_address(node: Kafka, capsys: pytest.CaptureFixture[str]) -> None:
    topic = node.topic()
    node.produce(topic, b"waits")
    with Admin(bootstrap_servers=node.bootstrap) as admin:
        admin.alter_group_offsets("ward:7", {TopicPartition(topic, 0): 0})
    assert run(["status", "group", "ward:7", node.bootstrap]) == 0
    assert run(["groups", "--bootstrap-server", node.bootstrap, "ward:7"]) == 0
    printed = capsys.readouterr().out
    assert (
        "Why is the group ward:7 not advancing?\n  It has no members, and 1 record is waiting.\n  Evidence:"
        in printed
    )


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        ("ward", 2, "Unexpected argument 'ward'."),
        ("group nobody", 1, "There is no group nobody, or you don't have permission to see it."),
        ("topic nothing", 1, "There is no topic nothing."),
    ],
)
def test_a_usage_mistake_prints_a_hint(
    node: Kafka, capsys: pytest.CaptureFixture[str], words: str, code: int, message: str
) -> None:
    assert run(["status", node.bootstrap, *words.split()]) == code
    assert message in capsys.readouterr().err


def test_subjects_and_topics_have_shell_completion(node: Kafka) -> None:
    topic = node.topic(2)
    assert candidates(["ottla", "status", ""]) == ["group", "topic"]
    assert candidates(["ottla", "status", node.bootstrap, "topic", topic]) == [topic]


def test_terminal_control_characters_in_a_client_id_are_escaped() -> None:
    hostile = Text("{client}", client="\x1b[2J")
    explanation = Explanation("member-stuck", None, hostile, hostile, (hostile,), ())
    assert "\x1b" not in render(screen([explanation]))


@pytest.mark.parametrize("name", ["-h", "--json"])
def test_suggested_commands_work_with_names_that_look_like_options(
    node: Kafka, name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with Admin(bootstrap_servers=node.bootstrap) as admin:
        admin.alter_group_offsets(name, {TopicPartition(node.topic(), 0): 0})
    for words in (
        status_command(node.bootstrap, "group", name),
        (
            "transactions",
            "--bootstrap-server",
            node.bootstrap,
            "describe",
            *option("--transactional-id", name),
        ),
    ):
        run(list(words))
        printed = "".join(capsys.readouterr())
        assert [each for each in ("usage:", "Usage:") if each in printed] == []


def test_connection_steps_are_hidden_when_the_connection_works(
    node: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["status", f"127.0.0.1:1,{node.bootstrap}"]) == 0
    assert capsys.readouterr().out.startswith("Cluster ")


def test_no_form_of_the_command_creates_a_topic() -> None:
    with broker() as kafka, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.create_topic("visits-dlt")
        for words in ("", "group ward", "topic visits-dlt", "topic nothing", "topic __consumer_offsets"):
            run(["status", kafka.bootstrap, *words.split()])
        admin.create_topic("last")  # the controller has then handled all earlier requests
        cluster = resolve_target({"bootstrap_server": kafka.bootstrap})
        view = run_connected(cluster, lambda connected: connected.refresh(None))
    assert set(view.topics) == {"visits-dlt", "last"}


@pytest.mark.parametrize(
    "properties",
    [
        "sasl.mechanisms=PLAIN",
        "ssl.trustore.location=unused",
        "sasl.mechanism=PLAIN\nsasl.jaas.config=org.example.LoginModule required;",
        "sasl.mechanism=PLAIN\nsasl.jaas.config=",
        "bootstrap.servers=PLAINTEXT://{address}",
        "bootstrap.servers={address}, ,{address}",
    ],
)
def test_status_accepts_the_same_config_files_as_other_commands(
    node: Kafka, tmp_path: Path, properties: str
) -> None:
    config = tmp_path / "client.properties"
    config.write_text(f"bootstrap.servers={node.bootstrap}\n{properties.format(address=node.bootstrap)}")
    assert [run([command, "--command-config", str(config)]) for command in ("groups", "status")] == [0, 0]


def test_a_misspelled_setting_triggers_a_warning(
    node: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = tmp_path / "client.properties"
    config.write_text("security.protocoll=SSL")
    run(["status", node.bootstrap, "--command-config", str(config)])
    assert f"Warning: {config}: Did you mean security.protocol instead of" in capsys.readouterr().err
