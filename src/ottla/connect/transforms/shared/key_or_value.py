"""The base class for transformations that have a key variant and a value variant."""

from abc import abstractmethod
from typing import Any, ClassVar, Final

from msgspec.structs import replace

from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.shared.type_paths import TypesByPath, types_by_path, with_types_by_path
from ottla.connect.values.invalid_value import TOO_DEEP
from ottla.connect.values.type_header import KEY_HEADER, VALUE_HEADER

PACKAGE: Final = "org.apache.kafka.connect.transforms"
Typed = tuple[Schema | None, Any]


class KeyOrValue(Transformation):
    """A transformation that applies to either the key or the value."""

    is_for_key: ClassVar[bool] = False
    types_header: ClassVar[str] = VALUE_HEADER

    @abstractmethod
    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        """Transform the record's key or value, which is passed as `value`.

        Returns the new schema and the transformed data. Must not modify `value` in place. Raises DataError.
        """

    def change_types(self, types: TypesByPath) -> TypesByPath:
        """Do to the types in a schemaless record's header what `change` does to its fields."""
        return types

    def header_types(self, record: Record) -> TypesByPath:
        """Return the types of the record's key or value, if it has a header for them instead of a schema."""
        schema, value = self.part_of(record)
        return types_by_path(record, self.types_header, value) if schema is None and record.headers else {}

    def part_of(self, record: Record) -> Typed:
        return (record.key_schema, record.key) if self.is_for_key else (record.value_schema, record.value)

    def apply(self, record: Record) -> Record:
        try:
            if self.is_for_key:
                schema, value = self.change(record.key_schema, record.key, record)
                changed = replace(record, key_schema=schema, key=value)
            else:
                schema, value = self.change(record.value_schema, record.value, record)
                changed = replace(record, value_schema=schema, value=value)
        except RecursionError:
            raise DataError(TOO_DEEP) from None

        if record.headers and (types := self.header_types(record)):
            return with_types_by_path(changed, self.types_header, value, self.change_types(types))
        return changed


def variants(base: type[KeyOrValue]) -> list[type[KeyOrValue]]:
    """Create a transformation's two plugin classes, such as `Cast$Key` and `Cast$Value`."""
    return [
        type(
            f"{base.__name__}{part}",
            (base,),
            {
                "class_name": f"{PACKAGE}.{base.__name__}${part}",
                "is_for_key": part == "Key",
                "uses_key": part == "Key",
                "types_header": KEY_HEADER if part == "Key" else VALUE_HEADER,
                "__module__": base.__module__,
                "__doc__": base.__doc__,
            },
        )
        for part in ("Key", "Value")
    ]
