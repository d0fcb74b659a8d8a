"""Streams and tables: the steps that an application consists of.

A stream returns tables and a table returns streams. The modules therefore name each other's classes through
this package, as `dsl.Table`, which is looked up when a step is added and not during the import.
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
