"""Asks a database for the transactions that may still commit rows below a position.

None of the queries requires special privileges.
"""

from collections import Counter
from typing import Any, Final

import sqlalchemy as sa
from sqlalchemy import exc

from ottla.connect.connectors.sql.source.barrier import OpenTransactions

_RUNNING: Final = """
    SELECT DISTINCT l.virtualtransaction || ' of process ' || l.pid
    FROM pg_locks l JOIN pg_stat_activity a USING (pid)
    WHERE a.datname = current_database() AND a.usesysid IS NOT NULL AND l.pid <> pg_backend_pid()
"""
_WRITING: Final = " AND l.locktype = 'relation' AND l.mode NOT IN ('AccessShareLock', 'RowShareLock')"
_ON_TABLE: Final = """
    AND (
        (SELECT relkind <> 'r' OR relhassubclass OR relispartition
            FROM pg_class WHERE oid = to_regclass(:name))
        OR l.relation = to_regclass(:name)
        OR l.relation = to_regclass(pg_get_serial_sequence(:name, :id))
        OR pg_get_serial_sequence(:name, :id) IS NULL AND l.relation IN (SELECT seqrelid FROM pg_sequence)
    )
"""
"""This condition includes the table's sequence, because a transaction can take an id from the sequence and
insert the row later."""
_PREPARED: Final = "SELECT transaction::text FROM pg_prepared_xacts WHERE database = current_database()"
_COMPARED_ROWS_MAX: Final = 10_000


def is_standby(connection: sa.Connection) -> bool:
    """Return whether the database is a PostgreSQL standby, which can't list open transactions."""
    is_postgres = connection.dialect.name == "postgresql"
    return is_postgres and bool(connection.scalar(sa.text("SELECT pg_is_in_recovery()")))


def open_transactions(
    connection: sa.Connection, quoted_table: str | None, id_column: str | None
) -> OpenTransactions:
    """Return the transactions that may hold an uncommitted id or timestamp.

    Without an `id_column`, rows are tracked by timestamp. A timestamp is usually the time at which its
    transaction started, so in that case we also include transactions that haven't written anything yet.
    """
    if connection.dialect.name == "postgresql":
        query = _RUNNING + (_WRITING if id_column else "") + (_ON_TABLE if id_column and quoted_table else "")
        running = frozenset(connection.scalars(sa.text(query), {"name": quoted_table, "id": id_column}))
        return OpenTransactions(running, frozenset(connection.scalars(sa.text(_PREPARED))))
    if connection.dialect.name == "sqlite" and not id_column and _has_writer(connection):
        return OpenTransactions(frozenset({"of the writer"}))
    return OpenTransactions()  # SQLite has one writer at a time, so its ids are committed in order


def uncommitted_rows(connection: sa.Connection, positions: sa.Select[Any]) -> OpenTransactions:
    """Return the rows among the highest `positions` that MariaDB hasn't committed yet.

    Listing its transactions would need the PROCESS privilege, so we compare a dirty read with a normal one.
    """
    query = positions.order_by(*map(sa.desc, positions.selected_columns)).limit(_COMPARED_ROWS_MAX)
    connection.exec_driver_sql("COMMIT")  # a running transaction can't change its isolation level
    connection.exec_driver_sql("SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED")
    written = Counter(map(tuple, connection.execute(query)))
    connection.exec_driver_sql("COMMIT")
    committed = Counter(map(tuple, connection.execute(query)))
    return OpenTransactions(rows=frozenset(written - committed))


def _has_writer(connection: sa.Connection) -> bool:
    connection.exec_driver_sql("PRAGMA busy_timeout = 100")
    try:
        connection.exec_driver_sql("BEGIN IMMEDIATE")
        connection.exec_driver_sql("ROLLBACK")
    except exc.OperationalError as error:
        if not getattr(error.orig, "sqlite_errorname", "").startswith("SQLITE_BUSY"):
            raise
        return True
    finally:
        connection.exec_driver_sql("PRAGMA busy_timeout = 5000")
    return False
