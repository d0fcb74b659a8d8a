"""Decides when it is certain that no more rows can be committed below a position.

Suppose that transaction A takes id 7, and then B takes id 8 and commits. A source that read 8 now would never
see 7. To prevent this, the source first notes the highest position, and then lists the open transactions. The
source reads up to the noted position only after all of those transactions have committed or rolled back.
"""

from dataclasses import dataclass
from typing import Any, NamedTuple


class OpenTransactions(NamedTuple):
    """The transactions that may write to a table, identified by names that are safe to log."""

    running: frozenset[str] = frozenset()
    prepared: frozenset[str] = frozenset()
    """The transactions that are prepared for two-phase commit. A transaction's name changes when it is
    prepared."""
    rows: frozenset[tuple[Any, ...]] = frozenset()
    """The positions of uncommitted rows, which stand in for transactions in MariaDB. Never log them."""


@dataclass
class Barrier:
    """A position, and the conditions that must be met before the rows up to it can be read."""

    position: Any
    earliest_s: float
    waiting_for: OpenTransactions

    def is_passed(self, now: OpenTransactions, now_s: float) -> bool:
        running, prepared, rows = self.waiting_for
        may_be_prepared_now = bool(running - now.running)
        prepared = now.prepared if may_be_prepared_now else prepared & now.prepared
        self.waiting_for = OpenTransactions(running & now.running, prepared, rows & now.rows)
        return not any(self.waiting_for) and now_s >= self.earliest_s
