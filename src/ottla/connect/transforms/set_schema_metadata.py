"""The `SetSchemaMetadata` transformation."""

from dataclasses import replace
from typing import Any, Final

from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import ReadsFields
from ottla.connect.values.schema_cache import SchemaCache

_PURPOSE: Final = "updating schema metadata"


class SetSchemaMetadata(KeyOrValue, ReadsFields):
    """Sets the schema's name, its version, or both."""

    schema_name: str | None = setting(default=None, importance="HIGH")
    """The new schema name."""
    schema_version: int | None = setting(default=None, type="INT", importance="HIGH")
    """The new schema version."""

    def __post_init__(self) -> None:
        given: dict[str, Any] = {"name": self.schema_name, "version": self.schema_version}
        changes = {name: value for name, value in given.items() if value is not None}
        if not changes:
            raise ConfigException("Neither schema name nor version configured")
        self._schemas = SchemaCache(lambda schema: replace(schema, **changes))

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if schema is None:
            if value is not None:
                raise DataError(f"Schema required for [{_PURPOSE}]")
            return None, None
        if value is not None and schema.type is Type.STRUCT:
            value = self.fields_of(schema, value, _PURPOSE)
        return self._schemas.get(schema), value
