"""Tests that the recipe on the files page loads a nightly CSV export into a typed table."""

from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.postgres import Database
from tests.system.connectors.deployment import deployed

pytestmark = pytest.mark.needs("postgres")
NEXT_NIGHT = """Patient export, 12 February 2026
id,name,born,discharged,weight_kg,isolation
004713,Eva Sanz,17/05/1980,,,N
004712,Luis Gil,2001-12-03,,80,Y
"""


def settings(text: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in text.split())


def test_the_table_holds_the_latest_row_per_patient_and_invalid_rows_become_dead_letters(
    database: Database, tmp_path: Path
) -> None:
    export, table, source, sink, *_ = (block.text for block in blocks(ROOT / "docs/connectors/files.md"))
    database.execute(table)
    exports = tmp_path / settings(source)["folder"]
    exports.mkdir(parents=True)
    (exports / "patients-2026-02-11.csv").write_text(export, encoding="utf-8")

    def rows() -> list[tuple[object, ...]]:
        return database.execute("select * from patients order by id")

    ana = ("004711", "Pérez, Ana", date(1980, 5, 17), datetime(2026, 2, 11, 20, 30, tzinfo=UTC))
    ana_row = (*ana, Decimal("61.50"), "Y")
    luis = ("004712", "Luis Gil", date(2001, 12, 3), None)

    with deployed(tmp_path) as deployment:
        worker = deployment.worker
        for config in (settings(source), settings(sink) | database.jdbc_keys()):
            worker.put(config.pop("name"), config.pop("connector.class"), **config)
        worker.expect(rows, equals=[ana_row, (*luis, None, "N")])

        (exports / ".upload").write_text(NEXT_NIGHT)
        (exports / ".upload").rename(exports / "patients-2026-02-12.csv")
        worker.expect(rows, equals=[ana_row, (*luis, Decimal(80), "Y")])
        [dead_letter] = deployment.kafka.read("patients.failed", 1, timeout_ms=60_000)

    assert b"004713" in (dead_letter.value or b"")
