"""Resolves which store a query reads, for both applications and test drivers."""

from typing import Any

from ottla.streams.dsl import GlobalTable, Table, check_is_table
from ottla.streams.processor_api.stores import ProcessorStore
from ottla.streams.topology.graph import Topology


def store_name(
    topology: Topology, table: Table[Any, Any] | GlobalTable[Any, Any] | ProcessorStore[Any]
) -> str:
    """Return the name of a table's store or of a processor's store.

    Raises:
        TypeError: If `table` is neither a table nor a store.
        ValueError: If no processor in the topology uses the store.
    """
    if not isinstance(table, ProcessorStore):
        check_is_table(table)
        return table.store
    if table.name not in topology.stores:
        raise ValueError(f"The application has no store {table.name!r}. Pass the store to `process`.")
    return table.name
