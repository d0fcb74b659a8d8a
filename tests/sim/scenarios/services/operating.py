"""A simulated reader's operator, who uses the same functions as the CLI commands and the console."""

import asyncio
from contextlib import suppress
from random import Random
from typing import NoReturn

from ottla.client import KafkaError
from ottla.client.connecting.cluster import Cluster
from ottla.overview.dead_letters import DeadLetterTopic
from ottla.overview.findings import NotFound
from ottla.overview.reader_requests import OffsetSelection, execute_resend, plan_resend, plan_skip, skip
from ottla.overview.readers import Readers
from ottla.protocol.ids import TopicPartition
from tests.sim.scenarios.services.checker import Checker
from tests.sim.scenarios.services.records import FAILED, INPUT, PARTITION_COUNT, number_at


class Operator:
    """Skips records, sends them again and replays dead letters. Tells the checker about these requests."""

    def __init__(self, cluster: Cluster, checker: Checker, random: Random) -> None:
        self._readers = Readers(cluster)
        self._letters = DeadLetterTopic(cluster, FAILED)
        self._checker = checker
        self._random = random

    async def skip_waiting_records(self) -> NoReturn:
        """Now and then, skip what the reader reports. During an outage, this also hits valid records."""
        while True:
            await asyncio.sleep(self._random.uniform(10, 60))
            with suppress(KafkaError, NotFound):  # the broker may be unavailable
                await self._readers.refresh()
                for report in self._readers.waits():
                    self._checker.skipped.add(number_at(report.record.partition, report.record.offset))
                    request = await plan_skip(self._readers, report.reader, *report.record[:2])
                    await skip(self._readers, request, timeout_s=0)

    async def replay(self) -> None:
        """Request the replay of all open dead letters."""
        await self._letters.refresh()
        self._checker.before_replays()
        await self._letters.replay(self._letters.open_ids())

    async def send_again(self) -> None:
        """Request a random range of one partition again."""
        partition = TopicPartition(INPUT, self._random.randrange(PARTITION_COUNT))
        first, last = sorted(self._random.choices(range(self._checker.written // PARTITION_COUNT), k=2))
        await self._readers.refresh()
        [reader] = self._readers.names()
        plan = await plan_resend(
            self._readers, reader, INPUT, [OffsetSelection(partition.partition, first, last)]
        )
        self._checker.before_resend(number_at(partition, offset) for offset in range(first, last + 1))
        await execute_resend(self._readers, plan, timeout_s=0)

    async def await_resends(self) -> None:
        """Wait until the reader has closed each request to get records again."""
        while True:
            await self._readers.refresh()
            if all(status.state == "done" for status in self._readers.resends()):
                return
            await asyncio.sleep(5)

    async def close_all_letters(self) -> None:
        """Wait until no dead letter is open. Replay the new ones too, such as those of skipped replays."""
        while any(self._letters.open_counts().values()):
            await asyncio.sleep(5)
            await self.replay()
