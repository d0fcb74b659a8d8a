"""A converter for strings."""

import codecs
from typing import Any, Final

from ottla.config.settings import setting
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.to_string import to_string
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.json_form import from_json, is_json_form

_SCHEMA: Final = Schema(Type.STRING, optional=True)
_NOT_CHARSETS: Final = ("idna", "punycode", "unicode-escape", "raw-unicode-escape")


def _check_encoding(name: str) -> None:
    try:
        "a".encode(name)
        if codecs.lookup(name).name in _NOT_CHARSETS:
            raise LookupError
    except (LookupError, ValueError):
        raise ValueError(f"Unsupported encoding {name}") from None


class StringConverter(Converter):
    """Reads and writes strings. Other values are written as Java would print them, such as `{bed=7}`.

    An HL7 v2 message in its JSON form is written as plain HL7 text.
    """

    class_name = "org.apache.kafka.connect.storage.StringConverter"

    converter_encoding: str = setting(default="UTF-8", check=_check_encoding, importance="HIGH")
    """The character set used to encode and decode strings."""

    def __post_init__(self) -> None:
        name = codecs.lookup(self.converter_encoding).name
        self._codec = f"{name}-be" if name in ("utf-16", "utf-32") else name  # Java's default byte order
        self._prefix = codecs.BOM_UTF16_BE if name == "utf-16" else b""
        self._marks = (
            ("\ufeff".encode(self._codec), "\ufeff".encode(f"{name}-le")) if self._codec != name else ()
        )

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value.__class__ is not str:
            if value is None:
                return None
            if isinstance(value, bytes | bytearray | memoryview):
                raise DataError("StringConverter can't write a value of type bytes. Use ByteArrayConverter.")
            value = self._hl7_text(value) if is_json_form(value) else to_string(schema, value)
        data: bytes = value.encode(self._codec, "replace")
        return self._prefix + data if self._prefix and data else data

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return _SCHEMA, None
        if self._marks and data.startswith(self._marks):
            return _SCHEMA, data.decode(self.converter_encoding, "replace")
        return _SCHEMA, data.decode(self._codec, "replace")

    def _hl7_text(self, value: dict[str, Any]) -> str:
        """Return a message as HL7 text, with MSH-18 matching the encoding that is written to Kafka."""
        try:
            message = from_json(value)
            if not message.to_text().isascii() and message.encoding != self._codec:
                message = message.in_encoding(self._codec)
            return message.to_bytes().decode(message.encoding)  # fail rather than substitute question marks
        except Hl7Error as error:
            raise DataError(str(error)) from None
