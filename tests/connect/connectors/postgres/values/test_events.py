import json

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.postgres.values.column_masks import parse_column_masks
from ottla.connect.connectors.postgres.values.events import Events, Place
from ottla.connect.connectors.postgres.values.pgoutput import UNCHANGED, Relation, TableChange
from ottla.connect.connectors.postgres.values.tables import Column, EventField, Table, field_of
from ottla.connect.connectors.postgres.values.types import Codecs, PgType
from ottla.connect.converters.plain_converter import PlainConverter
from ottla.connect.values.debezium import PLACEHOLDER, placeholders


def test_an_invalid_record_does_not_expose_excluded_or_masked_values() -> None:
    dose = Column("dose", PgType("numeric"))
    codec = Codecs().of(dose.type)
    assert codec is not None
    relation, fields = Relation(1, "public", "doses", "d", []), [field_of(1, dose, codec)]
    (mask,) = parse_column_masks({"column.mask.with.1.chars": ".*"})
    fields.append(mask.in_value(field_of(2, dose._replace(name="kg"), codec), dose.type))
    table = Table(relation, prefix="db", fields=fields, key=[], identity=[], placeholder="?")
    events = Events(prefix="db", database="db", has_tombstones=True, has_context=False, skipped=())
    (record,) = events.of(table, TableChange("c", 1, None, ["Ada", "NaN", "70"]), Place(1, 1, 0), None)
    assert record.value == b'{"op":"c","before":null,"after":{"dose":"NaN","kg":"*"}}'


@pytest.mark.parametrize("placeholder", [PLACEHOLDER, "same"])
def test_the_placeholder_for_an_array_of_dates_is_not_written_as_dates(placeholder: str) -> None:
    visits = Column("visits", PgType("_date", element=PgType("date")))
    fields = [field_of(0, visits, Codecs().of(visits.type))]
    relation = Relation(1, "public", "stays", "d", [])
    table = Table(relation, prefix="db", fields=fields, key=[], identity=[], placeholder=placeholder)
    events = Events(prefix="db", database="db", has_tombstones=True, has_context=False, skipped=())
    (record,) = events.of(table, TableChange("u", 1, None, [UNCHANGED]), Place(1, 1, 0), None)

    data = PlainConverter.from_properties({}).serialize("t", record.value_schema, record.value)
    assert json.loads(data)["after"]["visits"] in placeholders(placeholder)


def test_a_config_variable_cannot_be_used_as_a_salt() -> None:
    with pytest.raises(ConfigException, match="Variables are not resolved"):
        parse_column_masks({"column.mask.hash.v2.SHA-256.with.salt.${env:SALT}": ".*"})


def truncated(pattern: str, type_name: str, *, is_key: bool) -> EventField:
    column = Column("born", PgType(type_name))
    codec = Codecs().of(column.type)
    assert codec is not None
    (mask,) = parse_column_masks({"column.truncate.to.4.chars": pattern})
    return (mask.mask_key_field if is_key else mask.in_value)(field_of(0, column, codec), column.type)


@pytest.mark.parametrize("pattern", ["public.patients.born", r".*\.(zip|BORN)"])
@pytest.mark.parametrize(("type_name", "is_key"), [("date", False), ("int4", False), ("text", True)])
def test_a_named_column_that_cannot_be_truncated_is_not_sent_whole(
    pattern: str, type_name: str, *, is_key: bool
) -> None:
    with pytest.raises(ConnectError, match=r"column born .* column\.mask"):
        truncated(pattern, type_name, is_key=is_key)


@pytest.mark.parametrize(("type_name", "is_key"), [("date", False), ("text", True)])
def test_truncating_a_whole_table_leaves_its_keys_and_other_types(type_name: str, *, is_key: bool) -> None:
    assert truncated("public.born..*", type_name, is_key=is_key).mask is None
