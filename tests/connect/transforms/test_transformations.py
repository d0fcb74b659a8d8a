from dataclasses import dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

import pytest

from ottla.connect import ConfigException, DataError, SourceRecord, Transformation
from ottla.connect.config.plugins import Plugins


@dataclass
class ConsoleRequest:
    patient: Any
    bed: int = 7


def create(name: str, settings: str) -> Transformation:
    return (
        Plugins()
        .find(Transformation, name)
        .from_properties(dict(each.split("=") for each in settings.split()))
    )


def changed(name: str, settings: str, value: Any) -> Any:
    record = create(name, settings).apply(SourceRecord(topic="t", value=value))
    assert record is not None
    return record.value


@pytest.mark.parametrize(
    ("name", "settings", "value", "expected"),
    [
        (
            "Flatten$Value",
            "",
            ConsoleRequest({"born": date(1931, 3, 1)}),
            {"patient.born": date(1931, 3, 1), "bed": 7},
        ),
        ("MaskField$Value", "fields=patient", ConsoleRequest(UUID(int=1)), {"patient": "", "bed": 7}),
        ("MaskField$Value", "fields=patient", None, None),
        ("Cast$Value", "spec=float64", Decimal("1.5"), 1.5),
        ("ExtractField$Value", "field=patient.`a.b` field.syntax.version=V2", ConsoleRequest({"a.b": 1}), 1),
        ("TimestampConverter$Value", "target.type=unix", datetime(1970, 1, 2, tzinfo=UTC), 86_400_000),
        ("TimestampConverter$Value", "target.type=Date format=ddMMMyyyy", "01mar1931", date(1931, 3, 1)),
    ],
)
def test_transformations_accept_values_from_python_sources(
    name: str, settings: str, value: Any, expected: Any
) -> None:
    assert changed(name, settings, value) == expected


@pytest.mark.parametrize(
    ("name", "settings", "value", "text"),
    [
        (
            "ReplaceField$Value",
            "include=a",
            "a line",
            "found: str. Use a converter .* or wrap the value with HoistField",
        ),
        ("HeaderFrom$Value", "fields=a headers=a operation=copy", None, "RecordIsTombstone"),
        ("Cast$Value", "spec=bpm:int8", {"bpm": "high"}, "Field bpm: .* INT8"),
        ("InsertField$Value", "offset.field=at", {}, r"Remove offset\.field"),
        ("TimestampConverter$Value", "target.type=Date", 10**15, "Check the unit"),
    ],
)
def test_an_error_explains_what_to_do(name: str, settings: str, value: Any, text: str) -> None:
    with pytest.raises(DataError, match=text):
        changed(name, settings, value)


@pytest.mark.parametrize(
    ("name", "settings"),
    [("RegexRouter", "regex=(a) replacement=$2"), ("TimestampRouter", "timestamp.format=yyyy-bb")],
)
def test_settings_that_would_fail_for_every_record_are_rejected_up_front(name: str, settings: str) -> None:
    with pytest.raises(ConfigException):
        create(name, settings)


def test_a_named_group_can_be_part_of_the_new_topic() -> None:
    router = create("RegexRouter", r"regex=(?<ward>\w+)\.(.*) replacement=$2_${ward}")
    assert router.apply(SourceRecord(topic="icu.pulse", value=1)) == SourceRecord(topic="pulse_icu", value=1)


def test_flattened_names_cannot_exhaust_memory() -> None:
    with pytest.raises(DataError, match="flattened names"):
        changed("Flatten$Value", "", {"x" * 500_000: dict.fromkeys(map(str, range(1000)))})
