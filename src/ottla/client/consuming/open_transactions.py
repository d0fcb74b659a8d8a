"""Finds the open transaction that is blocking a `read_committed` consumer."""

import asyncio
from contextlib import suppress
from itertools import chain
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.transactions import describe_producers, list_transactions
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.health import Health
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

_SAMPLES_PER_STALL_TIMEOUT: Final = 10


class OpenTransactions:
    """Periodically samples the offsets at which open transactions are blocking the consumer.

    The brokers are only asked about a transaction that shows up in two consecutive samples.
    """

    def __init__(self, cluster: Cluster, fetcher: Fetcher, stall_timeout_ms: int) -> None:
        self._cluster = cluster
        self._fetcher = fetcher
        self._timeout_s = stall_timeout_ms / 1000
        self._finding: tuple[tuple[TopicPartition, int], Health] | None = None

    @property
    def health(self) -> Health:
        """The consumer's health, with a reason that names the oldest blocking transaction.

        The consumer stops being ready once the stall timeout has passed.
        """
        finding = self._finding
        return (
            finding[1]
            if finding and finding[0] in self._fetcher.blocked_by_transactions()
            else Health("running")
        )

    async def watch(self) -> None:
        """Keep `health` up to date until cancelled."""
        since_s: dict[tuple[TopicPartition, int], float] = {}
        while True:
            await asyncio.sleep(self._timeout_s / _SAMPLES_PER_STALL_TIMEOUT)
            now_s = asyncio.get_running_loop().time()
            since_s = {place: since_s.get(place, now_s) for place in self._fetcher.blocked_by_transactions()}

            place = min(since_s, key=since_s.__getitem__, default=None)
            if place is not None and since_s[place] < now_s:
                reason = f"{place[0]} is waiting at offset {place[1]} for {await self._describe(*place)}."
                is_overdue = now_s >= since_s[place] + self._timeout_s
                self._finding = place, Health("waiting" if is_overdue else "running", reason)

    async def _describe(self, partition: TopicPartition, offset: int) -> str:
        """Describe the transaction that starts at `offset`, in as much detail as permissions allow."""
        cluster = self._cluster
        text = "an open transaction"
        with suppress(KafkaError, TimeoutError):
            async with asyncio.timeout(cluster.settings.request_timeout_ms / 1000):
                by_partition = await cluster.call(
                    describe_producers(cluster.view.leader(partition), [partition])
                )
                producers = by_partition.get(partition, ())
                if isinstance(producers, KafkaError):
                    return text

                for id_ in [state.producer.id for state in producers if state.transaction_start == offset]:
                    text = f"the open transaction of producer {id_}"
                    calls = [list_transactions(node, producer_ids=[id_]) for node in cluster.view.nodes]
                    listings = await cluster.call_all(calls)
                    for listing in chain.from_iterable(listings):
                        text = f"the open transaction of {listing.transactional_id!r}"
        return text
