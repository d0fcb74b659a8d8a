"""Prepares psycopg's connections for the source and the sink."""

from collections.abc import Generator
from typing import Any, Final

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader
from psycopg.pq import Format
from psycopg.types.string import TextLoader

from ottla.client.ports import wall_ms

_AS_TEXT: Final = (
    *("json", "jsonb", "uuid", "interval", "inet", "cidr", "timetz", "record"),
    *(
        f"{each}{kind}"
        for each in ("int4", "int8", "num", "date", "ts", "tstz")
        for kind in ("range", "multirange")
    ),
)
_TEMPORAL: Final = ("date", "time", "timestamp", "timestamptz")


class _TemporalLoader(Loader):
    """Leaves a value such as `infinity` as text, so that only its record is wrong, and not the query."""

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        usual = psycopg.adapters.get_loader(oid, Format.TEXT)
        assert usual is not None, "psycopg knows these types"
        self._load = usual(oid, context).load

    def load(self, data: Buffer) -> Any:
        try:
            return self._load(data)
        except psycopg.DataError:
            return bytes(data).decode()


class _TimedConnection(psycopg.Connection[Any]):
    """libpq has no timeout for responses, and TCP does not notice a server or proxy that hangs."""

    timeout_s: int

    def wait(self, gen: Any, *arguments: Any, **options: Any) -> Any:
        return super().wait(self._timed(gen), *arguments, **options)

    def _timed(self, steps: Generator[Any, Any, Any]) -> Generator[Any, Any, Any]:
        """Psycopg resumes it regularly, with a true value if the socket is ready."""
        ready, ready_ms = None, wall_ms()
        while True:
            try:
                awaited = steps.send(ready)
            except StopIteration as end:
                return end.value
            if ready := (yield awaited):
                ready_ms = wall_ms()
            elif abs(wall_ms() - ready_ms) > self.timeout_s * 1000:
                self.close()
                raise psycopg.errors.ConnectionTimeout


def connect(timeout_s: int, arguments: dict[str, Any]) -> psycopg.Connection[Any]:
    """Return a connection that is closed when the server is silent for this time."""
    connection = _TimedConnection.connect(**arguments)
    connection.timeout_s = timeout_s
    return connection


def prepare_source(connection: psycopg.Connection[Any]) -> None:
    for name in _AS_TEXT:
        connection.adapters.register_loader(name, TextLoader)
    for name in _TEMPORAL:
        connection.adapters.register_loader(name, _TemporalLoader)
    connection.prepare_threshold = None  # a prepared `SELECT *` fails when its table changes
    connection.execute("SET DateStyle = ISO; SET TimeZone = UTC")
    connection.commit()
    connection.read_only = True
    connection.isolation_level = psycopg.IsolationLevel.READ_COMMITTED


def prepare_sink(connection: psycopg.Connection[Any]) -> None:
    # The locks of a task whose machine has vanished must not stop the next task for hours.
    connection.execute("SET idle_in_transaction_session_timeout = '60s'")
    # Offsets are committed after the rows, so a crash of the server must not take these back.
    if connection.execute("SHOW synchronous_commit").fetchone() == ("off",):
        connection.execute("SET synchronous_commit = on")
    connection.commit()
