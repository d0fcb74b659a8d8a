"""The `ReplaceField` transformation."""

from collections.abc import Mapping
from typing import Any, Final

from ottla.config.key_rules import renamed
from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema
from ottla.connect.transforms.shared.checks import check_no_empty_names, split_pair
from ottla.connect.transforms.shared.hidden_fields import HidesFields
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import require_map, struct_like
from ottla.connect.transforms.shared.type_paths import TypesByPath
from ottla.connect.values.hash_map import hash_map
from ottla.connect.values.schema_cache import SchemaCache

_PURPOSE: Final = "field replacement"


def _parse_renames(renames: list[str]) -> dict[str, str]:
    for rename in renames:
        if len(split_pair(rename)) != 2:
            raise ValueError(f"Invalid rename mapping: {rename}")
    return dict(map(split_pair, renames))


class ReplaceField(KeyOrValue, HidesFields):
    """Removes and renames fields."""

    refused_keys = renamed({"blacklist": "exclude", "whitelist": "include"})

    exclude: list[str] = setting(default=[], check=check_no_empty_names)
    """The fields to remove. This takes precedence over `include`."""
    include: list[str] = setting(default=[], check=check_no_empty_names)
    """The fields to keep. If empty, all fields are kept."""
    renames: list[str] = setting(default=[], check=_parse_renames)
    """The fields to rename, as `old:new` pairs such as `hr:bpm,room:bed`."""

    def __post_init__(self) -> None:
        self._renames = _parse_renames(self.renames)
        self._overwritten = set(self._renames.values()) - self._renames.keys()
        self._excluded, self._included = frozenset(self.exclude), frozenset(self.include)
        self._schemas = SchemaCache(lambda schema: struct_like(schema, self._kept(schema.fields)))

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if value is None:
            return schema, None
        self.stop_source_without_fields(self.exclude, value, record)
        if schema is None:
            entries = require_map(value, _PURPOSE)
            self.require(self.exclude, entries, record)
            return None, hash_map(dict(self._kept(entries)), len(entries))

        fields = self.fields_of(schema, value, _PURPOSE)
        self.require(self.exclude, fields, record)
        return self._schemas.get(schema), dict(self._kept(fields))

    def change_types(self, types: TypesByPath) -> TypesByPath:
        names = {path[0]: path[0] for path in types if path and path[0] not in self._overwritten}
        old_to_new = {old: new for new, old in self._kept(names)}
        return {
            (old_to_new[path[0]], *path[1:]): logical
            for path, logical in types.items()
            if path and path[0] in old_to_new
        }

    def _kept(self, fields: Mapping[str, Any]) -> list[tuple[str, Any]]:
        renames = self._renames
        excluded = self._excluded
        included = self._included
        return [
            (renames.get(name, name), item)
            for name, item in fields.items()
            if name not in excluded and (not included or name in included)
        ]
