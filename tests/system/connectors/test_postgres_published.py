"""Tests that CDC finds the same tables as the `pg_publication_tables` view, without waiting for locks."""

import asyncio
from contextlib import aclosing
from itertools import product

import pytest

from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.publication import published_tables
from ottla.connect.connectors.postgres.database.session import Session
from tests.support.postgres import Database

pytestmark = pytest.mark.needs("postgres")
TABLES = """
    create schema app; create table plain (id int, a int); create table child () inherits (plain);
    create unlogged table scratch (like plain); create view seen as table plain;
    create table root (like plain) partition by list (id);
    create table app.middle partition of root for values in (1, 2) partition by list (id);
    create table leaf partition of app.middle for values in (1);
    create unlogged table volatile partition of root for values in (3);
    create table app.rest partition of root default
"""
CONTENTS = [
    "",
    "for all tables",
    "for table plain",
    "for table only plain (id) where (id > 0)",
    "for table root",
    "for table app.middle",
    "for table leaf (id) where (id > 0)",
    "for table root, leaf where (id > 0)",
    "for tables in schema app",
    "for tables in schema public",
    "for tables in schema app, table root",
    "for tables in schema public, table plain where (id > 0)",
]
VIEW = """
    select distinct tablename, attnames, rowfilter is not null from pg_publication_tables
    where pubname = %s order by 1
"""


async def found(database: Database, publication: str) -> list[tuple[str, list[str], bool]]:
    keys = database.capture_keys() | {"topic.prefix": "db", "publication.name": publication}
    config = CaptureConfig.from_properties(keys)
    async with aclosing(await Session.connect(config.libpq_options())) as session:
        await session.query("set lock_timeout = 1000")
        tables = await published_tables(session, config)
    return sorted((table.name, table.columns or ["id", "a"], bool(table.filter_oid)) for table in tables)


def test_locked_tables_are_found_in_every_kind_of_publication(database: Database) -> None:
    database.execute(TABLES)
    for number, (content, via_root) in enumerate(product(CONTENTS, (False, True))):
        statement = f"create publication p{number} {content} with (publish_via_partition_root = {via_root})"
        database.execute(statement)
        expected = database.execute(VIEW, f"p{number}")
        with database.connect() as migration:
            migration.execute("lock table plain, root")
            assert asyncio.run(found(database, f"p{number}")) == expected, statement
