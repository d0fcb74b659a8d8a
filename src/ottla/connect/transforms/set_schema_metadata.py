"""The `SetSchemaMetadata` transformation."""

from dataclasses import replace
from typing import Any, Final

from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.cast import Cast
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import ReadsFields
from ottla.connect.values.logical_types import is_logical, logical_type
from ottla.connect.values.plain_form import speller
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.validation import LOGICAL_NAMES

_PURPOSE: Final = "updating schema metadata"


class SetSchemaMetadata(KeyOrValue, ReadsFields):
    """Sets the schema's name, its version, or both.

    If the old name gave a number its meaning, as for a captured date, the value becomes a string first.
    """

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
        self._to_string = Cast(spec=["string"])

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if schema is None:
            if value is not None:
                raise DataError(f"Schema required for [{_PURPOSE}]")
            return None, None
        is_encoded = schema.name not in LOGICAL_NAMES and speller(logical_type(schema)) is not None
        if is_encoded and not is_logical(self._schemas.get(schema)):
            schema, value = self._to_string.change(schema, value, record)
        elif value is not None and schema.type is Type.STRUCT:
            value = self.fields_of(schema, value, _PURPOSE)
        return schema and self._schemas.get(schema), value
