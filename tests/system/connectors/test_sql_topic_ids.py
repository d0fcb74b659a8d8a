"""The SQL sink adds topic ids to an offsets table without them, in PostgreSQL and MariaDB."""

import pytest

from ottla.connect import ConnectError
from tests.connect.connectors.sql.sink.test_topic_ids import FORMAT_1
from tests.support.mariadb import MariaDb
from tests.support.postgres import Database
from tests.system.connectors.test_sql import sink_of

KEYS = {"offsets_table": "offsets", "topics": "t"}
TABLES = (FORMAT_1, "insert into offsets values ('test', 't', 0, 1, 'test')", "create table t (n int)")


def check_resumes(database: Database | MariaDb, **keys: object) -> None:
    with sink_of(database, **KEYS, **keys) as sink:
        sink.write({"n": 1}, {"n": 2})
    assert list(database.execute("select n, next_offset, topic_id from t, offsets")) == [(2, 2, "id-of-t")]


@pytest.mark.needs("postgres")
def test_postgres_gets_the_column(database: Database) -> None:
    database.execute("; ".join(TABLES))
    check_resumes(database)


@pytest.mark.needs("mariadb-install-db")
def test_mariadb_gets_the_column(mariadb: MariaDb) -> None:
    mariadb.execute(*TABLES)
    check_resumes(mariadb)


@pytest.mark.needs("postgres")
def test_a_user_who_may_not_alter_the_table_is_given_the_statement(database: Database) -> None:
    user = f"writer_{database.name}"
    database.execute(
        "; ".join([*TABLES, f"create user {user} password 'p'", f"grant all on t, offsets to {user}"])
    )
    login = {"connection_user": user, "connection_password": "p"}
    with pytest.raises(ConnectError, match="owner, run: ") as raised:
        check_resumes(database, **login)

    database.execute(str(raised.value).partition("run: ")[2])
    check_resumes(database, **login)
