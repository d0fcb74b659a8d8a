"""Producers that share one transactional id. The newest fences the others and takes over their work."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ottla.client import Producer, RecordMetadata
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.call import Coordinator
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.world import SimWorld
from tests.sim.scenarios.checkers.exactly_once import Ledger, Transaction

LEDGER = tuple(TopicPartition("ledger", index) for index in range(2))
_FAILURES = (ApiError, CallTimedOut, Disconnected)
_MEAN_REST_S = 5.0
_MEAN_STALL_S = 2.0
_NUMBERS_MAX = 5
_DELIVERY_TIMEOUTS_MS = (1_000, 10_000)
"""Delivery timeouts to choose from.

With the shorter timeout, records fail before their transaction times out.
"""


class TransferProducers:
    """Runs two producers, and replaces each one when it fails or is fenced.

    There is a group with the name of the transactional id. Its committed offset of the first partition is the
    next number to write.
    """

    def __init__(
        self,
        transactional_id: str,
        names: tuple[str, str],
        settings: Callable[[str], dict[str, Any]],
        ledger: Ledger,
        world: SimWorld,
        coordinator: Callable[[], str | None],
    ) -> None:
        """`names` are the names of the producers.

        `coordinator` returns the host of the group's coordinator.
        """
        self._transactional_id = transactional_id
        self._names = names
        self._settings = settings
        self._ledger = ledger
        self._coordinator = coordinator
        self._world = world
        self._random = world.random
        self._abandoned: list[Producer] = []
        """Producers that are never closed, as if their process had hung."""
        self.stopping = False

    async def run(self) -> None:
        await asyncio.gather(*(self._run_producers(name) for name in self._names))
        await self._abandon_transaction()

    async def _run_producers(self, prefix: str) -> None:
        """Start one producer after the other. Their names have this prefix and a number."""
        number = 0
        while not self.stopping:
            number += 1
            name = f"{prefix}{number}"
            with suppress(*_FAILURES):  # fenced, or its transaction may have ended
                async with self._create_producer(name) as producer:
                    await self._transfer_on(name, producer)
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_REST_S))

    async def _abandon_transaction(self) -> None:
        """Write a record in a transaction, and leave the transaction open until it times out."""
        turn = 0
        is_written = False
        while not is_written:
            turn += 1
            name = f"{self._transactional_id}-last{turn}"
            with suppress(*_FAILURES):
                self._abandoned.append(producer := self._create_producer(name))
                await producer.start()
                first = await self._next_number(cluster_of(producer))
                numbers = range(first, first + 1)
                self._ledger.transactions[name] = Transaction(
                    self._transactional_id, numbers, is_committed=False
                )
                producer.begin_transaction()
                await self._send(producer, name, first)
                await producer.flush()
                is_written = True

    def _create_producer(self, name: str) -> Producer:
        return Producer(
            linger_ms=2,
            delivery_timeout_ms=self._random.choice(_DELIVERY_TIMEOUTS_MS),
            transactional_id=self._transactional_id,
            transaction_timeout_ms=2_000,
            **self._settings(name),
        )

    async def _transfer_on(self, name: str, producer: Producer) -> None:
        turn = 0
        first = await self._next_number(cluster_of(producer))
        while not self.stopping:
            turn += 1
            numbers = range(first, first + self._random.randint(1, _NUMBERS_MAX))
            if await self._transfer(producer, f"{name}.{turn}", numbers):
                first = numbers.stop
            await asyncio.sleep(self._random.expovariate(50))

    async def _next_number(self, cluster: Cluster) -> int:
        """Return the committed offset, which is the next number to write.

        Retries until the newest coordinator responds: an older coordinator may not know that it was replaced.
        """
        while True:
            found = await cluster.call(fetch_offsets(self._transactional_id, LEDGER[:1], require_stable=True))
            answered = await cluster.channel(Coordinator(self._transactional_id))
            if answered.host == self._coordinator():
                return found[LEDGER[0]].offset if found else 0
            await asyncio.sleep(_MEAN_REST_S)

    async def _transfer(self, producer: Producer, name: str, numbers: range) -> bool:
        """Write the numbers in one transaction, and return whether it was committed. Raises ApiError."""
        group = ConsumerGroupMetadata(self._transactional_id)
        transaction = self._ledger.transactions[name] = Transaction(self._transactional_id, numbers)
        producer.begin_transaction()
        for number in numbers:
            await self._send(producer, name, number)
        await self._stall_sometimes()
        await producer.send_offsets(group, {LEDGER[0]: numbers.stop})
        await self._stall_sometimes()
        if self._random.random() < 0.8:
            await producer.commit_transaction()
            transaction.is_committed = True
        else:
            await producer.abort_transaction()
            transaction.is_committed = False
        return transaction.is_committed

    async def _stall_sometimes(self) -> None:
        """Let the transaction time out, or another producer fence this one."""
        if self._random.random() < 0.1:
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_STALL_S))

    async def _send(self, producer: Producer, name: str, number: int) -> None:
        topic, partition = self._random.choice(LEDGER)
        value = f"{name} {number}".encode()
        await producer.enqueue(topic, value, partition=partition, on_delivery=_check_result)


def _check_result(result: RecordMetadata | ApiError) -> None:
    """Check the result of a send. A producer may be fenced, but must not violate the protocol."""
    if isinstance(result, ApiError) and result.code is ErrorCode.INVALID_TXN_STATE:
        raise Violation(Invariant.EXACTLY_ONCE, f"a record of an open transaction was refused: {result}")
