"""The `ValueToKey` transformation."""

from typing import Any, Final

from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.checks import check_names
from ottla.connect.transforms.shared.key_or_value import PACKAGE
from ottla.connect.transforms.shared.required_fields import RequiresFields
from ottla.connect.transforms.shared.structs import require_map
from ottla.connect.transforms.shared.type_paths import types_by_path, with_types_by_path
from ottla.connect.values.hash_map import hash_map
from ottla.connect.values.python_types import as_dict
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.type_header import KEY_HEADER, VALUE_HEADER

_PURPOSE: Final = "copying fields from value to key"
_ABSENT: Final = Schema(Type.STRING, optional=True)


class ValueToKey(RequiresFields):
    """Replaces the key with a struct built from fields of the value, or a map if there is no schema.

    A tombstone has no value, so its new key is built from its old one. It fails if that lacks the fields.
    """

    class_name = f"{PACKAGE}.ValueToKey"
    uses_key = False

    fields: list[str] = setting(check=check_names, importance="HIGH")
    """The fields to copy from the value into the key."""

    def __post_init__(self) -> None:
        self._schemas = SchemaCache(self._key_schema)

    @property
    def replaces_key(self) -> bool:
        return True

    def apply(self, record: Record) -> Record:
        if record.value is None:
            if record.key is None:
                return record
            if (old_key := as_dict(record.key)) is not None and old_key.keys() >= set(self.fields):
                return self._with_key(record, record.key_schema, old_key, KEY_HEADER)
        return self._with_key(record, record.value_schema, record.value, VALUE_HEADER)

    def _with_key(self, record: Record, schema: Schema | None, origin: Any, types_header: str) -> Record:
        if schema is not None:
            fields = self.fields_of(schema, origin, _PURPOSE)
            self.require(self.fields, schema.fields, record)
            key = {name: fields.get(name) for name in self.fields}
            return record.replace(key_schema=self._schemas.get(schema), key=key)

        entries = require_map(origin, _PURPOSE)
        self.require(self.fields, entries, record)
        key = {name: entries.get(name) for name in self.fields}
        keyed = record.replace(key_schema=None, key=hash_map(key, len(key)))
        if not record.headers:
            return keyed

        types = types_by_path(record, types_header, entries)
        copied = {path: logical for path, logical in types.items() if path and path[0] in key}
        return with_types_by_path(keyed, KEY_HEADER, key, copied)

    def _key_schema(self, schema: Schema) -> Schema:
        return Schema(Type.STRUCT, fields={name: schema.fields.get(name, _ABSENT) for name in self.fields})
