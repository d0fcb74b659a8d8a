"""Reads the large (TOAST) values of a row whose key has changed.

PostgreSQL's log omits any large value that an update leaves unchanged. Normally a consumer keeps the value
that it already has for the key, but that doesn't work if the key is new.
"""

import logging
from typing import Final

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.postgres.database.session import Session, identifier, literal
from ottla.connect.connectors.postgres.values.pgoutput import UNCHANGED, TableChange
from ottla.connect.connectors.postgres.values.tables import Table

_log: Final = logging.getLogger("ottla.connect")
_IS_RUNNING: Final = "SELECT 1 FROM pg_locks WHERE transactionid::text = %s"


async def check_visible(session: Session, xid: int) -> None:
    """Raise Retry if a transaction's effects aren't visible to queries yet."""
    if await session.query(_IS_RUNNING, str(xid)):
        raise Retry("A transaction is in PostgreSQL's log, but other sessions can't see it yet.")


def lacks_values(table: Table, change: TableChange) -> bool:
    """Return whether a change gives a row a new key while omitting a captured value."""
    new = change.new or []
    return table.changes_key(change) and any(new[field.at] is UNCHANGED for field in table.fields)


async def with_current_values(session: Session, table: Table, change: TableChange, xid: int) -> TableChange:
    """Fill in the omitted values by reading them from the table.

    If the row has changed again in the meantime, a later event corrects the values.
    """
    await check_visible(session, xid)

    row = list(change.new or ())
    _, schema, name, _, columns = table.relation
    omitted = {
        field.at: identifier(columns[field.at].name) for field in table.fields if row[field.at] is UNCHANGED
    }
    texts = [f"CASE WHEN {column} IS NOT NULL THEN concat({column}) END" for column in omitted.values()]
    conditions = [f"{identifier(columns[index].name)} = {literal(row[index])}" for index in table.identity]
    conditions += [
        f"pg_typeof({column})::oid = {columns[index].type_oid}" for index, column in omitted.items()
    ]
    query = f"SELECT {', '.join(texts)} FROM {identifier(schema, name)} WHERE {' AND '.join(conditions)}"

    try:
        rows = await session.query(query)
    except Retry:
        raise
    except ConnectError as error:  # the table has been altered or dropped
        _log.warning("A row in %s.%s has a new key and is missing its large values: %s", schema, name, error)
        return change

    for index, text in zip(omitted, rows[0] if rows else (), strict=False):
        row[index] = text
    return TableChange(change.op, change.oid, change.old, row)
