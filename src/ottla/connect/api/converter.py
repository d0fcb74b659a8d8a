"""The base class for converters."""

from abc import ABC, abstractmethod
from typing import Any, ClassVar

from ottla.connect.api.plugin import Plugin
from ottla.connect.api.schema import Schema


class Converter(Plugin, ABC):
    """Serializes record keys, values or headers to the bytes stored in Kafka, and back.

    Java: `Converter` and `HeaderConverter`.

    Example:
        ```python
        class HexConverter(Converter):
            def serialize(self, topic, schema, value):
                return None if value is None else bytes.fromhex(value)

            def deserialize(self, topic, data):
                return None, None if data is None else data.hex()
        ```
    """

    is_only_for_headers: ClassVar[bool] = False
    has_schema_ids: ClassVar[bool] = False
    """Whether serialized data starts with a schema id.

    If a record carries its schema id in a header instead, the worker prepends the id to the data.
    """

    def use_exact_numbers(self) -> None:
        """Read fractional numbers without a schema as `Decimal`, if the format preserves their digits.

        :meta private:
        """

    @abstractmethod
    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        """Encode a value as bytes. Raises DataError. Java: `Converter.fromConnectData`."""

    @abstractmethod
    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        """Return the schema and the value in `data`. Raises DataError. Java: `Converter.toConnectData`."""
