"""A path without an index fails if it would miss a value in a later segment or repetition."""

import re

import pytest

from ottla.connect import ConfigException, DataError, Record
from ottla.connect.connectors.hl7.extract_fields import ExtractHl7Fields
from ottla.connect.connectors.hl7.field_matches import Hl7FieldMatches
from ottla.connect.connectors.hl7.set_field import SetHl7Field

MESSAGE = Record(
    topic="results",
    value=(
        "MSH|^~\\&|LAB\r"
        "PID|1||7^^^NORTH~8^^^NORTH||Doe^Jane~Roe\r"
        "NK1|1|Doe^John\r"
        "NK1|2|Poe^^Ann~Low\r"
        "OBX|1|NM|K||4.1|mmol/L|3.5-5\r"
        "OBX|2|SN|NA||^140|mmol/L|^\r"
    ),
)


def extract(path: str) -> str | None:
    return ExtractHl7Fields(fields=[f"value:{path}"]).apply(MESSAGE).value["value"]


@pytest.mark.parametrize("path", ["OBX-3", "OBX-5", "OBX-5.*", "OBX-5.2", "NK1-2.1"])
def test_extracting_fails_if_a_later_segment_has_another_value(path: str) -> None:
    with pytest.raises(DataError, match=re.escape(f"{path[:3]}[1]{path[3:]} for the first")):
        extract(path)


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("OBX[1]-5", "4.1"),
        ("OBX[2]-5.2", "140"),
        ("OBX-6", "mmol/L"),
        ("OBX-7", "3.5-5"),
        ("PID-3.1", "7"),
        ("PID-3.4", "NORTH"),
        ("PID-5.2", "Jane"),
        ("PV1-3", None),
    ],
)
def test_extracting_needs_no_index_if_later_segments_add_nothing(path: str, value: str | None) -> None:
    assert extract(path) == value


@pytest.mark.parametrize(
    ("path", "advice"),
    [
        ("NK1-2", "NK1[*]-2 for all"),
        ("NK1-2[*].1", "NK1[*]-2[*].1 for all"),
        ("PID-5.1", "PID-5[*].1 for all"),
        ("NK1[*]-2.1", "NK1[*]-2[*].1 for all"),
    ],
)
def test_setting_fails_if_it_would_leave_a_later_value_unchanged(path: str, advice: str) -> None:
    with pytest.raises(DataError, match=re.escape(advice)):
        SetHl7Field(field=path, value="X").apply(MESSAGE)


@pytest.mark.parametrize(
    ("path", "value", "text"),
    [
        ("PID-5", "X", "||X\r"),
        ("PID-5[1].1", "X", "X^Jane~Roe"),
        ("PID-5.2", "X", "Doe^X~Roe"),
        ("PID-3.4", "NORTH", "7^^^NORTH~8^^^NORTH"),
        ("NK1[1]-2.1", "X", "X^John\rNK1|2|Poe"),
        ("NK1-2.2", "X", "Doe^X\rNK1|2|Poe"),
        ("NK1[*]-2[*].1", "X", "X^John\rNK1|2|X^^Ann~X"),
    ],
)
def test_setting_needs_no_index_if_no_other_value_remains(path: str, value: str, text: str) -> None:
    assert text in SetHl7Field(field=path, value=value).apply(MESSAGE).value


@pytest.mark.parametrize("path", ["PDI[*]-5", "NKI[*]-2[*].1"])
def test_setting_every_segment_rejects_a_misspelt_name(path: str) -> None:
    with pytest.raises(ConfigException, match="not a standard segment"):
        SetHl7Field.from_properties({"field": path, "value": "X"})


@pytest.mark.parametrize("path", ["GT1[*]-3", "ZPI[*]-1"])
def test_a_message_may_lack_a_standard_or_local_segment(path: str) -> None:
    assert SetHl7Field.from_properties({"field": path, "value": "X"}).apply(MESSAGE).value == MESSAGE.value


def matches(path: str, pattern: str) -> bool:
    return Hl7FieldMatches.from_properties({"field": path, "pattern": pattern}).test(MESSAGE)


@pytest.mark.parametrize(
    ("path", "pattern", "advice"),
    [("OBX-3", "NA", "OBX[*]-3[*]"), ("OBX-3", "K", "OBX[*]-3[*]"), ("NK1[2]-2", "Low", "NK1[2]-2[*]")],
)
def test_a_predicate_fails_if_a_value_that_its_path_misses_would_change_the_answer(
    path: str, pattern: str, advice: str
) -> None:
    with pytest.raises(DataError, match=re.escape(advice)):
        matches(path, pattern)
    assert matches(advice, pattern)


@pytest.mark.parametrize(
    ("path", "pattern", "expected"),
    [
        ("OBX-3", "K|NA", True),
        ("PID-3.1", "8", False),
        ("OBX-3", "CRP", False),
        ("OBX[1]-3", "NA", False),
        ("PID-3[1].1", "8", False),
        ("OBX[*]-3", "CRP", False),
        ("NK1[*]-2", "Low", True),
        ("OBX[*]-5.*", r"\^140", True),
        ("OBX-7", "", False),
        ("PV1[*]-3", "", True),
        ("MSH-2", "x", False),
    ],
)
def test_a_predicate_needs_no_index_if_the_answer_is_clear(path: str, pattern: str, expected: bool) -> None:
    assert matches(path, pattern) is expected
