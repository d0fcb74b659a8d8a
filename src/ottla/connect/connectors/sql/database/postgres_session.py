"""Configures psycopg connections for the source and the sink."""

import logging
from typing import Any, Final

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader
from psycopg.pq import Format
from psycopg.types.string import TextLoader

_AS_TEXT: Final = (
    *("json", "jsonb", "uuid", "interval", "inet", "cidr", "timetz", "record"),
    *(
        f"{prefix}{kind}"
        for prefix in ("int4", "int8", "num", "date", "ts", "tstz")
        for kind in ("range", "multirange")
    ),
)
_TEMPORAL: Final = ("date", "time", "timestamp", "timestamptz")


class _TemporalLoader(Loader):
    """Leaves values such as `infinity` as text, so that one record fails instead of the whole query."""

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        usual = psycopg.adapters.get_loader(oid, Format.TEXT)
        assert usual is not None, "psycopg has loaders for these types"
        self._load = usual(oid, context).load

    def load(self, data: Buffer) -> Any:
        try:
            return self._load(data)
        except psycopg.DataError:
            return bytes(data).decode()


def prepare_source(connection: psycopg.Connection[Any]) -> None:
    for name in _AS_TEXT:
        connection.adapters.register_loader(name, TextLoader)
    for name in _TEMPORAL:
        connection.adapters.register_loader(name, _TemporalLoader)

    connection.prepare_threshold = None  # a prepared `SELECT *` fails when its table changes
    connection.execute("SET DateStyle = ISO; SET TimeZone = UTC; SET extra_float_digits = 3")
    connection.execute("SET synchronize_seqscans = off")  # `bulk` can only resume if the row order is stable
    if connection.info.server_version >= 170_000:  # a query's transaction lasts until Kafka has all its rows
        connection.execute("SET transaction_timeout = 0")
    connection.commit()
    connection.read_only = True
    connection.isolation_level = psycopg.IsolationLevel.READ_COMMITTED


def prepare_sink(connection: psycopg.Connection[Any]) -> None:
    # psycopg warns about every batch that the server rejects, but the sink already reports the row.
    logging.getLogger("psycopg").setLevel(logging.ERROR)

    # Behind PgBouncer, another client may have prepared a statement with the same name for a different table.
    connection.prepare_threshold = None

    # If a task's machine disappears, its locks must not block the next task for hours.
    connection.execute("SET idle_in_transaction_session_timeout = '60s'")

    # Offsets are committed after the rows, so the rows must survive a server crash.
    if connection.execute("SHOW synchronous_commit").fetchone() == ("off",):
        connection.execute("SET synchronous_commit = on")
    connection.commit()
