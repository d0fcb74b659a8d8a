"""The interface of converters."""

from abc import ABC, abstractmethod
from typing import Any, ClassVar

from ottla.connect.api.plugin import Plugin
from ottla.connect.api.schema import Schema


class Converter(Plugin, ABC):
    """Converts between the keys, values or headers of records and the bytes in Kafka."""

    is_only_for_headers: ClassVar[bool] = False
    has_schema_ids: ClassVar[bool] = False
    """Whether data begins with the id of its schema. If a record has it in a header, the worker moves it."""

    def use_exact_numbers(self) -> None:
        """From now on, read a fraction without a schema as a `Decimal`, if the format has its digits."""

    @abstractmethod
    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        """Return the bytes of a value. Raises DataError."""

    @abstractmethod
    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        """Return the schema and the value in `data`. Raises DataError."""
