"""A source that hides a patient id in a message doesn't leak it in the record's key."""

import pytest

from ottla.connect import ConnectError, DataError, Record, SourceRecord
from ottla.connect.connectors.hl7.set_field import SetHl7Field

TEXT = "MSH|^~\\&|LAB|NORTH\rPID|1||8^^^SOUTH~4711^^^NORTH||Doe^Jane\r"
RECORD = SourceRecord(topic="results", key="4711", value=TEXT)


@pytest.mark.parametrize("path", ["PID-3", "PID-3[*].1", "PID[*]-3[2].1"])
def test_a_source_stops_if_the_key_still_holds_the_replaced_id(path: str) -> None:
    with pytest.raises(ConnectError, match=r"keep\.key=true") as raised:
        SetHl7Field(field=path, value="X").apply(RECORD)
    assert not isinstance(raised.value, DataError), "a dead letter would leak the id too"
    assert "4711" not in str(raised.value)


@pytest.mark.parametrize(
    ("transformation", "record"),
    [
        (SetHl7Field(field="PID-3", value="X", keep_key=True), RECORD),
        (SetHl7Field(field="PID-3[1].1", value="X"), RECORD),
        (SetHl7Field(field="PID-3[*].4", value="X"), RECORD),
        (SetHl7Field(field="PID-5", value="X"), RECORD),
        (SetHl7Field(field="PID-3", value="X"), RECORD.replace(key="NORTH")),
        (SetHl7Field(field="MSH-4", value="X"), RECORD.replace(key="NORTH")),
        (SetHl7Field(field="PID-3", value="X"), RECORD.replace(key=None)),
        (SetHl7Field(field="PID-3", value="X"), Record(topic="results", key="4711", value=TEXT)),
    ],
)
def test_other_edits_keep_the_key(transformation: SetHl7Field, record: Record) -> None:
    edited = transformation.apply(record)
    assert (edited.key, "X" in edited.value) == (record.key, True)
