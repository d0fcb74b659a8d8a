"""Migrations run by Django, Alembic, pg_repack and pg_partman, and migrations run through PgBouncer."""

import os
import subprocess
from collections.abc import Callable
from functools import partial
from typing import Any

import django
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from django.conf import settings
from django.db import migrations, models
from django.db.migrations.state import ModelState, ProjectState
from django.db.utils import ConnectionHandler

from tests.support.postgres import PASSWORD, USER, Database, pgbouncer
from tests.system.connectors.copies.migrations import ONLY_INSERTS, Migration

TABLE = "create table t (id int primary key, a varchar(20), n int not null default 0)"
PARTMAN = f"""{TABLE} partition by range (id);
    create extension if not exists pg_partman schema public;
    select public.create_parent(current_schema || '.t', 'id', 'native', '5', p_premake := 2)"""


def _django(operation: Any, database: Database, schema: str) -> None:
    if not settings.configured:
        settings.configure(LOGGING_CONFIG=None)
        django.setup(set_prefix=False)
    fields = [
        ("id", models.IntegerField(primary_key=True)),
        ("a", models.CharField(max_length=20, null=True)),
        ("n", models.IntegerField(db_default=0)),
    ]
    state = ProjectState()
    state.add_model(ModelState("app", "T", fields, {"db_table": "t", "indexes": [], "constraints": []}))
    login = {"HOST": "127.0.0.1", "PORT": database.port, "USER": USER, "PASSWORD": PASSWORD}
    options = {"ENGINE": "django.db.backends.postgresql", "OPTIONS": {"options": f"-c search_path={schema}"}}
    connection = ConnectionHandler({"default": {"NAME": database.name, **login, **options}})["default"]
    migration = migrations.Migration("change", "app")
    migration.operations = [operation]
    with connection.schema_editor(atomic=False) as editor:
        migration.apply(state, editor)
    connection.close()


def _alembic(change: Callable[[Any], object], database: Database, schema: str) -> None:
    connect = partial(database.connect, options=f"-c search_path={schema}")
    engine = sa.create_engine("postgresql+psycopg://", creator=connect, poolclass=sa.NullPool)
    with engine.begin() as connection:
        change(Operations(MigrationContext.configure(connection)))


def _recreate(op: Any) -> None:
    with op.batch_alter_table("t", recreate="always") as batch:
        batch.add_column(sa.Column("b", sa.Integer))


def _repack(options: list[str], database: Database, schema: str) -> None:
    database.execute("create extension if not exists pg_repack")
    login = ["-h", "127.0.0.1", "-p", str(database.port), "-U", USER, "-d", database.name]
    environment = os.environ | {"PGPASSWORD": PASSWORD}
    command = ["pg_repack", *login, "--no-kill-backend", "-t", f"{schema}.t", *options]
    subprocess.run(command, check=True, env=environment, capture_output=True)


def _pooled(statement: str, database: Database, schema: str) -> None:
    with pgbouncer(database) as pooled:
        pooled.execute(f"alter table {schema}.t {statement}")


def _all(name: str, tool: Any, outcome: Any, changes: dict[str, Any]) -> list[Migration]:
    return [
        Migration(
            f"{name}: {title}",
            TABLE,
            outcome,
            "select" if "rename" in title else ONLY_INSERTS,
            tool=partial(tool, change),
        )
        for title, change in changes.items()
    ]


_add = partial(migrations.AddField, "T", "b")
_alter = partial(migrations.AlterField, "T")
_HARMLESS_IN_DJANGO = {
    "nullable field": _add(models.IntegerField(null=True)),
    "longer field": _alter("a", models.CharField(max_length=40, null=True)),
    "text field": _alter("a", models.TextField(null=True)),
    "required field": _alter("a", models.CharField(max_length=20, default="")),
    "unique field": _alter("a", models.CharField(max_length=20, null=True, unique=True)),
    "new default": _alter("n", models.IntegerField(db_default=1)),
    "index": migrations.AddIndex("T", models.Index(fields=["a"], name="by_a")),
    "comment": migrations.AlterModelTableComment("T", "x"),
}
_OTHERS_IN_DJANGO = {
    "field with a default": _add(models.IntegerField(null=True, default=1)),
    "field with a default of the database": _add(models.IntegerField(db_default=1)),
    "big field": _alter("id", models.BigIntegerField(primary_key=True)),
    "rename of a field": migrations.RenameField("T", "n", "m"),
    "rename of the table": migrations.AlterModelTable("T", "u"),
}
_HARMLESS_IN_ALEMBIC: dict[str, Callable[[Any], object]] = {
    "nullable column": lambda op: op.add_column("t", sa.Column("b", sa.Integer)),
    "longer column": lambda op: op.alter_column("t", "a", type_=sa.String(40)),
    "required column": lambda op: op.alter_column("t", "a", nullable=False, server_default="x"),
    "index": lambda op: op.create_index("by_a", "t", ["a"]),
    "foreign key": lambda op: op.create_foreign_key("fk", "t", "t", ["id"], ["id"]),
}
_OTHERS_IN_ALEMBIC: dict[str, Callable[[Any], object]] = {
    "column with a default": lambda op: op.add_column("t", sa.Column("b", sa.Integer, server_default="1")),
    "conversion": lambda op: op.alter_column("t", "a", type_=sa.String(20), postgresql_using="upper(a)"),
    "rename of a column": lambda op: op.alter_column("t", "n", new_column_name="m"),
    "batch that copies the table": _recreate,
}
_MAINTAIN = "select public.run_maintenance('{schema}.t')"
_RETENTION = """update public.part_config set retention = '5', retention_keep_table = {0}
    where parent_table = '{{schema}}.t'"""
OF_TOOLS = [
    *_all("Django", _django, "equal", _HARMLESS_IN_DJANGO),
    *_all("Django", _django, "warning", _OTHERS_IN_DJANGO),
    *_all("Alembic", _alembic, "equal", _HARMLESS_IN_ALEMBIC),
    *_all("Alembic", _alembic, "warning", _OTHERS_IN_ALEMBIC),
    *_all("pg_repack", _repack, "equal", {"table": [], "order": ["--order-by=a"], "indexes": ["-x"]}),
    *_all("PgBouncer", _pooled, "equal", {"nullable column": "add b int"}),
    *_all("PgBouncer", _pooled, "warning", {"column with a default": "add b int default 1"}),
    Migration(f"{_MAINTAIN};; insert into t values (16)", PARTMAN),
    Migration("insert into t values (40);; select public.partition_data_id('{schema}.t')", PARTMAN),
    *(
        Migration(f"insert into t values (14); {_RETENTION.format(keeps)}; {_MAINTAIN}", PARTMAN, "warning")
        for keeps in ("true", "false")
    ),
]
