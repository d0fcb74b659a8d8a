"""Tests for the CDC gap warning."""

from ottla.backup.restoring.standby import AGE_MAX_MS
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.inventory.gaps import Gap, format_gap_warning


def test_the_warning_names_every_table_in_a_large_migration() -> None:
    gaps = [Gap(f"public.t{number:02}", reason, 0) for number in range(30) for reason in ("one", "two")]
    assert [gap.table for gap in gaps if gap.table not in str(format_gap_warning("db", gaps))] == []


def test_the_warning_stays_short_for_thousands_of_tables() -> None:
    assert (
        len(str(format_gap_warning("db", [Gap(f"public.t{number}", "one", 0) for number in range(5_000)])))
        < 3_000
    )


def test_the_default_slot_retention_exceeds_the_maximum_restore_point_age_of_a_ready_standby() -> None:
    required = dict.fromkeys(["topic.prefix", "database.hostname", "database.user", "database.dbname"], "a")
    assert CaptureConfig.from_properties(required).slot_retention_ms > AGE_MAX_MS
