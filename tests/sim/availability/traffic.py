"""Clients with default settings that use a cluster continuously and record how long they wait."""

import asyncio
from collections import defaultdict
from contextlib import AsyncExitStack, suppress
from itertools import count, pairwise

from ottla.client.admin import Admin
from ottla.client.consumer import Consumer
from ottla.client.producer import Producer
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

REPLICAS = {
    "triple": [[1, 2, 3], [2, 3, 1], [3, 1, 2]],
    "double": [[1, 2]],
    "single": [[1]],
    "acks1": [[1, 2, 3]],
}
"""The brokers of each partition. `triple` needs two replicas in sync. `acks1` is written with acks=1."""
PARTITIONS = [TopicPartition(topic, index) for topic, rows in REPLICAS.items() for index in range(len(rows))]
GROUP = "group"
"""The flow of a group that reads `triple-0`, and commits each record. Broker 1 is its coordinator."""
FLOWS = frozenset({*map(str, PARTITIONS), GROUP})
"""The other flows each write to one partition, and have its name."""
_INTERVAL_S = 1.0
_READ_WITHIN_S = 5.0


class Traffic:
    """Two producers and a group."""

    def __init__(self, bootstrap: list[str]) -> None:
        self._bootstrap = bootstrap
        self._successes_s: dict[str, list[float]] = {flow: [] for flow in sorted(FLOWS)}
        self._acknowledged: defaultdict[TopicPartition, set[bytes]] = defaultdict(set)
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self, admin: Admin) -> None:
        """Create the topics, and start the flows. They end with the simulation."""
        for topic, rows in (REPLICAS | {"__consumer_offsets": [[1, 2, 3]]}).items():
            configs = {"min.insync.replicas": "2"} if topic in ("triple", "__consumer_offsets") else {}
            await admin.create_topic(topic, assignment=dict(enumerate(rows)), configs=configs)
        careful = Producer(bootstrap_servers=self._bootstrap)
        hasty = Producer(bootstrap_servers=self._bootstrap, acks=1)
        member = Consumer("triple", bootstrap_servers=self._bootstrap, group_id=GROUP)
        await asyncio.gather(careful.start(), hasty.start(), member.start())
        flows = [self._write(hasty if at.topic == "acks1" else careful, at) for at in PARTITIONS]
        self._tasks = [asyncio.create_task(flow) for flow in (*flows, self._consume(member))]

    async def _write(self, producer: Producer, partition: TopicPartition) -> None:
        for number in count():
            value = b"%d" % number
            with suppress(KafkaError):
                await producer.send(partition.topic, value, partition=partition.partition)
                self._acknowledged[partition].add(value)
                self._successes_s[str(partition)].append(_now_s())
            await asyncio.sleep(_INTERVAL_S)

    async def _consume(self, member: Consumer) -> None:
        while True:
            if any(record.partition == 0 for record in await member.poll()):
                with suppress(KafkaError):
                    await member.commit()
                    self._successes_s[GROUP].append(_now_s())

    def pauses_since(self, start_s: float) -> dict[str, float]:
        """Return the longest time in seconds that each flow had to wait."""
        pauses = {}
        for flow, successes_s in self._successes_s.items():
            times_s = [start_s, *(at_s for at_s in successes_s if at_s > start_s), _now_s()]
            pauses[flow] = round(
                max(later - earlier for earlier, later in pairwise(times_s)) - _INTERVAL_S, 1
            )
        return pauses

    def stopped_since(self, start_s: float) -> set[str]:
        """Return the flows that have had no success."""
        return {flow for flow, times_s in self._successes_s.items() if max(times_s, default=0) <= start_s}

    async def count_losses(self) -> dict[str, int]:
        """Return how many acknowledged records each partition lacks, if any."""
        acknowledged = {partition: set(values) for partition, values in self._acknowledged.items()}
        found = await asyncio.gather(
            *(read(self._bootstrap, at, values) for at, values in acknowledged.items())
        )
        lost = {str(at): acknowledged[at] - values for at, values in zip(acknowledged, found, strict=True)}
        return {flow: len(values) for flow, values in lost.items() if values}


async def read(bootstrap: list[str], partition: TopicPartition, wanted: set[bytes]) -> set[bytes]:
    """Return the values that a new consumer reads, until it has the `wanted` ones or gives up."""
    values: set[bytes] = set()
    async with AsyncExitStack() as stack:
        with suppress(TimeoutError):
            async with asyncio.timeout(_READ_WITHIN_S):
                consumer = await stack.enter_async_context(Consumer([], bootstrap_servers=bootstrap))
                consumer.assign([partition])
                while not wanted <= values:
                    values.update(record.value or b"" for record in await consumer.poll())
    return values


def _now_s() -> float:
    return asyncio.get_running_loop().time()
