import asyncio
from pathlib import Path

import pytest

from ottla.connect import Retry
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.testing import Kafka
from tests.connect.tasks.running import in_loop, runner, running, until

pytestmark = pytest.mark.integration
QUICK = {"consumer.heartbeat.interval.ms": "20", "consumer.fetch.max.wait.ms": "20"}


@in_loop
async def test_a_task_survives_a_rebalance_while_its_store_is_unavailable(
    kafka: Kafka, tmp_path: Path
) -> None:
    is_back = asyncio.Event()

    class CutOff(S3SinkConnector):
        async def flush(self) -> None:
            if not is_back.is_set():
                raise Retry("The store is away.")
            await super().flush()

    def lines() -> list[str]:
        return sorted(line for path in tmp_path.rglob("*.json") for line in path.read_text().split())

    topic, own = kafka.topic(2), {"store.folder": str(tmp_path), "rotate.schedule.interval.ms": "100"}
    keys, worker = {"name": topic, "topics": topic}, {**QUICK, "allowed.paths": str(tmp_path)}
    for partition in (0, 1):
        kafka.produce(topic, b"%d" % partition, partition=partition)
    async with running(runner(kafka.bootstrap, CutOff.from_properties(own), keys, worker)) as first:
        await until(lambda: first.progress.records == 2)
        async with running(runner(kafka.bootstrap, S3SinkConnector.from_properties(own), keys, worker)):
            await until(lines)
            is_back.set()
            await until(lambda: len(lines()) == 2)
    assert lines() == ['"0"', '"1"']
