"""The base for all programs: a topic, random steps, and a reader that shows what was written."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Iterable, Sequence
from contextlib import suppress
from random import Random
from typing import Any, Final

from ottla.client.admin import Admin
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.producer import Producer
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.programs.interrupter import Interrupter
from tests.sim.scenarios.single_node import HOST, PORT

SETTINGS: Final[dict[str, Any]] = {"bootstrap_servers": f"{HOST}:{PORT}", "enable_metrics_push": False}
MEMBER_SETTINGS: Final = SETTINGS | {
    "auto_commit_interval_ms": 150,
    "heartbeat_interval_ms": 200,
    "session_timeout_ms": 2_000,
}
RECORD_COUNT: Final = 12
"""The number of records that a reading program finds in its topic."""
_KEY_COUNT = 4
_PARTITION_COUNT = 2
Step = Callable[[], Coroutine[Any, Any, object]]
Record = ConsumerRecord[Any, Any]


class Program(ABC):
    """A random use of a client, and a model of what it may do. The same seed gives the same steps.

    Records are numbered in the order of writing. The value starts with the number, which decides the key.
    """

    def __init__(self, name: str, seed: int, interrupter: Interrupter, admin: Admin) -> None:
        """`name` is used as the program's topic, group and transactional id."""
        self._name = name
        self._interrupter = interrupter
        self._admin = admin
        self._random = Random(seed)
        self._partitions = [TopicPartition(name, index) for index in range(_PARTITION_COUNT)]
        self.steps_run: list[str] = []

    @abstractmethod
    async def run(self) -> None:
        """Run the steps, close all clients, and compare the cluster with the model. Raises Violation."""

    def _draw(self, steps: Sequence[Step], count: int) -> list[Step]:
        return self._random.choices(steps, k=count)

    async def _attempt(self, step: Step) -> bool:
        """Run a step, and return False if it was interrupted."""
        self.steps_run.append(step.__name__.lstrip("_"))
        is_complete = await self._interrupter.run(step())
        if not is_complete:
            self.steps_run[-1] += " (interrupted)"
        return is_complete

    async def _complete(self, step: Step) -> None:
        """Run a step, and repeat it if it was interrupted."""
        while not await self._attempt(step):
            pass

    async def _close_client(self, close: Step) -> bool:
        """Close a client, and return False if that was interrupted. Sometimes close it once more."""
        is_complete = await self._attempt(close)
        if self._interrupter.flip_coin():
            with suppress(
                *[] if is_complete else [ApiError]
            ):  # it reports records that the first call has lost
                await self._attempt(close)
        return is_complete

    async def _idle(self) -> None:
        await asyncio.sleep(self._random.choice([0.01, 0.3]))

    async def _create_topic(self, name: str) -> None:
        await self._admin.create_topic(name, _PARTITION_COUNT, configs={"max.message.bytes": 100_000})

    async def _write_input(self, producer: Producer, numbers: Iterable[int]) -> None:
        """Write records, each key to one partition.

        If the numbers start at 0, record n gets offset n // 2.
        """
        for number in numbers:
            partition = number % _PARTITION_COUNT
            await producer.enqueue(self._name, value_of(number), key=key_of(number), partition=partition)
        await producer.flush()

    async def _create_input(self) -> None:
        await self._create_topic(self._name)
        async with Producer(**SETTINGS) as producer:
            await self._write_input(producer, range(RECORD_COUNT // 2))
            await self._write_input(producer, range(RECORD_COUNT // 2, RECORD_COUNT))

    async def _visible(self, topic: str) -> list[int]:
        """Return the numbers of the records that a `read_committed` consumer gets.

        Raises Violation unless each key is in order.
        """
        numbers: list[int] = []
        await asyncio.sleep(0.2)  # for the markers of the last transaction
        reader: Consumer[bytes, bytes] = Consumer(topic, **SETTINGS)
        async with reader:
            while records := await reader.poll(timeout_ms=400):
                numbers += map(number_of, records)
        for key in range(_KEY_COUNT):
            of_key = [number for number in numbers if number % _KEY_COUNT == key]
            if of_key != sorted(set(of_key)):
                raise Violation(Invariant.KEY_ORDER, f"the topic has the records {of_key} of one key")
        return numbers


def key_of(number: int) -> bytes:
    return b"%d" % (number % _KEY_COUNT)


def value_of(number: int, size: int = 0) -> bytes:
    return (b"%d" % number).ljust(size)


def number_of(record: Record) -> int:
    return int(record.value)


def earlier_with_key(number: int) -> range:
    """Return the numbers before `number` that have the same key."""
    return range(number % _KEY_COUNT, number, _KEY_COUNT)
