"""The dead-letter topics that MLLP and MQTT sources get if their settings name none."""

import asyncio
from pathlib import Path

import pytest

from ottla.client import Admin, Producer
from ottla.client.admin import ALL_OPERATIONS, Acl, PatternType, PermissionType, ResourceType
from ottla.client.core.dead_letter import CONNECT, letter_headers
from ottla.connect import ConnectError
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.connect.connectors.mqtt.source import MqttSourceConnector
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.tasks.source.runner import SourceRunner
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.testing import Kafka, broker
from tests.connect.connectors.hl7.samples import frame
from tests.connect.tasks.running import Storage, in_loop, read, running, until, values, worker_config
from tests.overview.letters import operating
from tests.schemas.hl7_samples import admission
from tests.support.oracle.ports import free_ports
from tests.system.connectors.mosquitto import Device, Mosquitto

pytestmark = pytest.mark.integration

TOLERANCE, TOPIC = "errors.tolerance", "errors.deadletterqueue.topic.name"
HEADER = {"transforms": "t", "transforms.t.type": "InsertHeader", "transforms.t.header": "ward"}
HEADER |= {"transforms.t.value.literal": "3"}


def source_task(bootstrap: str, settings: dict[str, str]) -> SourceRunner:
    """Create a task as a worker does, which applies the connector's defaults."""
    worker = worker_config(bootstrap)
    spec = TaskSpec(TaskId(settings["name"], 0), 1, settings)
    return SourceRunner(spec, configure_connector(settings, worker), worker, Storage())


def mllp(topic: str) -> dict[str, str]:
    own = {"name": topic, "connector.class": "MllpSource", "topic": topic, "host": "127.0.0.1"}
    return own | {"port": str(free_ports(1)[0])}


async def write_letter(kafka: Kafka, topic: str, connector: str, origin: str) -> None:
    context = {"topic": origin, "value.format": "text"}
    headers = letter_headers(
        (), CONNECT, context, reader=f"source:{connector}", attempts=1, now_ms=1, timestamp_ms=None
    )
    async with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        await producer.send(topic, topic.encode(), headers=headers)


@pytest.mark.parametrize(
    ("settings", "topic"),
    [
        ({}, "research.failed"),
        ({"transforms": " "}, "research.failed"),
        ({"transforms": "mask"}, "dlq.lab_feed"),
        ({"transforms": "mask", TOPIC: "own"}, "own"),
    ],
)
def test_only_an_mllp_source_with_transformations_leaves_its_prefix(
    settings: dict[str, str], topic: str
) -> None:
    assert MllpSource.with_defaults({"name": "lab feed", "topic": "research", **settings})[TOPIC] == topic


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, ("all", "dlq.monitors")),
        ({TOLERANCE: "all"}, ("all", "dlq.monitors")),
        ({TOPIC: "own"}, ("all", "own")),
        ({TOLERANCE: "none"}, ("none", None)),
        ({TOPIC: ""}, (None, "")),
    ],
)
def test_an_mqtt_source_skips_messages_by_default_only_if_it_keeps_them(
    settings: dict[str, str], expected: tuple[str | None, str | None]
) -> None:
    complete = MqttSourceConnector.with_defaults({"name": "monitors", **settings})
    assert (complete.get(TOLERANCE), complete.get(TOPIC)) == expected


def test_a_long_connector_name_leaves_room_for_the_state_topic() -> None:
    assert len(MqttSourceConnector.with_defaults({"name": "m" * 300})[TOPIC] + ".replay-state") <= 249


@in_loop
async def test_an_untransformed_message_stays_outside_the_output_prefix(
    kafka: Kafka, kafka_topic: str
) -> None:
    settings = mllp(kafka_topic) | HEADER
    async with running(source_task(kafka.bootstrap, settings)) as task:
        await until(lambda: task.progress.is_started)
        _, sender = await asyncio.open_connection("127.0.0.1", int(settings["port"]))
        sender.write(frame(b"junk" + admission(1)))
        sender.close()
        await until(lambda: task.progress.failed_records)

    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        assert [topic.name for topic in await admin.list_topics() if topic.name.startswith(kafka_topic)] == [
            kafka_topic
        ]
    assert len(await read(kafka, f"dlq.{kafka_topic}")) == 1


@in_loop
async def test_dead_letters_in_the_former_default_topic_can_be_replayed(
    kafka: Kafka, kafka_topic: str
) -> None:
    topics = [f"dlq.{kafka_topic}", f"{kafka_topic}.failed"]
    for topic in topics:
        await write_letter(kafka, topic, kafka_topic, origin=kafka_topic)

    async with (
        operating(kafka.bootstrap, topics[0]) as new,
        operating(kafka.bootstrap, topics[1]) as old,
        running(source_task(kafka.bootstrap, mllp(kafka_topic) | HEADER)),
    ):
        for operator in (new, old):
            await operator.until_open(1)
            await operator.replay_all()
        for operator in (new, old):
            await operator.until_open(0)
    assert sorted(await values(kafka, kafka_topic)) == sorted(topics)
    assert all(("ward", b"3") in record.headers for record in await read(kafka, kafka_topic))


@in_loop
async def test_the_former_default_topic_cannot_be_used_to_write_to_other_topics(
    kafka: Kafka, kafka_topic: str
) -> None:
    other = kafka.topic()
    await write_letter(kafka, f"{kafka_topic}.failed", kafka_topic, origin=other)
    async with (
        operating(kafka.bootstrap, f"{kafka_topic}.failed") as operator,
        running(source_task(kafka.bootstrap, mllp(kafka_topic) | HEADER)),
    ):
        await operator.until_open(1)
        await operator.replay_all()
        await operator.until(lambda letters: all(letter.obstacle for letter in letters))
    assert await values(kafka, other) == []


@pytest.mark.needs("mosquitto_passwd")
@in_loop
async def test_an_mqtt_source_runs_without_its_default_topic_until_it_needs_it(tmp_path: Path) -> None:
    acls = {"authorizer_class_name": STANDARD_AUTHORIZER, "allow_everyone_if_no_acl_found": "true"}
    denied = Acl(
        ResourceType.TOPIC, "dlq.", PatternType.PREFIXED, "User:*", "*", ALL_OPERATIONS, PermissionType.DENY
    )
    with (
        broker(**acls) as kafka,
        Mosquitto(tmp_path, "log_type all") as server,
        Device(server.port) as device,
    ):
        async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            await admin.create_acls([denied])
        settings = {
            "name": "monitors",
            "connector.class": "MqttSourceConnector",
            "mqtt.server.uri": server.uri,
        }
        task = source_task(kafka.bootstrap, settings | {"mqtt.topics": "ward", "mqtt.payload.format": "text"})
        run = asyncio.create_task(task.run())
        await until(lambda: run.done() or "Sending SUBACK" in server.log)

        device.publish("ward", [b"72"])
        await until(lambda: run.done() or task.progress.records)
        assert not run.done()

        device.publish("ward", [b"\xff"])
        with pytest.raises(ConnectError, match=r"dlq\.monitors"):
            await run
        assert server.log.count("Received PUBACK from ottla-monitors") == 1
