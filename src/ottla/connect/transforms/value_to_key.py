"""The `ValueToKey` transformation."""

from typing import Final

from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.checks import check_names
from ottla.connect.transforms.shared.key_or_value import PACKAGE
from ottla.connect.transforms.shared.structs import ReadsFields, require_map
from ottla.connect.values.hash_map import hash_map
from ottla.connect.values.schema_cache import SchemaCache

_PURPOSE: Final = "copying fields from value to key"


class ValueToKey(ReadsFields):
    """Replaces the key with a struct built from fields of the value, or a map if there is no schema."""

    class_name = f"{PACKAGE}.ValueToKey"

    fields: list[str] = setting(check=check_names, importance="HIGH")
    """The fields to copy from the value into the key."""

    def __post_init__(self) -> None:
        self._schemas = SchemaCache(self._key_schema)

    def apply(self, record: Record) -> Record:
        schema = record.value_schema
        if schema is None:
            entries = require_map(record.value, _PURPOSE)
            key = {name: entries.get(name) for name in self.fields}
            return record.replace(key_schema=None, key=hash_map(key, len(key)))
        fields = self.fields_of(schema, record.value, _PURPOSE)
        return record.replace(
            key_schema=self._schemas.get(schema), key={name: fields[name] for name in self.fields}
        )

    def _key_schema(self, schema: Schema) -> Schema:
        for name in self.fields:
            if name not in schema.fields:
                raise DataError(f"Field does not exist: {name}")
        return Schema(Type.STRUCT, fields={name: schema.fields[name] for name in self.fields})
