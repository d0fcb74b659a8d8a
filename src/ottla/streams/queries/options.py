"""The options shared by all single-key queries."""

from typing import Any, TypedDict

from ottla.streams.dsl import Table, check_is_table
from ottla.streams.queries.key_query import KeyQuery
from ottla.streams.queries.positions import Bound, bound_records


class QueryOptions(TypedDict, total=False):
    """Keyword arguments for `App.get` and related methods.

    Java: `StateQueryRequest`.

    Example:
        ```
        count = await app.get(counts, "hello", after=await producer.send(lines, "hello"))
        ```
    """

    after: Bound
    """Records that the table must process first: results of `producer.send`, or a position (KIP-796)."""
    partition: int | None
    """Read only this partition. By default, the query reads all partitions until it finds the key."""
    allow_stale: bool
    """Allow a standby replica to respond, even though it lags behind its task (KIP-535)."""


def key_query(
    table: Table[Any, Any],
    key: Any,
    *,
    after: Bound = None,
    partition: int | None = None,
    allow_stale: bool = False,
) -> KeyQuery:
    """Build a query for a key's value. Raises TypeError or ValueError for invalid arguments."""
    check_is_table(table)
    records = bound_records(table.step.topology, table.store, after)
    return KeyQuery(table.store, key, after=records, partition=partition, allow_stale=allow_stale)
