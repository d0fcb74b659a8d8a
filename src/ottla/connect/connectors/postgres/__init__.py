"""Change data capture from PostgreSQL by logical replication, producing Debezium's event format.

Start with `PostgresSource` in `source.py`. It reads the existing rows with a `Snapshot`, and then follows the
replication slot with a `Stream`. `pgoutput.py` parses the stream's messages, and `events.py` turns them into
records. The positions of the snapshot and the stream are stored in the offset as a `CaptureProgress`.

The log doesn't record schema migrations, so `review.py` periodically compares the catalog with a stored
inventory, and warns when a downstream copy may no longer match its table.

The package also provides Debezium's `ExtractNewRecordState` and `EventRouter` transformations.
"""
