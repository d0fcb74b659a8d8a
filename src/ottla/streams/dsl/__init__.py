"""The DSL: streams and tables, whose methods add steps to an application's topology.

Start with `Stream` and `Table`. Grouping them returns a `GroupedStream` or a `GroupedTable`, which you can
aggregate into a new table. These classes only describe the steps; the code that handles records is in
`processors`.

Stream methods return tables and vice versa. To avoid circular imports, the modules refer to each other's
classes through this package (as in `dsl.Table`), so that the lookup happens only when a step is added.
"""

from ottla.streams.dsl.cogrouped_stream import (
    CogroupedStream,
    SessionCogroupedStream,
    WindowedCogroupedStream,
)
from ottla.streams.dsl.grouped_stream import GroupedStream, SessionStream, WindowedStream
from ottla.streams.dsl.grouped_table import GroupedTable
from ottla.streams.dsl.stream import Stream
from ottla.streams.dsl.table import GlobalTable, Table, check_is_table

__all__ = [
    "CogroupedStream",
    "GlobalTable",
    "GroupedStream",
    "GroupedTable",
    "SessionCogroupedStream",
    "SessionStream",
    "Stream",
    "Table",
    "WindowedCogroupedStream",
    "WindowedStream",
    "check_is_table",
]
