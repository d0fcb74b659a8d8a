"""Checks whether an inserted row still exists, and will therefore be delivered by a snapshot.

An outbox row is deleted immediately, so its insert is the only record of the event. If a lookup fails, for
example after the key was migrated, we assume that the row is gone: a duplicate is better than a loss.
"""

from ottla.connect.api.errors import Retry
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable, identifier, literal
from ottla.connect.connectors.postgres.database.visibility import wait_until_visible
from ottla.connect.connectors.postgres.values.pgoutput import Row, escape_invalid_utf8
from ottla.connect.connectors.postgres.values.tables import Table


def lookup_query(rows: str, table: Table, row: Row) -> str:
    """Build a query that looks for a row's key in the FROM item `rows`. Without a key, any row matches."""
    columns = table.relation.columns
    conditions = [_equals(columns[index].name, row[index]) for index in table.identity]
    return f"SELECT 1 FROM {rows} WHERE {' AND '.join(conditions) or 'true'} LIMIT 1"  # noqa: S608


def _equals(column: str, text: str | None) -> str:
    return "false" if text is None else f"{identifier(column)} = {literal(escape_invalid_utf8(text))}"


async def is_in_table(session: Session, table: Table, row: Row, xid: int) -> bool:
    """Return whether the key that transaction `xid` inserted is still in the table. May raise Retry."""
    await wait_until_visible(session, xid)
    name = identifier(table.relation.schema, table.relation.name)
    try:
        return bool(await session.probe(lookup_query(name, table, row)))
    except TableUnavailable as error:
        if error.is_busy:
            raise Retry(f"Another transaction has locked the table {name}.") from None
        return False
