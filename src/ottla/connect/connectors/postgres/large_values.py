"""Reads the large (TOAST) values of a row whose key has changed.

PostgreSQL's log omits a large value that an update leaves as it is. A reader then keeps the value that it has
for the key, but for a new key it has none.
"""

import logging
from typing import Final

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.postgres.pgoutput import UNCHANGED, TableChange
from ottla.connect.connectors.postgres.session import Session, identifier, literal
from ottla.connect.connectors.postgres.tables import Table

_log: Final = logging.getLogger("ottla.connect")
_IS_RUNNING: Final = "SELECT 1 FROM pg_locks WHERE transactionid::text = %s"


async def check_visible(session: Session, xid: int) -> None:
    """Raise Retry unless queries see the effects of a transaction."""
    if await session.query(_IS_RUNNING, str(xid)):
        raise Retry("A transaction is in PostgreSQL's log, but other sessions can't see it yet.")


def lacks_values(table: Table, change: TableChange) -> bool:
    """Return whether a change gives a row a new key, and omits a captured value."""
    new = change.new or []
    return table.gets_new_key(change) and any(new[field.at] is UNCHANGED for field in table.fields)


async def with_current_values(session: Session, table: Table, change: TableChange, xid: int) -> TableChange:
    """Fill in the omitted values from the table. If the row has changed since, a later event follows."""
    await check_visible(session, xid)
    row = list(change.new or ())
    _, schema, name, _, columns = table.relation
    omitted = {
        field.at: identifier(columns[field.at].name) for field in table.fields if row[field.at] is UNCHANGED
    }
    texts = [f"CASE WHEN {column} IS NOT NULL THEN concat({column}) END" for column in omitted.values()]
    conditions = [f"{identifier(columns[at].name)} = {literal(row[at])}" for at in table.identity]
    conditions += [f"pg_typeof({column})::oid = {columns[at].type_oid}" for at, column in omitted.items()]
    query = f"SELECT {', '.join(texts)} FROM {identifier(schema, name)} WHERE {' AND '.join(conditions)}"
    try:
        found = await session.query(query)
    except Retry:
        raise
    except ConnectError as error:  # the table has been altered or dropped
        _log.warning("A row of %s.%s has a new key, and lacks its large values: %s", schema, name, error)
        return change
    for at, text in zip(omitted, found[0] if found else (), strict=False):
        row[at] = text
    return TableChange(change.op, change.oid, change.old, row)
