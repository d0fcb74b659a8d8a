"""The converter for topics that hold the original bytes of HL7 messages."""

from typing import Any

from ottla import __version__
from ottla.config.settings import setting
from ottla.connect.api.converter import Converter
from ottla.connect.api.schema import Schema
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.schemas.hl7.charsets import check_encoding
from ottla.schemas.hl7.json_form import as_message, to_json
from ottla.schemas.hl7.message import Message


class Hl7Converter(Converter):
    """Stores HL7 v2 messages in Kafka as their original bytes. Connectors and transformations see JSON."""

    class_name = "ottla.connect.Hl7Converter"
    plugin_version = __version__

    encoding: str = setting(default="utf-8", check=check_encoding)
    """The encoding of messages whose MSH-18 is empty or `ASCII`.

    With `utf-8`, a message that is not valid UTF-8 is read as Latin-1.
    """
    encoding_override: bool = False
    """Whether to use `encoding` for all HL7 messages, regardless of MSH-18. MSH-18 is corrected to match."""

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        with as_data_error():
            return None if value is None else as_message(value).to_bytes()

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        with as_data_error():
            if data is None:
                return None, None
            return None, to_json(Message.parse(data, self.encoding, overrides=self.encoding_override))
