"""The `HeaderFrom` transformation."""

from typing import Any, Literal

from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema
from ottla.connect.transforms.shared.checks import check_has_entries
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import ReadsFields, require_map, struct_like
from ottla.connect.transforms.shared.type_paths import TypesByPath, types_without
from ottla.connect.transforms.shared.typed_field import TypedField
from ottla.connect.values.hash_map import hash_map_with_changes
from ottla.connect.values.schema_cache import SchemaCache


class HeaderFrom(KeyOrValue, ReadsFields):
    """Copies or moves fields into headers."""

    fields: list[str] = setting(check=check_has_entries, importance="HIGH")
    """The names of the fields to copy or move."""
    headers: list[str] = setting(check=check_has_entries, importance="HIGH")
    """The header names to use, one for each field."""
    operation: Literal["move", "copy"] = setting(importance="HIGH")
    """Whether to `move` the fields out of the key or value, or `copy` them and leave them in place."""

    def __post_init__(self) -> None:
        if len(self.fields) != len(self.headers):
            raise ConfigException(
                "'fields' config must have the same number of elements as 'headers' config."
            )
        self._purpose = f"header {self.operation}"
        self._schemas = SchemaCache(
            lambda schema: struct_like(schema, self._kept(dict(schema.fields)).items())
        )

    def apply(self, record: Record) -> Record:
        schema, value = self.part_of(record)
        fields = self.fields_of(schema, value, self._purpose) if schema else require_map(value, self._purpose)

        types = self.header_types(record)
        added = []
        for name, header in zip(self.fields, self.headers, strict=True):
            if schema is not None and name not in schema.fields:
                raise DataError(f"Field does not exist: {name}")
            field = TypedField.of(fields.get(name), schema and schema.fields[name], types.get((name,)))
            added.append(field.as_header(header))

        changed = super().apply(record)
        return changed.replace(headers=(*changed.headers, *added))

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if schema is None:
            return None, self._kept(hash_map_with_changes(require_map(value, self._purpose), {}))
        if self.operation == "copy":
            return schema, value
        return self._schemas.get(schema), self._kept(self.fields_of(schema, value, self._purpose))

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return types if self.operation == "copy" else types_without(types, self.fields)

    def _kept(self, fields: dict[str, Any]) -> dict[str, Any]:
        return {
            name: item for name, item in fields.items() if self.operation == "copy" or name not in self.fields
        }
