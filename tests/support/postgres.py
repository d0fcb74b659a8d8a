"""A PostgreSQL server for tests. Tests that use it need the mark `needs("postgres")`."""

import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any, Final

from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

USER: Final = "ottla"
PASSWORD: Final = "s3cret-of-the-database"
_ALWAYS: Final = ("listen_addresses=127.0.0.1", "unix_socket_directories=", "fsync=off")
_NUMBERS: Final = count()
"""Numbers the databases of all servers, because tests name topics after them."""
_SETTINGS: Final = (
    "wal_level=logical",
    "max_prepared_transactions=2",
    "max_replication_slots=50",
    "max_wal_senders=30",
    "shared_buffers=32MB",
)


def programs() -> Path | None:
    """Return the folder with `initdb` and `postgres`. Debian does not put it into PATH."""
    found = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    return Path(found).resolve().parent if found else None


def newest_programs() -> Path:
    """Return the folder of PostgreSQL 18, for tests with the mark `needs("postgres18")`."""
    return Path(str(shutil.which("postgres18"))).resolve().parent


def has_extension(name: str) -> bool:
    if (folder := programs()) is None:
        return False
    shared = subprocess.check_output([folder / "pg_config", "--sharedir"], text=True).strip()
    return Path(shared, "extension", f"{name}.control").exists()


def pgbouncer_program() -> str | None:
    return shutil.which("pgbouncer") or shutil.which("pgbouncer", path="/usr/sbin")


FINDERS: Final[dict[str, Callable[[], object]]] = {
    "postgres": programs,
    "pg_partman": lambda: has_extension("pg_partman"),
    "pgbouncer": pgbouncer_program,
}
"""For each need of a test, a function whose result is true if it is installed."""


@dataclass
class Database:
    """One database of the server."""

    port: int
    name: str

    def connect(self, **options: Any) -> Any:
        import psycopg  # suites.py imports this module

        login = {"host": "127.0.0.1", "port": self.port, "user": USER, "password": PASSWORD}
        return psycopg.connect(**{"dbname": self.name, **login, **options})

    def execute(self, statement: str, *parameters: Any) -> list[tuple[Any, ...]]:
        """Run statements in one transaction of a new connection, and return the rows of the first."""
        with self.connect(autocommit=True) as connection:
            cursor = connection.execute(statement, parameters or None)
            return list(cursor.fetchall()) if cursor.description else []

    def jdbc_keys(self, port: int | None = None) -> dict[str, str]:
        """Return the keys with which the SQL connectors connect."""
        url = f"jdbc:postgresql://127.0.0.1:{port or self.port}/{self.name}"
        return {"connection.url": url, "connection.user": USER, "connection.password": PASSWORD}

    def capture_keys(self, port: int | None = None) -> dict[str, str]:
        """Return the keys with which change capture connects."""
        keys = {"hostname": "127.0.0.1", "port": str(port or self.port), "user": USER, "password": PASSWORD}
        return {f"database.{key}": text for key, text in keys.items()} | {"database.dbname": self.name}


class Postgres:
    """A server that requires a password. It keeps its data and its port when it is killed."""

    def __init__(self, directory: Path, settings: Sequence[str], folder: Path | None) -> None:
        self._programs = folder or programs()
        self.directory = directory
        self._settings = (*_ALWAYS, *settings)
        (self.port,) = free_ports(1)
        self._process: subprocess.Popen[bytes] | None = None
        (directory / "password").write_text(PASSWORD)
        if os.geteuid() == 0:
            shutil.chown(directory, "nobody")
        options = [
            "-U",
            USER,
            "--pwfile=password",
            "-A",
            "password",
            "-E",
            "UTF8",
            "--no-locale",
            "--no-sync",
        ]
        assert self._run("initdb", *options).wait() == 0, self.log

    @property
    def log(self) -> str:
        return (self.directory / "log").read_text()

    def database(self) -> Database:
        """Create an empty database."""
        name = f"test_{next(_NUMBERS)}"
        Database(self.port, "postgres").execute(f"create database {name}")
        return Database(self.port, name)

    def enable_tls(self, key_and_certificate: Path) -> None:
        path = self.directory / "server.pem"
        shutil.copy(key_and_certificate, path)
        path.chmod(0o600)
        os.chown(path, (self.directory / "data").stat().st_uid, -1)
        self.stop()
        with (self.directory / "data/postgresql.conf").open("a") as file:
            file.write(f"ssl = on\nssl_cert_file = '{path}'\nssl_key_file = '{path}'\n")
        self.start()

    def stop(self) -> None:
        """Shut down in order, as `pg_ctl stop` does."""
        if self._process is not None:
            self._process.send_signal(signal.SIGINT)
            self._process.wait(60)

    def start(self) -> None:
        import psycopg

        def is_ready() -> bool:
            if self._process is None or self._process.poll() is not None:  # old processes were still ending
                self._process = self._run(
                    "postgres", f"--port={self.port}", *(f"--{each}" for each in self._settings)
                )
            with suppress(psycopg.OperationalError):
                return bool(Database(self.port, "postgres").execute("select 1"))
            return False

        wait_until(is_ready, "PostgreSQL", interval_s=0.05, details=lambda: self.log[-2_000:])

    def kill(self) -> None:
        """End all its processes without a checkpoint, as a crash does."""
        if self._process is not None:
            self._process.send_signal(signal.SIGQUIT)
            self._process.wait()

    def configure(self, **settings: str) -> None:
        database = Database(self.port, "postgres")
        for name, value in settings.items():
            database.execute(f"alter system set {name} = '{value}'")
        database.execute("select pg_reload_conf()")

    def take_disk_snapshot(self) -> Path:
        """Return a copy of the data. Unlike a base backup, it has the replication slots."""
        self.kill()
        subprocess.run(["cp", "-a", "data", "snapshot"], cwd=self.directory, check=True)
        self.start()
        return self.directory / "snapshot"

    def restart_with(self, data: Path) -> None:
        self.kill()
        shutil.rmtree(self.directory / "data")
        data.rename(self.directory / "data")
        self.start()

    def follow(self, primary: "Postgres") -> None:
        """Become a synchronous standby, which also synchronizes the failover slots."""
        self.kill()
        shutil.rmtree(self.directory / "data")
        address = f"host=127.0.0.1 port={primary.port} user={USER} password={PASSWORD} dbname=postgres"
        options = ["--write-recovery-conf", "--create-slot", "--slot=south", "--checkpoint=fast", "--no-sync"]
        assert self._run("pg_basebackup", "-d", address, *options).wait() == 0, self.log
        self.start()
        self.configure(hot_standby_feedback="on", sync_replication_slots="on")
        primary.configure(synchronized_standby_slots="south", synchronous_standby_names="walreceiver")

    def fail_over_to(self, standby: "Postgres") -> None:
        """Crash, promote the standby, and give it this server's port."""
        self.kill()
        Database(standby.port, "postgres").execute("select pg_promote()")
        standby.stop()
        self.restart_with(standby.directory / "data")

    def _run(self, program: str, *arguments: str) -> "subprocess.Popen[bytes]":
        user = "nobody" if os.geteuid() == 0 else None  # the server refuses to run as root
        with (self.directory / "log").open("ab") as log:
            command = [f"{self._programs}/{program}", "-D", "data", *arguments]
            return subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log, user=user)


@contextmanager
def frozen(pid: int) -> Iterator[None]:
    """Stop a process of the server. Its connection stays open."""
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@contextmanager
def postgres_server(settings: Sequence[str] = _SETTINGS, *, folder: Path | None = None) -> Iterator[Postgres]:
    """Start the server in `folder`. Its data is not below pytest's directory, which its user can't enter."""
    with tempfile.TemporaryDirectory(prefix="postgres-", dir="/tmp") as directory:
        server = Postgres(Path(directory), settings, folder)
        try:
            server.start()
            yield server
        finally:
            server.kill()


@contextmanager
def pgbouncer(database: Database) -> Iterator[Database]:
    """Provide a database through PgBouncer, whose clients share one connection, a transaction at a time."""
    import psycopg

    def is_ready() -> bool:
        with suppress(psycopg.OperationalError):
            return bool(pooled.execute("select 1"))
        return False

    pooled = Database(free_ports(1)[0], database.name)
    with tempfile.TemporaryDirectory(prefix="pgbouncer-", dir="/tmp") as directory:
        Path(directory).chmod(0o755)
        Path(directory, "users").write_text(f'"{USER}" "{PASSWORD}"')
        Path(directory, "ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={database.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {pooled.port}\nunix_socket_dir =\nauth_type = plain\nauth_file = users\n"
            "pool_mode = transaction\ndefault_pool_size = 1\n"
        )
        user = "nobody" if os.geteuid() == 0 else None
        with subprocess.Popen([str(pgbouncer_program()), "-q", "ini"], cwd=directory, user=user) as process:
            try:
                wait_until(is_ready, "PgBouncer")
                yield pooled
            finally:
                process.kill()
