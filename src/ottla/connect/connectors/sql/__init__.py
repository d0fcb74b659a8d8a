"""A source and a sink for SQL databases, compatible with Confluent's JDBC connectors.

They support PostgreSQL, MySQL (including MariaDB) and SQLite, through SQLAlchemy.

The source, in `source.py`, polls tables or a query for new rows. Each table has a reader (`table_reader.py`),
which uses `barrier.py` to avoid skipping rows that commit late.

The sink, in `sink.py`, turns each record into a `RowChange` (`changes.py`), and writes it with the statements
in `statements.py`. Both connect through `Database`, which translates driver errors into Connect errors.
"""
