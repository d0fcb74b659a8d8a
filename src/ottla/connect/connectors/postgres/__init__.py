"""Change data capture from PostgreSQL by logical replication, producing Debezium's event format.

Start with `PostgresSource` in `source.py`. It reads the existing rows with a `Snapshot`, and then follows the
replication slot with a `Stream`. Both talk to the server through `database/`, and turn rows into records with
`values/`. Their positions are stored in the offset as a `CaptureProgress`.

The log doesn't record schema migrations, so `inventory/` periodically compares the catalog with a stored
inventory, and warns when a downstream copy may no longer match its table.

`transforms/` provides Debezium's `ExtractNewRecordState` and `EventRouter` transformations.
"""
