"""Options and error handling shared by all PostgreSQL connections."""

import ctypes
import os
import re
import select
import sys
from collections.abc import Mapping
from typing import Final

from ottla.connect.api.errors import ConnectError, Retry

MONEY_DECIMALS: Final = "SELECT scale(CAST(CAST(0 AS money) AS numeric))"
"""Selects the number of decimals that `money` has in the session's locale."""
_NO_FILE: Final = f"{os.devnull}/none"
_DEFAULTS: Final = {
    "application_name": "ottla",
    "client_encoding": "UTF8",
    "connect_timeout": "10",
    # Without these, a connection would hang for hours if its packets were silently dropped.
    "keepalives_idle": "15",
    "keepalives_interval": "5",
    "keepalives_count": "3",
    "tcp_user_timeout": "60000",
    # A connector must not use credentials from the worker's environment or home directory.
    "password": "",
    "passfile": _NO_FILE,
    "sslcert": _NO_FILE,
    "gssencmode": "disable",
}
_ONLY_SQLSTATE: Final = 3
"""libpq's `PQERRORS_SQLSTATE` verbosity level, which reduces server messages to `SEVERITY:  SQLSTATE`."""
_STATE: Final = re.compile(rb":  ([0-9A-Z]{5})$", re.MULTILINE)
_CONNECTED: Final = "00000"
_SILENT: Final = "08001"
_UNAUTHENTICATED: Final = "28P01"
_SILENCE_MS_MAX: Final = 5_000
_RETRIABLE_STATES: Final = ("08", "40", "53", "57", "58", "55P03", "55006", "25006", "25P03", "25P04")
"""SQLSTATEs worth retrying, covering connections, deadlocks, resources, shutdowns, I/O, locks, failover and
timeouts."""


def connection_options(options: Mapping[str, str]) -> dict[str, str]:
    """Return libpq's connection parameters, with the connectors' defaults filled in."""
    roots = {"sslrootcert": "system"} if options.get("sslmode") == "verify-full" else {}
    return {**_DEFAULTS, **roots, **options}


def connection_error(error: BaseException) -> ConnectError:
    """Convert a failed connection attempt into Retry or ConnectError.

    This blocks while it probes the server. The message is safe to show, since it can't contain record data.
    """
    reason = " ".join(str(error).partition("\n")[0].split())
    if _is_permanent(error):
        return ConnectError(f"PostgreSQL rejected the connection: {reason}")
    return Retry(f"PostgreSQL is not available: {reason}")


def _is_permanent(error: BaseException) -> bool:
    if not server_responds(error):
        return False

    state = _attempt(_options_of(error) | {"target_session_attrs": "any"})
    if state is None:  # the client rejected the server (e.g. its certificate), or the server just exited
        return server_responds(error)
    return state != _CONNECTED and not is_retriable(state)


def server_responds(error: BaseException) -> bool:
    """Return whether the server that we failed to connect to will respond to a client without credentials."""
    options = _options_of(error)
    address: dict[str, str] = {
        name: options[name] for name in ("host", "hostaddr", "port", "user", "dbname") if name in options
    }
    anonymous = connection_options(address) | {"sslrootcert": _NO_FILE}
    return bool(address) and _attempt(anonymous) not in (None, _SILENT)


def _options_of(error: BaseException) -> dict[str, str]:
    options = getattr(getattr(error, "pgconn", None), "info", ())
    return {option.keyword.decode(): option.val.decode() for option in options if option.val is not None}


def _attempt(options: Mapping[str, str]) -> str | None:
    """Try to connect, and return the SQLSTATE that the server sent, or None if it didn't send one.

    We drive libpq directly, because libpq only reveals a rejection's SQLSTATE at a particular verbosity, and
    psycopg can't set the verbosity before connecting.
    """
    from psycopg import conninfo, pq  # an optional dependency

    driver = sys.modules[pq.PGconn.__module__].__file__
    libpq = ctypes.CDLL(pq.misc.find_libpq_full_path() if pq.__impl__ == "python" else driver)
    connection = pq.PGconn.connect_start(conninfo.make_conninfo(**options).encode())

    try:
        libpq.PQsetErrorVerbosity(ctypes.c_void_p(connection.pgconn_ptr), _ONLY_SQLSTATE)
        step: int = pq.PollingStatus.WRITING
        while connection.status not in (pq.ConnStatus.OK, pq.ConnStatus.BAD):
            poll = select.poll()
            poll.register(
                connection.socket, select.POLLIN if step == pq.PollingStatus.READING else select.POLLOUT
            )
            if not poll.poll(_SILENCE_MS_MAX):
                return _SILENT
            step = connection.connect_poll()

        if connection.status == pq.ConnStatus.OK:
            return _CONNECTED
        states = [state.decode() for state in _STATE.findall(connection.error_message)]
        if connection.needs_password:
            states.append(_UNAUTHENTICATED)
        return max(states, key=is_retriable, default=None)  # libpq may try with and without TLS
    finally:
        connection.finish()


def is_retriable(sqlstate: str | None) -> bool:
    """Return whether the same statement could succeed if it were retried later.

    A missing SQLSTATE means that the connection has failed.
    """
    return sqlstate is None or sqlstate.startswith(_RETRIABLE_STATES)
