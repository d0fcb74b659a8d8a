from pathlib import Path

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.sql.source.source import SqlSource
from ottla.testing import Kafka
from tests.connect.connectors.sql.conftest import Sqlite
from tests.connect.tasks.running import Storage, in_loop, runner, values

pytestmark = pytest.mark.integration


@in_loop
async def test_restarts_after_an_invalid_row_do_not_repeat_earlier_rows(kafka: Kafka, tmp_path: Path) -> None:
    topic = kafka.topic()
    db = Sqlite(tmp_path / "db")
    db.execute(f'create table "{topic}" (n int)', f"""insert into "{topic}" values (1), (2), ('three')""")
    keys = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
    storage = Storage()
    for _ in range(2):
        source = SqlSource.from_properties({"connection.url": f"jdbc:sqlite:{db.path}", "mode": "bulk"})
        with pytest.raises(ConnectError, match="Field n"):
            await runner(kafka.bootstrap, source, keys, {"allowed.paths": str(tmp_path)}, storage).run()
    assert await values(kafka, topic) == ['{"n":1}', '{"n":2}']
