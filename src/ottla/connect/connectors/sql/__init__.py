"""A source and a sink for SQL databases, compatible with Confluent's JDBC connectors.

They support PostgreSQL, MySQL (including MariaDB) and SQLite, through SQLAlchemy.

The `source/` polls tables or a query for new rows. The `sink/` turns each record into a `RowChange`
(`changes.py`), and writes it. Both connect through `database/`, and `errors.py` translates driver errors into
Connect errors. Dead letters name the exceptions that it defines by their module, so it must not move.
"""
