"""Tests that a sink with a dead-letter topic survives a `flush` that fails or hangs on one record."""

from collections.abc import Sequence

import pytest

from ottla.client import TopicPartition
from ottla.connect import ConnectError, DataError, Retry, SinkRecord
from ottla.testing import Kafka
from tests.connect.tasks.running import in_loop, running, until, values
from tests.connect.tasks.sink.test_partial_failures import Fault, Target, hang, raising, skip, task_of
from tests.connect.tasks.sink.test_sinks import committed
from tests.overview.letters import operating

pytestmark = pytest.mark.integration
TOLERANT = {"errors.tolerance": "all"}


class Buffering(Target):
    """Stores its whole buffer, or nothing."""

    @property
    def flush_interval_ms(self) -> int:
        return 20

    def open(self) -> None:
        self.buffer: list[str] = []

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self.buffer += [record.value for record in records]

    async def flush(self) -> None:
        if "bad" in self.buffer:
            await self.fault()
        self.stored += self.buffer
        self.buffer = []

    async def release(self, partitions: Sequence[TopicPartition]) -> None:
        self.buffer = []


@pytest.mark.parametrize(
    "fault", [raising(KeyError()), raising(ConnectError("No table.")), raising(Retry("502")), hang]
)
@in_loop
async def test_the_record_that_makes_a_flush_fail_waits_and_can_be_skipped(
    kafka: Kafka, kafka_topic: str, fault: Fault
) -> None:
    kafka.produce(kafka_topic, b"a", b"bad", b"b")
    sink = Buffering().of(fault)
    async with running(task_of(kafka, sink, kafka_topic, {"handler.timeout.ms": "500"})) as task:
        await until(lambda: [waiting.offset for waiting in task.progress.waiting_records] == [1])
        await skip(task)
        await until(lambda: "b" in sink.stored)
    assert (sink.stored, await values(kafka, f"{kafka_topic}.failed")) == (["a", "b"], ["bad"])
    assert await committed(kafka, kafka_topic) == 3


@in_loop
async def test_a_record_that_is_invalid_at_flush_is_dead_lettered_again_after_its_replay(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, b"a", b"bad", b"b")
    sink = Buffering().of(raising(DataError("No bed.")))
    async with (
        running(task_of(kafka, sink, kafka_topic, TOLERANT)) as task,
        operating(kafka.bootstrap, f"{kafka_topic}.failed") as operator,
    ):
        await operator.until_open(1)
        await operator.replay_all()
        await until(lambda: task.progress.failed_records == 2 and "b" in sink.stored)
    assert sink.stored == ["a", "b"]
