"""Tests for the TLS options in a JDBC URL, with a server whose certificate isn't trusted."""

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.testing import SinkDriver
from tests.support.mariadb import MariaDb

pytestmark = pytest.mark.needs("mariadb-install-db")


def test_use_ssl_never_falls_back_to_an_unprotected_connection(mariadb: MariaDb) -> None:
    keys = mariadb.jdbc_keys()
    keys["connection.url"] += "?useSSL=true"
    with pytest.raises(ConnectError, match="TLS failed"):
        SinkDriver(SqlSink, keys, timeout_ms=60_000)
