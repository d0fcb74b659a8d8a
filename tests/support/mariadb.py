"""A MariaDB server for tests, five hours behind UTC. Tests need the mark `needs("mariadb-install-db")`."""

import getpass
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from uuid import uuid4

import pymysql

from tests.support.oracle.ports import free_ports
from tests.support.postgres import PASSWORD, USER
from tests.support.waiting import wait_until


@dataclass
class MariaDb:
    """One database of the server."""

    port: int
    name: str

    def connect(self, **options: Any) -> Any:
        login = {"host": "127.0.0.1", "port": self.port, "user": USER, "password": PASSWORD}
        return pymysql.connect(database=self.name, ssl_disabled=True, **login, **options)

    def execute(self, *statements: str) -> list[Any]:
        """Run statements in a new session in UTC, and return the rows of the last."""
        with self.connect(autocommit=True) as connection:
            cursor = connection.cursor()
            for statement in ("set time_zone = '+00:00'", *statements):
                cursor.execute(statement)
            return list(cursor.fetchall())

    def database(self) -> "MariaDb":
        """Create an empty database on the same server."""
        name = f"test_{uuid4().hex}"
        self.execute(f"create database {name} character set utf8mb4")
        return MariaDb(self.port, name)

    def jdbc_keys(self) -> dict[str, str]:
        url = f"jdbc:mariadb://127.0.0.1:{self.port}/{self.name}"
        return {"connection.url": url, "connection.user": USER, "connection.password": PASSWORD}


@contextmanager
def mariadb_server() -> Iterator[MariaDb]:
    """Start a server, and yield its system database."""
    (port,) = free_ports(1)
    system = MariaDb(port, "mysql")

    def is_ready() -> bool:
        with suppress(pymysql.OperationalError):
            return bool(system.execute("select 1"))
        return False

    with tempfile.TemporaryDirectory(prefix="mariadb-") as name:
        directory = Path(name)
        (directory / "init.sql").write_text(f"grant all on *.* to {USER}@'%' identified by '{PASSWORD}';\n")
        options = ["--no-defaults", f"--datadir={directory}/data", "--skip-name-resolve"]
        options += ["--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0", "--debug-no-sync"]
        subprocess.run(["mariadb-install-db", *options, "--skip-test-db"], check=True, capture_output=True)
        options += [f"--user={getpass.getuser()}", f"--port={port}", "--bind-address=127.0.0.1"]
        options += ["--socket=socket", f"--init-file={directory}/init.sql", "--default-time-zone=-05:00"]
        program = shutil.which("mariadbd", path=f"{os.environ['PATH']}:/usr/sbin") or "mariadbd"
        log = directory / "log"
        with log.open("wb") as file, subprocess.Popen([program, *options], stderr=file) as server:
            try:
                wait_until(is_ready, "MariaDB", interval_s=0.05, details=log.read_text)
                yield system
            finally:
                server.kill()
