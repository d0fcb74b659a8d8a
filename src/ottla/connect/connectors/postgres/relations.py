"""Turns the stream's Relation messages into the table definitions needed to handle changes.

A change identifies its table only by oid. PostgreSQL describes the table in a Relation message before its
first change on a connection, and again after a migration.

Invariants:

- A change is decoded with the columns from the latest Relation message, not those in today's catalog.
- If a change uses a name that isn't in the inventory, the catalog is reviewed before the change is emitted.

For example, the masked column `ssn` is renamed to `tax_id`, and a row is inserted. The unknown name triggers
a review, which finds the rename and rejects the table's changes. If we waited for the periodic review
instead, `tax_id` would reach Kafka unmasked for several seconds.
"""

from dataclasses import dataclass
from typing import Final

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.batch_session import BatchSession
from ottla.connect.connectors.postgres.database.visibility import wait_until_visible
from ottla.connect.connectors.postgres.inventory import inventory
from ottla.connect.connectors.postgres.inventory.catalog import Catalog
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.inventory.review import GONE, Review, review_tables
from ottla.connect.connectors.postgres.values.pgoutput import Relation
from ottla.connect.connectors.postgres.values.tables import Table

_IS_DEFERRABLE: Final = "SELECT 1 FROM pg_index WHERE indrelid = %s AND indisprimary AND NOT indimmediate"


@dataclass(slots=True)
class StreamedTable:
    """A published table, as of the stream's current position."""

    name: str
    is_signal_table: bool = False
    table: Table | None = None
    """The table's topic and schemas, or None if it isn't captured or its changes can't be read."""
    refusal: str | None = None
    """Why the table's changes can't be read, even though it is captured."""
    is_unread: bool = False
    """Whether the table is newly captured, in which case a new stream will follow its snapshot."""
    is_outbox: bool = False
    is_routed: bool = False
    """Whether only the table's inserts reach Kafka, so that nothing downstream is a copy of it."""
    has_deferrable_key: bool = False
    """Whether two rows can temporarily share a key, until the transaction ends."""


class Relations:
    """The tables that the server has described on one replication connection."""

    def __init__(self, config: CaptureConfig, queries: BatchSession) -> None:
        self._config = config
        self._queries = queries
        self._catalog = Catalog(config)
        self.by_oid: dict[int, StreamedTable] = {}
        self._review: Review | None = None
        """A catalog review made after the current batch's messages arrived, if one was needed."""

    def start_batch(self) -> None:
        """Discard the last review, because it may predate the next batch's messages."""
        self._review = None

    async def apply(self, relation: Relation, xid: int, progress: CaptureProgress) -> CaptureProgress:
        """Apply a Relation message that arrived in transaction `xid`.

        Returns the progress, updated with any new inventory and warnings.
        """
        name = f"{relation.schema}.{relation.name}"
        streamed = self.by_oid.setdefault(relation.oid, StreamedTable(name))
        streamed.name = name
        streamed.is_signal_table |= self._config.is_signal_table(relation.schema, relation.name)
        streamed.is_outbox = any(column.name in self._config.route_columns for column in relation.columns)
        streamed.is_routed = self._config.is_routed([column.name for column in relation.columns])
        streamed.table = None
        streamed.refusal = None

        progress = await self._compare_with_inventory(relation, xid, progress)
        if streamed.refusal or not self._config.captures_table(relation.schema, relation.name):
            return progress

        session = await self._queries.get()
        known = inventory.decode(progress.inventory)
        if (state := known.get(relation.oid)) and state.is_unread:
            streamed.is_unread = True

        try:
            streamed.table = await self._catalog.table(session, relation, known)
        except Retry:
            raise
        except ConnectError as error:
            streamed.refusal = str(error)

        streamed.has_deferrable_key = bool(await session.query(_IS_DEFERRABLE, relation.oid))
        return progress

    async def _compare_with_inventory(
        self, relation: Relation, xid: int, progress: CaptureProgress
    ) -> CaptureProgress:
        """Warn about table or column names that existed only between two reviews.

        Such names appear in the log, but never in the inventory.
        """
        oid = relation.oid
        known = inventory.decode(progress.inventory)
        state = known.get(oid)
        is_captured = self._config.captures_table(relation.schema, relation.name)
        is_unfamiliar = _unknown_name(relation, state) if state else is_captured or oid not in known
        if not is_unfamiliar and not inventory.has_hidden_column(state, self._config):
            return progress

        session = await self._queries.get()
        await wait_until_visible(session, xid)
        if self._review is None:
            self._review = await review_tables(session, self._config, progress)
            progress = self._review.progress

        state = inventory.decode(progress.inventory).get(oid)
        if oid in self._review.refusals:
            self.by_oid[oid].refusal = self._review.refusals[oid]
        elif state is None:
            if is_captured:
                return progress.with_gap(self.by_oid[oid].name, GONE)
        elif (name := _unknown_name(relation, state)) and not (state.is_unread or oid in progress.only):
            return progress.with_gap(state.name, f"earlier changes have the name {name}")
        return progress


def _unknown_name(relation: Relation, state: inventory.TableState) -> str | None:
    """Return a table or column name in the message that isn't in the inventory, if there is one."""
    if (name := f"{relation.schema}.{relation.name}") != state.name:
        return name
    known = {column.name for column in state.columns.values()}
    return next((f"{name}.{column.name}" for column in relation.columns if column.name not in known), None)
