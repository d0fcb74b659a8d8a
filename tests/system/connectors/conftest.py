from collections.abc import Iterator

import pytest

from tests.support.postgres import Database, Postgres, postgres_server


@pytest.fixture(scope="session")
def postgres() -> Iterator[Postgres]:
    with postgres_server() as server:
        yield server


@pytest.fixture
def database(postgres: Postgres) -> Database:
    """An empty database of PostgreSQL."""
    return postgres.database()
