"""Recognizes errors that mean another system is unavailable, without importing any client libraries.

Outages are retried indefinitely. An error therefore must not count as an outage if a single record could
cause it every time. Examples are a constraint violation, a query or response that takes too long, and HTTP
status 500.
"""

import errno
import re
from collections.abc import Iterator
from typing import Final

from ottla.protocol.errors import ApiError, ErrorCode

_CONNECTION_ERRORS: Final = {
    "aiohttp": {"ClientConnectorError", "ConnectionTimeoutError", "ServerDisconnectedError"},
    "botocore": {"ConnectionError", "ConnectionClosedError"},
    "builtins": {"ConnectionError"},
    "elastic_transport": {"ConnectionError"},
    "httpx": {"NetworkError", "ConnectTimeout", "PoolTimeout", "RemoteProtocolError"},
    "kombu": {"OperationalError"},
    "pymongo": {"ConnectionFailure"},
    "redis": {"ConnectionError", "TimeoutError", "ClusterDownError", "ReadOnlyError"},
    "requests": {"ConnectionError"},
    "smtplib": {"SMTPConnectError", "SMTPServerDisconnected"},
    "socket": {"gaierror"},
    "sqlalchemy": {"DisconnectionError", "TimeoutError"},
    "ssl": {"SSLEOFError"},
    "urllib": {"ConnectTimeoutError"},
}
"""Exception class names by package. When Django and SQLAlchemy raise an error, they chain the database
driver's error as its cause."""
_OUTAGE_MESSAGES: Final = {
    ("asyncpg", "InterfaceError"): "^connection is closed",
    ("psycopg", "InterfaceError"): "^connection (already|is) closed",
    ("psycopg", "OperationalError"): "^(?!.*number of parameters)",  # anything but an oversized query
    ("requests", "RetryError"): "too many (429|502|503) error responses",  # it carries no response to check
    ("sqlalchemy", "PendingRollbackError"): "/(8s2b|e3q8)",  # after a lost connection or an OperationalError
}
"""Exception classes that only indicate an outage if their message matches a pattern."""
_ERRNOS: Final = (errno.ENETDOWN, errno.ENETUNREACH, errno.EHOSTDOWN, errno.EHOSTUNREACH, errno.ETIMEDOUT)
_WINDOWS_ERRORS: Final = (121, 1231, 1232)
"""The error codes that asyncio reports on Windows for a connection timeout, or an unreachable network or
host."""
_SQLSTATES: Final = ("08", "57P", "53100", "53300", "25006", "40001", "40P01")
"""SQLSTATE prefixes for a connection failure, a shutdown, a full disk, too many connections, a read-only
server after a failover, a serialization failure and a deadlock."""
_SQLITE_ERRORS: Final = ("SQLITE_BUSY", "SQLITE_CANTOPEN", "SQLITE_FULL", "SQLITE_IOERR")
_MYSQL_ERRORS: Final = (1040, 1053, 1213, 1927, 2002, 2003, 2005, 2006, 2013)
"""MySQL error codes for too many connections, a shutdown, a deadlock, and a killed, failed or lost
connection."""
_HTTP_STATUSES: Final = (429, 502, 503)
_NOT_OUTAGES: Final = (ErrorCode.CORRUPT_MESSAGE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
"""Kafka classifies these errors as retriable, but even a healthy cluster can return them every time."""


def causes(error: BaseException) -> list[BaseException]:
    """Return `error` and all of its explicit causes, such as errors chained with `raise ... from`.

    An error that was merely being handled at the time doesn't count, because the code may have recovered from
    it.
    """
    errors = [error]
    for current in errors:
        direct = [current.__cause__]
        if isinstance(current, OSError) and isinstance(reason := getattr(current, "reason", None), OSError):
            direct.append(reason)  # urllib doesn't use `raise ... from`
        if isinstance(current, BaseExceptionGroup):
            direct += current.exceptions
        errors += [cause for cause in direct if cause is not None and id(cause) not in map(id, errors)]
    return errors


def is_kafka_outage(error: BaseException) -> bool:
    """Return whether `error` or any of its causes indicates a broker or schema registry outage."""
    return any(map(_is_kafka_outage, causes(error)))


def is_connection_error(error: BaseException) -> bool:
    """Return whether `error` or one of its causes means that a database or another service is unavailable.

    This is the default rule for detecting outages. It recognizes errors from the standard library, the
    PostgreSQL, MySQL and SQLite drivers (even when wrapped by SQLAlchemy or Django), httpx, requests,
    aiohttp, redis, pymongo and boto3. Deadlocks, serialization failures and the HTTP statuses 429, 502 and
    503 also count as outages.

    Example:
        ```python
        def is_outage(error):
            return is_connection_error(error) and not isinstance(error, socket.gaierror)


        await consumer.process(notify, outage_errors=is_outage)
        ```
    """
    return any(map(_is_connection_error, causes(error)))


def has_outage_status(error: BaseException) -> bool:
    """Return whether `error` itself, regardless of its causes, carries HTTP status 429, 502 or 503."""
    try:
        return any(status in _HTTP_STATUSES for status in _http_statuses(error))
    except Exception:  # noqa: BLE001  # on an unrelated class, these attributes can mean or raise anything
        return False


def _http_statuses(error: BaseException) -> Iterator[object]:
    """Yield the values of the attributes in which HTTP libraries store the status."""
    yield getattr(error, "status", None)  # aiohttp and urllib
    response = getattr(error, "response", None)
    yield getattr(response, "status_code", None)  # httpx and requests
    if isinstance(response, dict):  # boto3
        yield response.get("ResponseMetadata", {}).get("HTTPStatusCode")


def _is_kafka_outage(error: BaseException) -> bool:
    if isinstance(error, ApiError):
        return error.code.retriable and error.code not in _NOT_OUTAGES
    names = {name for package, name in _classes(error) if package == "ottla"}
    if "RegistryError" in names:
        return bool(vars(error)["is_temporary"])
    return not names.isdisjoint({"CallTimedOut", "Disconnected"})


def _is_connection_error(error: BaseException) -> bool:
    classes = list(_classes(error))
    packages = {package for package, _ in classes}

    if packages & {"pymysql", "MySQLdb", "mysql", "asyncmy"}:
        return bool(error.args) and error.args[0] in _MYSQL_ERRORS
    if sqlstate := getattr(error, "sqlstate", None) or getattr(error, "pgcode", None):
        return str(sqlstate).startswith(_SQLSTATES)
    if "sqlite" in packages:
        return getattr(error, "sqlite_errorname", "").startswith(_SQLITE_ERRORS)

    for class_ in classes:
        if pattern := _OUTAGE_MESSAGES.get(class_):
            return re.search(pattern, str(error)) is not None

    return (
        any(name in _CONNECTION_ERRORS.get(package, ()) for package, name in classes)
        or (isinstance(error, OSError) and _is_unreachable(error))
        or has_outage_status(error)
    )


def _is_unreachable(error: OSError) -> bool:
    return (
        error.errno in _ERRNOS
        or getattr(error, "winerror", None) in _WINDOWS_ERRORS
        or isinstance(getattr(error, "reason", None), TimeoutError)  # urllib's connect timeout
        # Raised by asyncio after it has tried several addresses.
        or (type(error) is OSError and "Connect call failed" in str(error))
    )


def _classes(error: BaseException) -> Iterator[tuple[str, str]]:
    """Yield the package and name of each class in the error's MRO. `psycopg2` counts as `psycopg`."""
    for class_ in type(error).__mro__:
        yield class_.__module__.partition(".")[0].rstrip("0123456789"), class_.__name__
