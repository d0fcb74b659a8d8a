"""Stores the sink's offsets in a database table, in the same transaction as the rows."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

import sqlalchemy as sa
from sqlalchemy import exc

from ottla.client.core.stored_offset import StoredOffset, is_foreign
from ottla.connect.api.confirmation import Confirmation
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.task import SinkTask
from ottla.connect.connectors.sql.database.database import Database
from ottla.connect.connectors.sql.tables import TableName, reflect
from ottla.protocol.ids import TopicPartition

Offsets = Mapping[TopicPartition, int]
Row = sa.Row[Any]


class OffsetTable:
    """The table that stores a connector's next offset for each partition."""

    def __init__(self, database: Database, name: TableName, task: SinkTask) -> None:
        self._database = database
        self._name = name
        self._task = task
        self._table = sa.Table(
            name.name,
            sa.MetaData(),
            sa.Column("connector", sa.String(255), primary_key=True),
            sa.Column("topic", sa.String(255), primary_key=True),
            sa.Column("kafka_partition", sa.Integer, primary_key=True, autoincrement=False),
            sa.Column("next_offset", sa.BigInteger, nullable=False),
            sa.Column("cluster_id", sa.String(255)),
            sa.Column("topic_id", sa.String(255)),
            schema=name.schema,
        )
        self._expected: dict[TopicPartition, int] = {}
        """The offsets that we expect the table to hold.

        The table may differ if another task or an unconfirmed commit has changed it.
        """

    def load(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, StoredOffset]:
        """Return the stored offsets for newly assigned partitions, creating the table if necessary."""
        self._prepare()
        with self._database.transaction() as connection:
            rows = self._read(connection, partitions)
            for partition, row in sorted(rows.items()):
                # The task rejects another cluster's offset itself, with better advice.
                if not is_foreign(_stored(row).cluster_id, self._task.cluster_id):
                    self._bind_to_topic(connection, partition, row)

        for partition in partitions:
            self._expected[partition] = rows[partition].next_offset if partition in rows else -1
        return {partition: _stored(row) for partition, row in rows.items()}

    def advance(self, connection: sa.Connection, ends: Offsets) -> Offsets:
        """Lock and store the offsets, and return any stored offsets that were higher than expected.

        Records below a returned offset have already been written.
        """
        for partition in sorted(ends):
            self._update(connection, partition, self._table.c.next_offset)
        rows = self._read(connection, ends)
        for partition, row in rows.items():
            self._bind_to_topic(connection, partition, row)
        stored = {partition: row.next_offset for partition, row in rows.items()}

        if any(stored.get(partition, -1) < self._expected.get(partition, -1) for partition in ends):
            raise ConnectError(
                f"An offset in {self._name} went backwards, which can happen after a database failover or "
                "restore. When the task restarts, it will continue from the offsets in that table."
            )

        written = {
            partition: stored[partition]
            for partition in ends
            if stored.get(partition, -1) > self._expected.get(partition, -1)
        }

        for partition, end in ends.items():
            if partition not in stored:
                self._insert(connection, partition, end)
            elif end > written.get(partition, -1):
                self._update(connection, partition, end)
        return written

    def confirm(self, ends: Offsets, written: Offsets) -> None:
        """Record that the transaction in which `advance` ran has been committed."""
        self._expected |= {
            partition: end for partition, end in ends.items() if end >= written.get(partition, -1)
        }

    def replace_foreign_offsets(self, confirmation: Confirmation) -> None:
        """Replace the offsets that belong to another cluster.

        A row that has been given this cluster's id in the meantime is left alone.
        """
        self._prepare()
        foreign = sa.update(self._table).where(
            self._table.c.cluster_id.is_distinct_from(confirmation.cluster_id)
        )
        with self._database.transaction() as connection:
            for partition, row in self._read(connection, confirmation.ends).items():
                if new := confirmation.confirm(partition, _stored(row)):
                    update = foreign.filter_by(**self._key(partition))
                    connection.execute(update.values(next_offset=new.offset, cluster_id=new.cluster_id))

    def _prepare(self) -> None:
        with suppress(ConnectError):  # another task may be doing the same
            self._create_or_migrate()
        self._create_or_migrate()

    def _create_or_migrate(self) -> None:
        with self._database.transaction() as connection:
            columns = reflect(connection, self._name)
            if columns is None:
                self._table.create(connection)
                return
            statement = f"ALTER TABLE {self._name.in_statement(connection)} ADD COLUMN topic_id VARCHAR(255)"

        if all(column["name"].lower() != "topic_id" for column in columns):
            try:
                with self._database.transaction() as connection:
                    connection.exec_driver_sql(statement)
            except Retry:
                raise
            except ConnectError as error:
                raise ConnectError(f"{error} As the table's owner, run: {statement}") from None

    def _read(
        self, connection: sa.Connection, partitions: Iterable[TopicPartition]
    ) -> dict[TopicPartition, Row]:
        query = sa.select(self._table).filter_by(connector=self._task.connector)
        rows = {TopicPartition(row.topic, row.kafka_partition): row for row in connection.execute(query)}
        return {partition: rows[partition] for partition in partitions if partition in rows}

    def _bind_to_topic(self, connection: sa.Connection, partition: TopicPartition, row: Row) -> None:
        """Store the topic's id if it is known. Raises ConnectError if the offset is for an earlier topic."""
        topic_id = self._task.topic_id(partition.topic)
        if topic_id in ("", row.topic_id):
            return
        if row.topic_id and row.next_offset:
            raise ConnectError(
                f"The topic {partition.topic} was deleted and recreated, so its offsets in {self._name} "
                "would skip its first records. Stop the connector, and set next_offset to 0 in the topic's "
                "rows. If it was restored with the same offsets, set topic_id to NULL instead."
            )
        connection.execute(sa.update(self._table).filter_by(**self._key(partition)).values(topic_id=topic_id))

    def _update(self, connection: sa.Connection, partition: TopicPartition, offset: object) -> None:
        update = sa.update(self._table).filter_by(**self._key(partition))
        connection.execute(update.values(next_offset=offset, cluster_id=self._task.cluster_id))

    def _insert(self, connection: sa.Connection, partition: TopicPartition, offset: int) -> None:
        try:
            topic_id = self._task.topic_id(partition.topic) or None
            insert = sa.insert(self._table).values(self._key(partition) | {"topic_id": topic_id})
            connection.execute(insert.values(next_offset=offset, cluster_id=self._task.cluster_id))
        except exc.IntegrityError:
            raise Retry(f"Another task wrote to {self._name} at the same time.") from None

    def _key(self, partition: TopicPartition) -> dict[str, object]:
        return {
            "connector": self._task.connector,
            "topic": partition.topic,
            "kafka_partition": partition.partition,
        }


def _stored(row: Row) -> StoredOffset:
    return StoredOffset(row.next_offset, row.cluster_id or "")
