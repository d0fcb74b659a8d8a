"""Detects when the database's history has diverged from the one that the connector has read.

After a restore, or the promotion of a lagging standby, PostgreSQL reuses LSNs for new transactions. Resuming
at the offset would silently skip those transactions. As in Raft's log matching, we therefore compare the last
entry: the offset remembers the last commit, and when the server's start time has changed, we stream from that
commit.

Invariants:

- Up to the offset, the stream must contain that commit and no other. The commit itself isn't expected if the
  slot has been confirmed beyond that point, because the server then won't resend the commit.
- Until the check passes, the stream emits nothing, confirms nothing and keeps the old start time. A failed
  check therefore fails again on the next attempt, and the slot keeps the new transactions.

For example, the last commit is at LSN 500 and the offset is 800. After a normal restart, the server resends
500 with the same commit time, and then reaches 800. A standby promoted at 400 doesn't have that commit. A
standby promoted at 600 does, but may follow it with a new commit at 700. Both standbys then fail the check.

Simpler checks don't work. Comparing the WAL's length with the offset is a race against the applications.
Neither the timeline nor the system identifier changes when a disk is restored. And checking on every
reconnect fails healthy tasks: if a table joins the publication while a transaction is writing to the table,
PostgreSQL may send that transaction the first time and omit it the second time.
"""

from typing import Final, NamedTuple

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.postgres.values.pgoutput import Begin, Commit, Keepalive, Message

KEEP_SLOT: Final = (
    "To continue, stop the connector, keep the slot, and delete the offsets. The connector then sends every "
    "event that the slot still holds, so some may repeat. Copies may contain rows that no longer exist, and "
    "these get no delete event. So before you resume the connector, wait until its sinks have no lag, and "
    "empty the copies that its snapshot fills again."
)
DIFFERENT_HISTORY: Final = (
    "PostgreSQL's WAL doesn't match what the connector has already read. This happens when the database is "
    f"restored, or a lagging standby is promoted. {KEEP_SLOT}"
)


class LastCommit(NamedTuple):
    """The last transaction that the connector received, and where it came from."""

    lsn: int
    committed_us: int | None
    """The commit time. None means that no transaction has arrived since streaming began at `lsn`."""
    publication: str
    server_started: str | None
    """The server's `pg_postmaster_start_time()`. None forces a check on the next connection."""


class HistoryCheck:
    """Checks a new stream's history against the stored offset, without doing any I/O.

    Args:
        last: The offset's last commit, if it has one.
        position: The offset's LSN.
        confirmed_lsn: The slot's `confirmed_flush_lsn`.
        publication: The publication that this stream reads.
        server_started: The start time of the server that this stream reads from.
    """

    def __init__(
        self,
        last: LastCommit | None,
        *,
        position: int,
        confirmed_lsn: int,
        publication: str,
        server_started: str,
    ) -> None:
        if last is None or last.publication != publication or last.lsn > position:
            last = LastCommit(position, None, publication, server_started)
        self.has_passed = last.server_started == server_started
        self.start_lsn = position if self.has_passed else last.lsn
        """The LSN at which the stream must start."""
        self.last_commit = last._replace(server_started=server_started)
        """What to store in the offset once the check has passed."""
        self._position = position
        self._expects_commit = last.committed_us is not None and confirmed_lsn <= last.lsn

    def observe(self, message: Message | Keepalive) -> None:
        """Check the next message.

        Once a message sets `has_passed`, the caller must handle that message and all later ones.

        Raises:
            ConnectError: The histories differ.
        """
        match message:
            case Begin(commit_lsn=lsn, committed_us=committed_us):
                if (lsn, committed_us) == (self.last_commit.lsn, self.last_commit.committed_us):
                    self._expects_commit = False
                elif self._expects_commit or lsn < self._position:
                    raise ConnectError(DIFFERENT_HISTORY)
            case Commit(end_lsn=lsn) | Keepalive(sent_lsn=lsn):
                if self._expects_commit and lsn > self.last_commit.lsn:
                    raise ConnectError(DIFFERENT_HISTORY)
            case _:
                return
        self.has_passed = lsn >= self._position and not self._expects_commit
