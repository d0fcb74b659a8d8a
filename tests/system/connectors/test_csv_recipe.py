"""Tests that the recipe on the files page loads a nightly CSV export into a typed table."""

from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path

import pytest

from ottla.config.properties_file import parse_properties
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.postgres import Database
from tests.system.connectors.deployment import deployed

pytestmark = pytest.mark.needs("postgres")
EXPORT, TABLE, SOURCE, SINK, LOCAL_FORMATS, *_ = (
    block.text for block in blocks(ROOT / "docs/connectors/files.md")
)
NEXT_NIGHT = """Patient export, 12 February 2026
id,name,born,discharged,weight_kg,isolation
004713,Eva Sanz,17/05/1980,,,N
004712,Luis Gil,2001-12-03,,80,Y
"""


def settings(text: str) -> dict[str, str]:
    return parse_properties(text.encode())


def test_the_table_holds_the_latest_row_per_patient_and_invalid_rows_become_dead_letters(
    database: Database, tmp_path: Path
) -> None:
    database.execute(TABLE)
    exports = tmp_path / settings(SOURCE)["folder"]
    exports.mkdir(parents=True)
    (exports / "patients-2026-02-11.csv").write_text(EXPORT, encoding="utf-8")

    def rows() -> list[tuple[object, ...]]:
        return database.execute("select * from patients order by id")

    ana = ("004711", "Pérez, Ana", date(1980, 5, 17), datetime(2026, 2, 11, 20, 30, tzinfo=UTC))
    ana_row = (*ana, Decimal("61.50"), "Y")
    luis = ("004712", "Luis Gil", date(2001, 12, 3), None)

    with deployed(tmp_path, **PLAIN_CONVERTERS) as deployment:
        worker = deployment.worker
        for config in (settings(SOURCE), settings(SINK) | database.jdbc_keys()):
            worker.put(config.pop("name"), config.pop("connector.class"), **config)
        worker.expect(rows, equals=[ana_row, (*luis, None, "N")])

        (exports / ".upload").write_text(NEXT_NIGHT)
        (exports / ".upload").rename(exports / "patients-2026-02-12.csv")
        worker.expect(rows, equals=[ana_row, (*luis, Decimal(80), "Y")])
        [dead_letter] = deployment.kafka.read("patients.failed", 1, timeout_ms=60_000)

    assert b"004713" in (dead_letter.value or b"")


@pytest.mark.parametrize("has_offset", [False, True])
def test_times_in_a_local_format_keep_their_time_zone(
    database: Database, tmp_path: Path, has_offset: bool
) -> None:
    database.execute(TABLE)
    source = settings(SOURCE) | settings(LOCAL_FORMATS)
    if has_offset:
        del source["transforms.parse.timezone"]
        source["transforms.parse.format"] += " Z"

    exports = tmp_path / source["folder"]
    exports.mkdir(parents=True)
    (exports / "patients-2026-02-11.csv").write_text(
        "Patient export\nid,born,discharged,weight_kg\n"
        f"1,17/05/1980,11/02/2026 21:30{' +0100' * has_offset},61.555\n"
        '2,,,"61,5"\n'
        "3,,,\n"
    )

    with deployed(tmp_path, **PLAIN_CONVERTERS) as deployment:
        for config in (source, settings(SINK) | database.jdbc_keys()):
            deployment.worker.put(config.pop("name"), config.pop("connector.class"), **config)
        deployment.worker.expect(
            lambda: database.execute("select born, discharged, weight_kg from patients order by id"),
            equals=[
                (date(1980, 5, 17), datetime(2026, 2, 11, 20, 30, tzinfo=UTC), Decimal("61.56")),
                (None, None, None),
            ],
        )
        [dead_letter] = deployment.kafka.read("patients.failed", 1, timeout_ms=60_000)

    assert b"61,5" in (dead_letter.value or b"")
