"""Tests for what a record lacks: a key that nothing uses, the value of a delete, or a field."""

import pytest

from ottla.client import ConsumerRecord
from ottla.connect import DATE_SCHEMA, Schema, Type
from ottla.connect.tasks.pipeline import StageError
from tests.connect.tasks.default_format import JSON, received, written
from tests.connect.tasks.running import Collector


class Keyless(Collector):
    uses_key = False


BINARY_KEY = ConsumerRecord("t", 0, 0, 0, (7).to_bytes(8), b'{"id":7}')


@pytest.mark.parametrize("reader", [None, JSON])
def test_a_key_that_nothing_uses_is_not_decoded(reader):
    assert received(BINARY_KEY, reader, Keyless).key is None
    with pytest.raises(StageError, match="KEY_CONVERTER"):
        received(BINARY_KEY, reader)


def test_a_transformation_of_the_user_gets_the_key():
    settings = {"transforms": "a", "transforms.a.type": "task_plugins.upper"}
    assert received(written(key="k", value="v"), settings, Keyless).key == "k"


def test_a_null_value_is_a_tombstone_even_if_it_has_a_schema():
    row = Schema(Type.STRUCT, optional=True, fields={"born": DATE_SCHEMA})
    assert written(key="k", value=None, value_schema=row).value is None
    assert written(JSON, key="k", value=None, value_schema=row).value == b"null"


KEY_FROM_VALUE = {
    "transforms": "row,key",
    "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState",
    "transforms.key.type": "ValueToKey",
    "transforms.key.fields": "id",
}
DELETE = b'{"op":"d","source":{},"before":{"id":7},"after":null}'


def test_a_delete_that_a_sink_unwraps_keeps_its_key():
    record = received(ConsumerRecord("t", 0, 0, 0, b'{"id":7}', DELETE), KEY_FROM_VALUE)
    assert (record.key, record.value) == ({"id": 7}, None)


def test_a_replaced_key_only_has_to_be_readable_in_a_delete():
    assert received(BINARY_KEY, KEY_FROM_VALUE).key == {"id": 7}
    with pytest.raises(StageError, match=r"transforms.key.*found: null"):
        received(BINARY_KEY._replace(value=DELETE), KEY_FROM_VALUE)


@pytest.mark.parametrize(
    "step",
    [
        {"type": "Cast$Value", "spec": "seen:string"},
        {"type": "TimestampConverter$Value", "field": "seen", "target.type": "unix"},
    ],
)
def test_converting_an_absent_field_does_not_erase_it_from_an_updated_row(step):
    settings = {"transforms": "a"} | {f"transforms.a.{name}": text for name, text in step.items()}
    assert received(written(value={"id": 7}), settings).value == {"id": 7}
    assert received(written(value={"seen": None}), settings).value == {"seen": None}
