"""Stores the sink's offsets in a database table, in the same transaction as the rows."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

import sqlalchemy as sa
from sqlalchemy import exc

from ottla.client.core.stored_offset import StoredOffset
from ottla.connect.api.confirmation import Confirmation
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.task import SinkTask
from ottla.connect.connectors.sql.database.database import Database
from ottla.connect.connectors.sql.tables import TableName, reflect
from ottla.protocol.ids import TopicPartition

Offsets = Mapping[TopicPartition, int]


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
            schema=name.schema,
        )
        self._expected: dict[TopicPartition, int] = {}
        """The offsets that we expect the table to hold.

        The table may differ if another task or an unconfirmed commit has changed it.
        """

    def load(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, StoredOffset]:
        """Return the stored offsets for newly assigned partitions, creating the table if necessary."""
        with suppress(ConnectError):  # another task may be creating it at the same time
            self._create()
        self._create()

        with self._database.transaction() as connection:
            stored = self._read(connection)
        for partition in partitions:
            self._expected[partition] = stored[partition].offset if partition in stored else -1
        return {partition: stored[partition] for partition in partitions if partition in stored}

    def advance(self, connection: sa.Connection, ends: Offsets) -> Offsets:
        """Lock and store the offsets, and return any stored offsets that were higher than expected.

        Records below a returned offset have already been written. An offset is allowed to move backwards,
        because its topic may have been recreated.
        """
        for partition in sorted(ends):
            self._update(connection, partition, self._table.c.next_offset)
        stored = {partition: offset for partition, (offset, _) in self._read(connection).items()}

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
        stored = self.load(list(confirmation.ends))
        foreign = sa.update(self._table).where(
            self._table.c.cluster_id.is_distinct_from(confirmation.cluster_id)
        )
        with self._database.transaction() as connection:
            for partition, offset in stored.items():
                if new := confirmation.confirm(partition, offset):
                    update = foreign.filter_by(**self._key(partition))
                    connection.execute(update.values(next_offset=new.offset, cluster_id=new.cluster_id))

    def _create(self) -> None:
        with self._database.transaction() as connection:
            if reflect(connection, self._name) is None:
                self._table.create(connection)

    def _read(self, connection: sa.Connection) -> dict[TopicPartition, StoredOffset]:
        rows = connection.execute(sa.select(self._table).filter_by(connector=self._task.connector))
        return {
            TopicPartition(topic, partition): StoredOffset(offset, cluster_id or "")
            for _, topic, partition, offset, cluster_id in rows
        }

    def _update(self, connection: sa.Connection, partition: TopicPartition, offset: object) -> None:
        update = sa.update(self._table).filter_by(**self._key(partition))
        connection.execute(update.values(next_offset=offset, cluster_id=self._task.cluster_id))

    def _insert(self, connection: sa.Connection, partition: TopicPartition, offset: int) -> None:
        try:
            insert = sa.insert(self._table).values(self._key(partition))
            connection.execute(insert.values(next_offset=offset, cluster_id=self._task.cluster_id))
        except exc.IntegrityError:
            raise Retry(f"Another task wrote to {self._name} at the same time.") from None

    def _key(self, partition: TopicPartition) -> dict[str, object]:
        return {
            "connector": self._task.connector,
            "topic": partition.topic,
            "kafka_partition": partition.partition,
        }
