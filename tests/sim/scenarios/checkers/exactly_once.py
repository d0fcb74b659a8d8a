"""Checks that transactions are atomic, and that consumers read their records exactly once.

Producers that share a transactional id write the numbers 0, 1, 2 … and commit the next number as an offset in
the same transaction. Each new producer resumes from that offset, so a missing or repeated number shows that
records and offsets were not committed together.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation


class Place(NamedTuple):
    """Partition and offset of a record."""

    partition: TopicPartition
    offset: int

    def __str__(self) -> str:
        return f"{self.partition}@{self.offset}"


@dataclass(slots=True)
class Transaction:
    """The numbers that a producer wrote in one transaction, and the transaction's result."""

    transactional_id: str
    numbers: range
    is_committed: bool | None = None
    """Whether the transaction was committed, or None if the producer got no result."""


@dataclass(slots=True)
class Ledger:
    """All transactions by name, and the records that `read_committed` consumers got."""

    transactions: dict[str, Transaction] = field(default_factory=dict)
    read: dict[tuple[str, int], tuple[str, Place]] = field(default_factory=dict)
    """Transaction and location of each record, by transactional id and number."""
    positions: dict[tuple[str, TopicPartition], int] = field(default_factory=dict)
    """The next offset by consumer and partition."""

    def consume(self, reader: str, place: Place, value: bytes) -> None:
        """Record that a consumer got a record. Raises Violation."""
        due = self.positions.get((reader, place.partition), 0)
        if place.offset < due:
            raise Violation(Invariant.EXACTLY_ONCE, f"{reader} got {place} after {due - 1}")
        self.positions[reader, place.partition] = place.offset + 1
        name, text = value.decode().split()
        transaction = self.transactions[name]
        if transaction.is_committed is False:
            raise Violation(Invariant.NO_ABORTED_READS, f"{place} is of {name}, which was aborted")
        known = self.read.setdefault((transaction.transactional_id, int(text)), (name, place))
        if known != (name, place):
            raise Violation(
                Invariant.EXACTLY_ONCE, f"{text} is at {known[1]} by {known[0]}, and at {place} by {name}"
            )

    def check(self) -> None:
        """Check all numbers, after consumers have read all partitions to the end. Raises Violation."""
        for transactional_id, number in self.read:
            if number > 0 and (transactional_id, number - 1) not in self.read:
                raise Violation(
                    Invariant.EXACTLY_ONCE,
                    f"{number - 1} of {transactional_id} was never read, but {number} was",
                )
        for name, transaction in self.transactions.items():
            mine = [
                number
                for number in transaction.numbers
                if self.read.get((transaction.transactional_id, number), ("",))[0] == name
            ]
            if mine and len(mine) < len(transaction.numbers):
                raise Violation(
                    Invariant.ATOMICITY,
                    f"only {mine} of the numbers {transaction.numbers} of {name} were read",
                )
            if transaction.is_committed and not mine:
                raise Violation(
                    Invariant.ATOMICITY, f"{name} was committed, but none of its records was read"
                )
