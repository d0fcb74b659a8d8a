"""The interface of converters."""

from abc import ABC, abstractmethod
from typing import Any, ClassVar

from ottla.connect.api.plugin import Plugin
from ottla.connect.api.schema import Schema


class Converter(Plugin, ABC):
    """Converts between the keys, values or headers of records and the bytes in Kafka.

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

    If a record has its schema id in a header, the worker puts the id in front of the data.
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
