"""Distinguishes a hung PostgreSQL server from a slow one.

libpq has no response timeout, and TCP doesn't notice when a server or proxy hangs. A fixed timeout would also
abort statements that are merely slow. Instead, after a period of silence, we open a second connection and
check whether the backend process is still working.
"""

import os
import select
import socket
from collections.abc import Generator, Mapping
from contextlib import closing, suppress
from typing import Any, Final, Self

import psycopg

from ottla.client.runtime.ports import current_ports
from ottla.connect.connectors.sql.libpq import server_responds

SILENCE_S: float = 60
_CHECK_TIMEOUT_S: Final = 10
_IS_WORKING: Final = """
    SELECT FROM pg_stat_activity
    WHERE coalesce(wait_event, '') NOT IN ('ClientRead', 'ClientWrite') AND pid <> pg_backend_pid()
        AND CASE WHEN pg_backend_pid() = %(own_pid)s THEN pid = %(pid)s
            ELSE usename = session_user AND application_name = current_setting('application_name') END
"""
"""The query that checks whether our backend process is working.

A connection pooler reports fake process ids. In that case, the query accepts any backend with our user and
application name.
"""


class Backend:
    """The PostgreSQL process that serves a connection."""

    def __init__(self, connection: psycopg.BaseConnection[Any], arguments: Mapping[str, Any]) -> None:
        info = connection.info
        self.pid = info.backend_pid
        address = {"host": info.host, "hostaddr": info.hostaddr, "port": info.port}
        self._arguments = {
            name: value for name, value in arguments.items() if name != "replication"
        } | address

    def is_working(self) -> bool:
        """Return False if the backend is gone or idle, or the server doesn't respond. This call blocks."""
        try:
            with closing(WatchedConnection.open(self._arguments, _CHECK_TIMEOUT_S)) as connection:
                pids = {"pid": self.pid, "own_pid": connection.info.backend_pid}
                return connection.execute(_IS_WORKING, pids).rowcount > 0
        except psycopg.Error as error:  # a rejection (e.g. too many connections) is a sign of life
            return error.sqlstate is not None or server_responds(error)


class WatchedConnection(psycopg.Connection[Any]):
    """A connection that closes itself when its server hangs."""

    timeout_s: int | None
    backend: Backend

    @classmethod
    def open(cls, arguments: Mapping[str, Any], timeout_s: int | None) -> Self:
        """Open a connection.

        If `timeout_s` is given, that fixed timeout replaces hang detection. A value of 0 disables both.
        """
        connection = cls.connect(**arguments)
        connection.backend = Backend(connection, arguments)
        connection.timeout_s = timeout_s
        return connection

    def wait(self, gen: Any, *arguments: Any, **options: Any) -> Any:
        return super().wait(gen if self.timeout_s == 0 else self._watched(gen), *arguments, **options)

    def _watched(self, steps: Generator[Any, Any, Any]) -> Generator[Any, Any, Any]:
        """Wrap a psycopg generator to detect hangs.

        Psycopg resumes the generator periodically, sending a true value if the socket is ready.
        """
        now_s = current_ports().wall_s
        ready = None
        ready_s = now_s()
        while True:
            try:
                awaited = steps.send(ready)
            except StopIteration as end:
                return end.value

            if not (ready := (yield awaited)):
                if abs(now_s() - ready_s) < (self.timeout_s or SILENCE_S):
                    continue
                if self.timeout_s or not (self.backend.is_working() or has_input(self.fileno())):
                    self.close()
                    raise psycopg.errors.ConnectionTimeout
            ready_s = now_s()


def has_input(descriptor: int) -> bool:
    """Return whether a socket has data to read, such as a response that arrived during `is_working`."""
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    return bool(poll.poll(0))


def disconnect(descriptor: int) -> None:
    """Shut a socket down, so that every call waiting on it fails. Its owner must still close it."""
    with socket.socket(fileno=os.dup(descriptor)) as copy, suppress(OSError):  # may be disconnected already
        copy.shutdown(socket.SHUT_RDWR)
