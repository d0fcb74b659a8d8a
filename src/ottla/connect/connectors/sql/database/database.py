"""A task's database connection, and the settings that the source and sink share."""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import sqlalchemy as sa
from sqlalchemy import exc

from ottla.config.config_exception import invalid
from ottla.config.settings import HIDDEN, Configurable, Secret, setting
from ottla.connect.api.errors import ConnectError, DataError, Retry
from ottla.connect.api.task import ConnectorTask
from ottla.connect.connectors.sql.database import mysql_session
from ottla.connect.connectors.sql.database.mysql_options import pymysql_arguments
from ottla.connect.connectors.sql.database.urls import Address, parse_url
from ottla.connect.connectors.sql.errors import translated
from ottla.connect.connectors.sql.libpq import connection_error, connection_options
from ottla.connect.values.time_zones import time_zone
from ottla.extras import install_advice


class DatabaseConfig(Configurable):
    """Settings for connecting to the database."""

    connection_url: str = setting(syntax="JDBC", importance="HIGH")
    """The database's JDBC URL: `jdbc:postgresql://HOST:PORT/DATABASE`, `jdbc:mysql://HOST:PORT/DATABASE` or
    `jdbc:sqlite:FILE`."""
    connection_user: str | None = setting(default=None, importance="HIGH")
    """The user to connect as."""
    connection_password: Secret | None = setting(default=None, importance="HIGH")
    """The password for `connection.user`."""
    dialect_name: str = setting(default="", importance="LOW")
    """The SQL dialect, such as `PostgreSqlDatabaseDialect`. If set, it must match `connection.url`."""
    db_timezone: str | None = setting(default=None, check=time_zone)
    """The time zone of columns and values without one, such as `Europe/Madrid` or `UTC`. The task fails if it
    has to convert such a time and this isn't set."""

    def address(self) -> Address:
        """Parse the connection settings, raising ConfigException if they are invalid."""
        try:
            address = parse_url(self.connection_url)
        except ValueError as error:
            raise invalid("connection.url", HIDDEN, str(error)) from None

        dialect = self.dialect_name.rpartition(".")[2].lower().removesuffix("databasedialect")
        if dialect not in ("", "generic", address.dialect):
            raise invalid(
                "dialect.name", self.dialect_name, "connection.url refers to a different kind of database"
            )

        if self.connection_user:
            address.options["user"] = self.connection_user
        if self.connection_password:
            address.options["password"] = self.connection_password.value
        return address


class Database:
    """A database connection that is opened on demand, and reopened after a failure."""

    def __init__(self, address: Address, task: ConnectorTask, *, is_source: bool) -> None:
        for path in address.files:
            if not task.allows(path):
                raise ConnectError(
                    f"connection.url names {path}, which is not in the worker's allowed.paths."
                )

        self.dialect = address.dialect
        self._is_source = is_source
        self._engine = _engine(address, is_source)
        self._connection: sa.Connection | None = None
        self._file = Path(address.database).absolute() if self.dialect == "sqlite" else None
        self._inode: int | None = None

    @contextmanager
    def transaction(self) -> Iterator[sa.Connection]:
        """Run the block in a transaction. Database errors become Retry, DataError or ConnectError."""
        if self._file is not None and (inode := _inode(self._file)) != self._inode:
            self._inode = inode
            self.close()  # SQLite would keep using a file that was deleted or replaced
        connection = self._connection = self._connection or self._connect()
        if self._file is not None and self._inode is None:
            self._inode = _inode(self._file)

        try:
            with connection.begin():
                yield connection
        except exc.SQLAlchemyError as error:
            meaning = translated(error, self.dialect)
            if self._is_source and getattr(getattr(error, "orig", None), "sqlstate", None) == "25006":
                meaning = ConnectError("A source's query must be read-only.")
            if not isinstance(meaning, DataError):
                self.close()
            raise meaning from None
        except (UnicodeError, OverflowError) as error:
            self.close()
            raise DataError(f"The database driver can't send a value: {type(error).__name__}.") from None

    def close(self) -> None:
        connection = self._connection
        self._connection = None
        if connection is not None:
            with suppress(exc.DBAPIError):  # the connection may already be broken
                connection.close()

    def _connect(self) -> sa.Connection:
        try:
            return self._engine.connect()
        except exc.DBAPIError as error:
            if self.dialect == "postgresql":
                raise connection_error(error.orig or error) from None
            if any(sign in str(error.orig) for sign in ("CERTIFICATE_VERIFY_FAILED", "SSL is required")):
                raise ConnectError(f"TLS failed: {error.orig}. Check sslMode and sslrootcert.") from None
            meaning = translated(error, self.dialect)
            kind = Retry if isinstance(meaning, Retry) else ConnectError
            raise kind(f"{meaning} Check connection.url and the credentials.") from None


def _engine(address: Address, is_source: bool) -> sa.Engine:
    options: dict[str, Any] = {"poolclass": sa.NullPool, "hide_parameters": True}
    if address.dialect == "sqlite":
        path = Path(address.database).absolute()
        return sa.create_engine("sqlite://", creator=lambda: _open_sqlite(path, is_source), **options)

    url = sa.URL.create(address.driver, database=address.database or None)
    try:
        if address.dialect == "mysql":
            engine = sa.create_engine(url, connect_args=_mysql_arguments(address), **options)
            sa.event.listen(engine, "connect", lambda raw, _: mysql_session.prepare(raw, is_source=is_source))
            return engine
        # psycopg is optional
        from ottla.connect.connectors.sql.database import hang_detector, postgres_session
    except ModuleNotFoundError as error:
        extra = "mysql" if address.dialect == "mysql" else "postgres"
        raise ConnectError(f"The package {error.name} is missing. {install_advice(extra)}") from None

    arguments = connection_options(address.options)
    timeout_s = int(arguments.pop("socket_timeout")) if "socket_timeout" in arguments else None
    engine = sa.create_engine(url, connect_args=arguments, use_native_hstore=False, **options)
    sa.event.listen(
        engine,
        "do_connect",
        lambda *arguments: hang_detector.WatchedConnection.open(arguments[-1], timeout_s),
    )
    prepare = postgres_session.prepare_source if is_source else postgres_session.prepare_sink
    sa.event.listen(engine, "connect", lambda connection, _: prepare(connection))
    return engine


def _open_sqlite(path: Path, is_source: bool) -> sqlite3.Connection:
    connection = sqlite3.connect(f"{path.as_uri()}?mode={'rw' if is_source else 'rwc'}", uri=True)
    connection.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)  # a statement must not reach other files
    connection.text_factory = _text_or_bytes
    return connection


def _text_or_bytes(data: bytes) -> str | bytes:
    """Decode UTF-8, returning invalid data as bytes.

    This way, only one record fails instead of the whole query.
    """
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def _inode(path: Path) -> int | None:
    try:
        return path.stat().st_ino
    except OSError:
        return None


def _mysql_arguments(address: Address) -> dict[str, Any]:
    return pymysql_arguments(address.options) | {"read_timeout": 600, "write_timeout": 600}
