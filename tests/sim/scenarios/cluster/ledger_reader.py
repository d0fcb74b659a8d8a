"""`read_committed` consumers that read the transactional topic."""

from typing import Any

from ottla.client.consumer import Consumer
from ottla.protocol.ids import TopicPartition
from tests.sim.scenarios.checkers.exactly_once import Ledger, Place
from tests.sim.scenarios.cluster.polling import end_offset, next_record
from tests.sim.scenarios.cluster.transfer_producers import LEDGER


class LedgerReader:
    """Reads the topic once from beginning to end. A transaction that stays open would block this reader."""

    def __init__(self, name: str, settings: dict[str, Any], ledger: Ledger) -> None:
        self._name = name
        self._settings = settings
        self._ledger = ledger
        self.stopping = False
        """Whether all transactions have begun, so that the consumer can finish at the end of the log."""

    async def run(self) -> None:
        consumer = Consumer(
            (),
            allow_auto_create_topics=False,
            **self._settings,
        )
        await consumer.start(wait=False)
        consumer.assign(LEDGER)
        while not self.stopping:
            await self._read(consumer)
        ends = {partition: await end_offset(consumer, partition) for partition in LEDGER}
        while any((consumer.position(partition) or 0) < end for partition, end in ends.items()):
            await self._read(consumer)
        await consumer.close()

    async def _read(self, consumer: Consumer) -> None:
        record = await next_record(consumer)
        if record is not None:
            assert record.value is not None, "no tombstones are sent"
            self._ledger.consume(
                self._name, Place(TopicPartition(record.topic, record.partition), record.offset), record.value
            )
