"""Tests that a misspelt field stops the task, whereas a missing one follows the error policy."""

import pytest

from ottla.connect import (
    ConnectError,
    DataError,
    Record,
    Schema,
    Sink,
    SinkRecord,
    Source,
    SourceRecord,
    Type,
)
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.transforms.typed_fields import transform

READERS = [("ValueToKey", "fields"), ("ExtractField$Value", "field")]
MASKS = [("MaskField$Value", "fields"), ("ReplaceField$Value", "exclude")]
each_reader = pytest.mark.parametrize(("kind", "key"), READERS)
each_kind = pytest.mark.parametrize(("kind", "key"), [*READERS, *MASKS])
ROW = Schema(Type.STRUCT, fields={"patient_id": Schema(Type.STRING)})


class Patients(Source):
    async def poll(self):
        return [SourceRecord(topic="t", value=value) for value in ({"patient_id": "123"}, {})]


class Discarder(Sink):
    async def write(self, records: list[SinkRecord]) -> None:
        pass


def tolerant(kind, key, name):
    return {
        "transforms": "t",
        "transforms.t.type": kind,
        f"transforms.t.{key}": name,
        "errors.tolerance": "all",
    }


@each_reader
@pytest.mark.parametrize("schema", [None, ROW])
def test_a_misspelt_name_stops_without_quoting_the_record(kind, key, schema):
    record = Record(topic="t", value={"patient_id": "123"}, value_schema=schema)
    with pytest.raises(ConnectError, match="no field patientid") as error:
        transform(record, f"{kind} {key}=patientid")
    assert not isinstance(error.value, DataError)
    assert "123" not in str(error.value)


@each_kind
def test_a_misspelt_name_never_becomes_a_dead_letter_of_a_sink(kind, key):
    with SinkDriver(Discarder, tolerant(kind, key, "patientid") | {"topics": "t"}) as sink:
        with pytest.raises(ConnectError, match="no field patientid"):
            sink.write({"patient_id": "123"})
        assert sink.failed_offsets == []


@each_kind
def test_a_misspelt_name_never_becomes_a_dead_letter_of_a_source(kind, key):
    with SourceDriver(Patients, tolerant(kind, key, "patientid")) as source:
        with pytest.raises(ConnectError, match="no field patientid"):
            source.poll()
        assert source.failed_records == []


@each_kind
def test_a_sink_tolerates_a_record_that_lacks_a_field_that_others_had(kind, key):
    with SinkDriver(Discarder, tolerant(kind, key, "patient_id") | {"topics": "t"}) as sink:
        sink.write({"patient_id": "123"}, {}, {"patient_id": "124"})
        assert sink.failed_offsets == [1]


@each_reader
def test_a_source_tolerates_a_record_that_lacks_a_field_that_others_had(kind, key):
    with SourceDriver(Patients, tolerant(kind, key, "patient_id")) as source:
        assert len(source.poll()) == len(source.failed_records) == 1


@pytest.mark.parametrize(("kind", "key"), MASKS)
def test_a_source_stops_at_any_record_that_it_cannot_mask(kind, key):
    with SourceDriver(Patients, tolerant(kind, key, "patient_id")) as source:
        with pytest.raises(ConnectError, match="no field patient_id"):
            source.poll()
        assert source.failed_records == []


@pytest.mark.parametrize(("value", "settings"), [({"id": None}, ""), ({}, "optional.fields=id")])
def test_an_explicit_null_and_an_optional_field_pass(value, settings):
    record = Record(topic="t", value=value)
    assert transform(record, f"ValueToKey fields=id {settings}").key == {"id": None}
    assert transform(record, f"ExtractField$Value field=id {settings}").value is None


@pytest.mark.parametrize("value", [None, {"a": None}, {"a": {"b": None}}])
def test_a_null_at_any_step_of_a_path_passes(value):
    step = "ExtractField$Value field=a.b field.syntax.version=V2"
    assert transform(Record(topic="t", value=value), step).value is None


@pytest.mark.parametrize("value", [{"x": {"b": 1}}, {"a": {"x": 1}}])
def test_a_path_must_exist_at_each_step_unless_it_is_optional(value):
    record, step = Record(topic="t", value=value), "ExtractField$Value field=a.b field.syntax.version=V2"
    with pytest.raises(ConnectError, match=r"no field a\.b.*optional\.fields"):
        transform(record, step)
    assert transform(record, f"{step} optional.fields=a.b").value is None


@pytest.mark.parametrize(("key", "new_key"), [(None, None), ({"id": 7, "ward": "a"}, {"id": 7})])
def test_a_tombstone_passes_with_the_key_that_its_row_had(key, new_key):
    tombstone = transform(Record(topic="t", key=key, value=None), "ValueToKey fields=id")
    assert (tombstone.key, tombstone.value) == (new_key, None)


@pytest.mark.parametrize("key", [7, {"row": 7}])
def test_a_tombstone_fails_if_its_old_key_could_delete_another_row(key):
    with pytest.raises(DataError, match="RecordIsTombstone"):
        transform(Record(topic="t", key=key, value=None), "ValueToKey fields=id")
