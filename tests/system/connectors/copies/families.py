"""Three tables with foreign keys, and random changes that delete and insert the same rows again."""

from random import Random
from typing import Any

from tests.system.connectors.copies.history import Side

TABLES = ("ward", "patient", "visit")
"""A row refers to a row of the previous table."""


class Families:
    """Changes the source. The copy has the same tables and foreign keys."""

    def __init__(self, random: Random, source: Side, target: Side, size: int) -> None:
        self._random = random
        self._source = source
        self._target = target
        self._size = size
        self._rows: list[dict[int, int | None]] = [{} for _ in TABLES]
        """The parent of each row, by the index of its table."""
        for parent, table in zip(("", *TABLES), TABLES, strict=False):
            action = random.choice(["restrict", "cascade", "set null"])
            key = f", foreign key (up) references {parent} (id) on delete {action}" if parent else ""
            for side in (source, target):
                side.execute(f"create table {table} (id int primary key, up int, n int{key})")

    def __len__(self) -> int:
        return sum(map(len, self._rows))

    def churn(self, count: int) -> int:
        """Make some changes, and return the number of their records. A delete also has a tombstone."""
        statements = [statement for _ in range(count) for statement in self._change()]
        self._source.execute("; ".join(statements))
        return sum(1 + statement.startswith("delete") for statement in statements)

    def differences(self) -> list[tuple[Any, ...]]:
        query = " union all ".join(f"select '{table}', id, up, n from {table}" for table in TABLES)
        return list(set(self._source.run(query)) ^ set(self._target.run(query)))

    def _change(self) -> list[str]:
        random = self._random
        level = random.choice([at for at in (0, 1, 1, 2, 2, 2) if at == 0 or self._rows[at - 1]])
        key = random.randrange(self._size * (level + 1))
        is_new = key not in self._rows[level]
        if not is_new and random.random() < 0.6:
            return self._delete(level, key)
        parent = random.choice(list(self._rows[level - 1])) if level else None
        self._rows[level][key] = parent
        values = f"{parent if level else 'null'}, {random.randrange(10**6)}"
        if is_new:
            return [f"insert into {TABLES[level]} values ({key}, {values})"]
        return [f"update {TABLES[level]} set (up, n) = ({values}) where id = {key}"]

    def _delete(self, level: int, key: int) -> list[str]:
        del self._rows[level][key]
        children = [child for rows in self._rows[level + 1 :][:1] for child, up in rows.items() if up == key]
        statements = [statement for child in children for statement in self._delete(level + 1, child)]
        return [*statements, f"delete from {TABLES[level]} where id = {key}"]
