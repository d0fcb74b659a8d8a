"""The base class for transformations that have a key variant and a value variant."""

from abc import abstractmethod
from typing import Any, ClassVar, Final

from msgspec.structs import replace

from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema
from ottla.connect.api.transformation import Transformation
from ottla.connect.values.invalid_value import TOO_DEEP

PACKAGE: Final = "org.apache.kafka.connect.transforms"
Typed = tuple[Schema | None, Any]


class KeyOrValue(Transformation):
    """A transformation that applies to either the key or the value."""

    is_for_key: ClassVar[bool] = False

    @abstractmethod
    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        """Transform the record's key or value, which is passed as `value`.

        Returns the new schema and the transformed data. Must not modify `value` in place. Raises DataError.
        """

    def apply(self, record: Record) -> Record:
        try:
            if self.is_for_key:
                schema, key = self.change(record.key_schema, record.key, record)
                return replace(record, key_schema=schema, key=key)
            schema, value = self.change(record.value_schema, record.value, record)
        except RecursionError:
            raise DataError(TOO_DEEP) from None
        return replace(record, value_schema=schema, value=value)


def variants(base: type[KeyOrValue]) -> list[type[KeyOrValue]]:
    """Create a transformation's two plugin classes, such as `Cast$Key` and `Cast$Value`."""
    return [
        type(
            f"{base.__name__}{part}",
            (base,),
            {
                "class_name": f"{PACKAGE}.{base.__name__}${part}",
                "is_for_key": part == "Key",
                "__module__": base.__module__,
                "__doc__": base.__doc__,
            },
        )
        for part in ("Key", "Value")
    ]
