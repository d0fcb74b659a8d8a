"""A program that writes records in transactions."""

import asyncio
from contextlib import suppress
from itertools import count

from ottla.client.core.producer.transactions import TransactionState
from ottla.client.producer import Producer
from ottla.protocol.errors import ApiError, RecordTooLarge
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.programs.interrupter import ApplicationError
from tests.sim.scenarios.programs.program import SETTINGS, Program, key_of, value_of

_TOO_LARGE = 200_000
_ENDED = (TransactionState.READY, TransactionState.COMMITTED, TransactionState.ABORTED)


class TransactingProgram(Program):
    """Commits and aborts. Exactly the transactions that the producer reports as committed must be visible."""

    async def run(self) -> None:
        await self._create_topic(self._name)
        self._numbers = count()
        self._written: set[int] = set()
        """The records of the current transaction."""
        self._may_commit = False
        """Whether the program has asked to commit the current transaction, and all its records are valid."""
        self._committed: set[int] = set()
        await self._complete(self._start)
        steps = [self._block, self._block, self._commit, self._abort, self._failing_block, self._refused]
        for step in self._draw([*steps, self._send_outside], 4):
            await self._attempt(step)
            await self._complete(self._learn_outcome)
        await self._attempt(self._random.choice([self._commit, self._leave_open]))
        await self._close_client(self._producer.close)
        is_unknown = self._producer.transaction_state is TransactionState.COMMITTING
        undecided = self._written if is_unknown else set()
        self._note_outcome()
        await self._admin.fence_producer(self._name)
        self._check(set(await self._visible(self._name)), undecided)

    def _check(self, visible: set[int], undecided: set[int]) -> None:
        expected = self._committed | undecided if visible & undecided else self._committed
        if aborted := visible - expected:
            raise Violation(Invariant.NO_ABORTED_READS, f"the records {sorted(aborted)} are visible")
        if lost := expected - visible:
            raise Violation(Invariant.ATOMICITY, f"the records {sorted(lost)} are not visible")

    async def _start(self) -> None:
        self._producer = Producer(transactional_id=self._name, linger_ms=100, **SETTINGS)
        await self._producer.start()

    async def _write(self) -> None:
        for _ in range(self._random.randint(1, 3)):
            number = next(self._numbers)
            write = self._producer.send if self._random.random() < 0.3 else self._producer.enqueue
            await write(self._name, value_of(number), key=key_of(number))
            self._written.add(number)
        await self._interrupter.work()

    async def _block(self) -> None:
        async with self._producer.transaction():
            await self._write()
            self._may_commit = True
        self._committed |= self._written

    async def _failing_block(self) -> None:
        with suppress(ApplicationError):
            async with self._producer.transaction():
                await self._write()
                raise ApplicationError

    async def _refused(self) -> None:
        """Try to commit although the broker has refused a record."""
        with suppress(RecordTooLarge):
            async with self._producer.transaction():
                await self._write()
                large = self._producer.send(self._name, value_of(next(self._numbers), _TOO_LARGE))
                await asyncio.gather(large, return_exceptions=True)

    async def _leave_open(self) -> None:
        self._producer.begin_transaction()
        await self._write()

    async def _commit(self) -> None:
        await self._leave_open()
        self._may_commit = True
        await self._producer.commit_transaction()
        self._committed |= self._written

    async def _abort(self) -> None:
        await self._leave_open()
        await self._producer.abort_transaction()

    async def _send_outside(self) -> None:
        number = next(self._numbers)
        with suppress(ApiError):
            await self._producer.send(self._name, value_of(number), key=key_of(number))
            self._committed.add(number)  # a send that returns an offset must be committed

    async def _learn_outcome(self) -> None:
        if self._producer.transaction_state is TransactionState.COMMITTING:
            await self._producer.commit_transaction()
        elif self._producer.transaction_state not in _ENDED:
            await self._producer.abort_transaction()
        self._note_outcome()

    def _note_outcome(self) -> None:
        if self._may_commit and self._producer.transaction_state is TransactionState.COMMITTED:
            self._committed |= self._written
        self._written = set()
        self._may_commit = False
