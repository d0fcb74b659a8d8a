"""Generate a random table with random changes and migrations, and compare it with its copy."""

import re
import sqlite3
from collections.abc import Callable
from itertools import count
from random import Random
from typing import Any, NamedTuple

import psycopg
import pymysql

from tests.system.connectors.copies.columns import KEYS, ColumnType, bits, number, tree

Rows = dict[object, dict[str, object]]
BIGINT = KEYS[0]
ADDED = ColumnType("numeric(9,2)", "decimal(9,2)", "numeric(9,2)", number, ["1.25", "-7"])


class Side(NamedTuple):
    """A database with the table `t`."""

    dialect: str
    run: Callable[[str], list[Any]]
    keys: dict[str, str]

    def execute(self, statement: str) -> None:
        self.run(re.sub(r"\bx'(\w*)'", r"'\\x\1'", statement) if self.dialect == "postgres" else statement)

    def type_of(self, column: ColumnType) -> str:
        return str(getattr(column, self.dialect))

    def rows(self, columns: dict[str, ColumnType]) -> Rows:
        """Return the meanings of all values, by key."""
        if self.dialect == "postgres":
            rows = [tree(text) for (text,) in self.run("select to_jsonb(t)::text from t")]
        else:
            terms = [f"{name} + 0e0" if self.type_of(columns[name]) == "float" else name for name in columns]
            rows = [
                dict(zip(columns, row, strict=True)) for row in self.run(f"select {','.join(terms)} from t")
            ]
        meanings = [
            {name: None if row.get(name) is None else columns[name].meaning(row[name]) for name in columns}
            for row in rows
        ]
        by_key = {row["id"]: row for row in meanings}
        assert len(by_key) == len(rows), "no row is there twice"
        return by_key


class History:
    """Changes the source. The operator creates some columns of the copy, and the sink creates the others."""

    def __init__(self, random: Random, source: Side, target: Side, types: list[ColumnType]) -> None:
        self._random = random
        self._source = source
        self._target = target
        self._names = (f"c{index}" for index in count())
        self._types = types
        self._key = random.choice(KEYS)
        self._free = random.sample(self._key.values, len(self._key.values))
        self._used: list[str] = []
        self._columns = {next(self._names): column for column in random.sample(types, len(types))}
        self._columns["n"] = BIGINT
        self._create(source, self._columns)
        share = random.choice([0.3, 1])
        declared = {
            name: column
            for name, column in self._columns.items()
            if random.random() < share or column.meaning is bits  # the sink would create a column of bytes
        }
        self._create(target, declared)
        for _ in range(4):
            self.insert()

    def insert(self) -> None:
        self._used.append(self._free.pop())
        values = [self._used[-1], *map(self._value, self._columns)]
        self._source.execute(f"insert into t (id, {', '.join(self._columns)}) values ({', '.join(values)})")

    def update(self) -> None:
        name = self._random.choice(list(self._columns))
        key = self._random.choice(self._used)
        self._source.execute(f"update t set {name} = {self._value(name)} where id = {key}")

    def delete(self) -> None:
        self._free.append(self._used.pop(0))
        self._source.execute(f"delete from t where id = {self._free[-1]}")

    def change_key(self) -> None:
        old = self._used.pop(self._random.randrange(len(self._used)))
        self._used.append(self._free.pop())
        self._source.execute(f"update t set id = {self._used[-1]} where id = {old}")
        self._free.append(old)

    def truncate(self) -> None:
        self._source.execute("truncate t")
        self._free += self._used
        self._used = []
        for _ in range(4):
            self.insert()

    def add_column(self) -> None:
        """Add a column with a constant default. Frameworks such as Django drop the default at once."""
        column = self._random.choice([ADDED, self._types[0]])
        name = f"required_{next(self._names)}" if self._random.random() < 0.5 else next(self._names)
        constraint = "not null" if "required" in name else ""
        default = self._random.choice(column.values)
        self._source.execute(
            f"alter table t add {name} {self._source.type_of(column)} {constraint} default {default}"
        )
        if self._source.dialect != "sqlite" and self._random.random() < 0.5:
            self._source.execute(f"alter table t alter {name} drop default")
        self._columns[name] = column

    def add_serial(self) -> None:
        name = f"required_{next(self._names)}"
        self._source.execute(f"alter table t add {name} bigserial")
        self._columns[name] = BIGINT

    def rename_column(self) -> None:
        old = self._some_column()
        new = f"{old}_{next(self._names)}"
        self._source.execute(f"alter table t rename column {old} to {new}")
        self._columns[new] = self._columns.pop(old)

    def drop_column(self) -> None:
        name = self._some_column()
        self._source.execute(f"alter table t drop column {name}")
        del self._columns[name]

    def replace_column(self) -> None:
        self._source.execute("alter table t drop n, add n bigint")

    def rewrite_column(self) -> None:
        self._source.execute("alter table t alter n type integer using coalesce(n, 0) + 1")

    def swap_table(self) -> None:
        """Fill a new table with other values, and give it the name of the old table.

        It joins the publication at once, as the page advises. `test_migrations.py` has the other case.
        """
        self._source.execute(f"""
            create table staging (like t including indexes); insert into staging select * from t;
            update staging set n = {self._random.randrange(1000)};
            drop table t; alter table staging rename to t;
            alter publication dbz_publication add table t
        """)

    def differences(self) -> list[str]:
        columns = {"id": self._key, **self._columns}
        source = self._source.rows(columns)
        try:
            copy = self._target.rows(columns)
        except (psycopg.Error, pymysql.Error, sqlite3.Error) as error:  # a column is still missing
            return [str(error)]
        return [f"the row {key!r}" for key in source.keys() ^ copy.keys()] + [
            f"{name} {columns[name][:3]}: {copy[key][name]!r:.60} instead of {value!r:.60}"
            for key in source.keys() & copy.keys()
            for name, value in source[key].items()
            if copy[key][name] != value
        ]

    def _create(self, side: Side, columns: dict[str, ColumnType]) -> None:
        parts = [f"id {side.type_of(self._key)} primary key"]
        parts += [f"{name} {side.type_of(column)} null" for name, column in columns.items()]
        text = ", ".join(parts)
        if side is self._target:  # the copy's precision says nothing about the source's unit
            text = text.replace("(3)", "(6)") if side.dialect == "mariadb" else text.replace("p(3)", "p")
        side.execute(f"create table t ({text})")

    def _some_column(self) -> str:
        names = [name for name, column in self._columns.items() if name != "n" and column.meaning is not bits]
        return self._random.choice(names)

    def _value(self, name: str) -> str:
        is_null = "required" not in name and self._random.random() < 0.15
        return "null" if is_null else self._random.choice(self._columns[name].values)
