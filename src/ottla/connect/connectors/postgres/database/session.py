"""A connection to PostgreSQL, for queries, for `COPY` or for replication."""

import asyncio
import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final, Self

import psycopg
from psycopg.pq import ExecStatus

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.sql.database import hang_detector
from ottla.connect.connectors.sql.libpq import connection_error, connection_options, is_retriable

_SETTINGS: Final = {
    # Pin down the text format of values.
    "DateStyle": "ISO",
    "TimeZone": "UTC",
    "IntervalStyle": "iso_8601",
    "bytea_output": "hex",
    "extra_float_digits": "3",
    "lc_monetary": "C",
    "standard_conforming_strings": "on",
    "search_path": "pg_catalog",
    # A snapshot can take a long time, and it must fail rather than silently skip rows.
    "statement_timeout": "0",
    "idle_in_transaction_session_timeout": "0",
    "row_security": "off",
    # Compiling a catalog query takes longer than running it.
    "jit": "off",
    # While it waits for a standby, the server answers every status with a warning. That traffic could keep
    # `read` from ever timing out.
    "client_min_messages": "error",
}
_PROBE_LOCK_MS: Final = 200
_BATCH_BYTES: Final = 4 * 1024 * 1024
_log: Final = logging.getLogger("ottla.connect")


def identifier(*names: str) -> str:
    return ".".join('"' + name.replace('"', '""') + '"' for name in names)


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


class TableUnavailable(ConnectError):
    """A statement on one table failed, but the connection still works."""

    def __init__(self, message: str, *, is_busy: bool) -> None:
        super().__init__(message)
        self.is_busy = is_busy
        """Whether the statement timed out, usually while waiting for a lock."""


class Session:
    """A PostgreSQL connection.

    Its methods raise Retry if PostgreSQL is down or hung, and ConnectError for any other failure.
    """

    def __init__(self, connection: psycopg.AsyncConnection[Any], arguments: Mapping[str, Any]) -> None:
        self._connection = connection
        self._pq = connection.pgconn
        self._backend = hang_detector.Backend(connection, arguments)
        self._silent_s = 0.0
        self._is_unchecked = self._pq.parameter_status(b"server_encoding") == b"SQL_ASCII"
        self.pid = self._backend.pid
        self.version = connection.info.server_version // 10_000
        self.is_copying = False

    @classmethod
    async def connect(
        cls, options: Mapping[str, str], *, is_replication: bool = False, keeps_defaults: bool = False
    ) -> Self:
        """Connect. With `keeps_defaults`, the session has the database's own settings instead of ours."""
        arguments: dict[str, Any] = connection_options(options)
        if not keeps_defaults:
            arguments["options"] = " ".join(f"-c {name}={value}" for name, value in _SETTINGS.items())
        if is_replication:
            arguments["replication"] = "database"

        try:
            session = cls(
                await psycopg.AsyncConnection.connect(autocommit=True, prepare_threshold=None, **arguments),
                arguments,
            )
        except psycopg.Error as error:
            raise await asyncio.to_thread(connection_error, error) from None

        # This can't be in `_SETTINGS`, because an older server would refuse the connection.
        if session.version >= 17 and not keeps_defaults:
            try:
                await session.query("SET transaction_timeout = 0")
            except BaseException:
                await session.aclose()
                raise
        return session

    async def query(self, statement: str, *parameters: Any) -> list[Any]:
        watching = asyncio.create_task(self._watch())
        try:
            with _translate_errors():
                cursor = await self._connection.execute(statement.encode(), parameters or None)
                return await cursor.fetchall() if cursor.description else []
        finally:
            watching.cancel()

    async def probe(self, statement: str, *parameters: Any) -> list[Any]:
        """Run a statement on one table, using a short lock timeout so that other tables aren't delayed.

        Raises TableUnavailable if the statement fails.
        """
        await self.query(f"BEGIN; SET LOCAL lock_timeout = {_PROBE_LOCK_MS}")
        try:
            rows = await self.query(statement, *parameters)
        except ConnectError as error:
            await self.query("ROLLBACK")  # raises Retry if the connection is the cause
            raise TableUnavailable(str(error), is_busy=isinstance(error, Retry)) from None
        await self.query("COMMIT")
        return rows

    async def start_copy(self, command: str) -> None:
        """Start a command that makes the server stream messages, such as COPY or START_REPLICATION."""
        if self._is_unchecked:  # otherwise one invalid UTF-8 byte would abort the command
            await self.query("SET client_encoding = 'SQL_ASCII'")

        with _translate_errors():
            self._pq.send_query(command.encode())
            self.is_copying = True
            await self._check_result()

    async def read(self, count_max: int, timeout_s: float) -> list[bytes]:
        """Return the messages that have arrived, waiting for one if there aren't any yet.

        `is_copying` becomes False after the last message.
        """
        messages: list[bytes] = []
        size = 0
        may_wait = True

        with _translate_errors():
            while len(messages) < count_max and size < _BATCH_BYTES:
                length, data = self._pq.get_copy_data(1)
                if length == 0:
                    self._pq.consume_input()
                    length, data = self._pq.get_copy_data(1)
                if length > 0:
                    messages.append(bytes(data))
                    size += length
                elif length < 0:
                    self.is_copying = False
                    while await self._check_result():
                        pass
                    if self._is_unchecked:
                        await self.query("RESET client_encoding")
                    break
                elif messages or not may_wait:
                    break
                else:
                    may_wait = await self._wait(timeout_s)
        return messages

    def send(self, message: bytes) -> None:
        with _translate_errors():
            self._pq.put_copy_data(message)
            self._pq.flush()

    async def aclose(self) -> None:
        await self._connection.close()

    async def _check_result(self) -> bool:
        while self._pq.flush() or self._pq.is_busy():
            await self._wait(0.1)
            self._pq.consume_input()

        result = self._pq.get_result()
        if result is not None and result.status == ExecStatus.FATAL_ERROR:
            raise psycopg.errors.error_from_result(result)
        return result is not None

    async def _wait(self, timeout_s: float) -> bool:
        loop = asyncio.get_running_loop()
        readable = asyncio.Event()
        socket = self._pq.socket
        loop.add_reader(socket, readable.set)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await readable.wait()
        finally:
            loop.remove_reader(socket)

        self._silent_s = 0 if readable.is_set() else self._silent_s + timeout_s
        if self._silent_s >= hang_detector.SILENCE_S:
            await self._disconnect_if_hung()
        return readable.is_set()

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(hang_detector.SILENCE_S)
            await self._disconnect_if_hung()

    async def _disconnect_if_hung(self) -> None:
        self._silent_s = 0
        if await asyncio.to_thread(self._backend.is_working) or self._connection.closed:
            return
        if not hang_detector.has_input(self._pq.socket):
            _log.warning("PostgreSQL process %d is not responding. Closing its connection.", self.pid)
            hang_detector.disconnect(self._pq.socket)


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except psycopg.Error as error:
        state = error.sqlstate
        if state is None:
            raise Retry("The connection to PostgreSQL was lost.") from None

        may_quote_values = state.startswith(("22", "23", "P0"))
        reason = type(error).__name__ if may_quote_values else error.diag.message_primary
        kind = Retry if is_retriable(state) and state not in ("25006", "53400") else ConnectError
        raise kind(f"PostgreSQL reports: {reason} (SQLSTATE {state}).") from None
