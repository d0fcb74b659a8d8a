import sqlite3
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest


@dataclass
class Sqlite:
    path: Path

    def execute(self, *statements: str) -> list[Any]:
        with closing(sqlite3.connect(self.path)) as connection, connection:
            return [connection.execute(each).fetchall() for each in statements][-1]

    def config(self, **keys: object) -> dict[str, object]:
        return {"connection.url": f"jdbc:sqlite:{self.path}"} | {
            k.replace("_", "."): v for k, v in keys.items()
        }


@pytest.fixture
def db(tmp_path: Path) -> Sqlite:
    return Sqlite(tmp_path / "lab.db")
