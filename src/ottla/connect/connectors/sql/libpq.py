"""Options and error handling shared by all PostgreSQL connections."""

import os
import re
from collections.abc import Mapping
from typing import Any, Final

from ottla.connect.api.errors import ConnectError, Retry

_NO_FILE: Final = f"{os.devnull}/none"
_DEFAULTS: Final = {
    "application_name": "ottla",
    "client_encoding": "UTF8",
    "connect_timeout": "10",
    # Without these, a connection whose packets vanish would wait for hours.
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
_FROM_SERVER: Final = re.compile(r" failed: [^:]+:  ")
"""libpq puts two spaces between the server's severity and its message. Both can be in any language."""
_LASTING: Final = ("no password", "certificate", "invalid ")
"""Parts of libpq's own messages, which are in English."""
_RETRIABLE_STATES: Final = ("08", "40", "53", "57", "58", "55P03", "55006", "25006", "25P03")
"""Retriable SQLSTATEs: connections, deadlocks, resources, shutdowns, I/O, locks, failover, timeouts."""


def connection_options(options: Mapping[str, str]) -> dict[str, str]:
    """Return libpq's connection parameters, with the connectors' defaults filled in."""
    roots = {"sslrootcert": "system"} if options.get("sslmode") == "verify-full" else {}
    return {**_DEFAULTS, **roots, **options}


def connection_error(error: BaseException) -> ConnectError:
    """Return the error for a failed connection attempt. Its message can't contain record content."""
    line = str(error).partition("\n")[0]
    attempt = getattr(error, "pgconn", None)
    if attempt is not None and _FROM_SERVER.search(line):
        is_lasting = _accepts_others(attempt)
    else:
        is_lasting = any(part in line for part in _LASTING)
    reason = " ".join(line.split())
    if is_lasting:
        return ConnectError(f"PostgreSQL refuses the connection: {reason}")
    return Retry(f"PostgreSQL is not available: {reason}")


def _accepts_others(attempt: Any) -> bool:
    """Return whether the server refuses only this connection. While it starts or stops, it refuses all.

    libpq hides the SQLSTATE of a refusal, but its ping reads it. The ping blocks for at most 2 s.
    """
    from psycopg import conninfo, pq  # an optional package

    names = {"host": attempt.host, "port": attempt.port, "user": attempt.user, "dbname": attempt.db}
    options = connection_options({name: value.decode() for name, value in names.items()})
    return pq.PGconn.ping(conninfo.make_conninfo(**options | {"connect_timeout": "2"}).encode()) == pq.Ping.OK


def is_retriable(sqlstate: str | None) -> bool:
    """Return whether the same statement can succeed later.

    A missing SQLSTATE means that the connection has failed.
    """
    return sqlstate is None or sqlstate.startswith(_RETRIABLE_STATES)
