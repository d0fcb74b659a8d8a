"""The `ExtractField` transformation."""

import re
from typing import Any, Final, Literal

from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.required_fields import RequiresFields
from ottla.connect.transforms.shared.structs import require_map, require_struct
from ottla.connect.transforms.shared.type_paths import (
    TypesByPath,
    types_below,
)
from ottla.connect.values.nulls import field_value

_PURPOSE: Final = "field extraction"
_STEP: Final = re.compile(r"`(.*?)(?<!\\)`(?=\.|\Z)|(?!`)([^.]*)", re.DOTALL)


class ExtractField(KeyOrValue, RequiresFields):
    """Replaces the key or value with one of its fields. Nulls are passed through unchanged."""

    field: str
    """The name of the field to extract."""
    field_syntax_version: Literal["V1", "V2"] = setting(default="V1", importance="HIGH")
    """With `V2`, `field` is a path such as `patient.id`, and names that contain dots must be wrapped in
    backticks."""

    def __post_init__(self) -> None:
        self._path = _parse_path(self.field) if self.field_syntax_version == "V2" else [self.field]

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        for depth, name in enumerate(self._path, 1):
            if schema is not None:
                fields = {} if value is None else require_struct(schema, value, _PURPOSE)
            elif value is not None:
                fields = require_map(value, _PURPOSE)
            else:
                return None, None

            present = fields if schema is None else schema.fields
            if name not in present:
                self.reject_missing(self.field, present, record)
                return None, None

            schema = schema and schema.fields[name]
            if schema is None:
                value = fields[name]
            elif value is not None:
                replaces = self.replace_null_with_default
                if replaces is False and depth < len(self._path):
                    replaces = True  # as in Kafka, the setting only applies to the last step
                value = field_value(fields, name, schema, replaces)

        self.found_names.add(self.field)
        return schema, value

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return types_below(types, tuple(self._path))


def _parse_path(path: str) -> list[str]:
    steps = []
    position = 0
    while position <= len(path):
        match = _STEP.match(path, position)
        if match is None:
            raise ConfigException(
                f"Incomplete backtick pair in path: [{path}], consider adding a backslash before backtick at "
                f"position {position} to escape it"
            )
        steps.append(match[2] if match[1] is None else match[1].replace("\\`.", "`."))
        position = match.end() + 1
    return steps
