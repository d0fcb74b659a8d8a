"""Tests that a stop doesn't silently lose the messages of an HL7 sender that never resends."""

import asyncio

import pytest

from ottla.client import Admin, Producer
from ottla.connect import ConnectError
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.tasks.source.runner import SourceRunner
from tests.connect.connectors.hl7.samples import frame
from tests.connect.tasks.running import Storage, in_loop, read, running, until, worker_config
from tests.connect.tasks.test_default_dead_letters import mllp
from tests.schemas.hl7_samples import admission

pytestmark = pytest.mark.integration
MISSPELT_MASK = {
    "transforms": "mask",
    "transforms.mask.type": "MaskField$Value",
    "transforms.mask.fields": "PDI",
}


def new_task(kafka, settings, storage):
    worker = worker_config(kafka.bootstrap, PLAIN_CONVERTERS)
    spec = TaskSpec(TaskId(settings["name"], 0), 1, settings)
    return SourceRunner(spec, configure_connector(settings, worker), worker, storage)


async def send_without_acknowledgement(task, settings):
    await until(lambda: task.progress.is_started)
    _, writer = await asyncio.open_connection("127.0.0.1", int(settings["port"]))
    writer.write(frame(admission(1, acks="NE|NE")))
    writer.close()
    await writer.wait_closed()


@in_loop
async def test_an_upgraded_source_asks_for_its_converter_before_it_listens(kafka, kafka_topic):
    async with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        await producer.send(kafka_topic, b"{}", key=b'"4711"')

    task = new_task(kafka, mllp(kafka_topic), Storage())
    with pytest.raises(ConnectError, match=r"key.converter=JsonConverter"):
        await asyncio.wait_for(task.run(), 20)
    assert not task.progress.is_started


@in_loop
async def test_a_source_with_a_new_topic_creates_it_with_its_own_settings_and_is_never_asked(
    kafka, kafka_topic
):
    settings = mllp(f"{kafka_topic}-new") | {
        "duplicates.window.ms": "0",
        "topic.creation.default.partitions": "3",
        "topic.creation.default.replication.factor": "1",
    }
    storage = Storage()
    for _ in range(2):
        async with running(new_task(kafka, settings, storage)) as task:
            await send_without_acknowledgement(task, settings)
            await until(lambda: task.progress.records == 1)

    assert len(await read(kafka, settings["topic"])) == 2
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        (topic,) = await admin.describe_topics([settings["topic"]])
    assert len(topic.partitions) == 3


@in_loop
async def test_the_next_task_warns_if_the_first_message_stopped_the_source(kafka, kafka_topic):
    settings, storage = mllp(kafka_topic), Storage()
    task = new_task(kafka, settings | MISSPELT_MASK, storage)
    with pytest.raises(ConnectError, match="no field PDI"):
        await asyncio.gather(task.run(), send_without_acknowledgement(task, settings))

    async with running(new_task(kafka, settings, storage)) as task:
        await until(lambda: task.progress.is_started)
        assert "may be lost" in str(task.progress.connector_warning)
