"""The `hl7.type` record header."""

from typing import Final

from ottla.connect.api.records import Header
from ottla.connect.api.schema import Schema, Type
from ottla.schemas.hl7.message import Message

_STRING: Final = Schema(Type.STRING)


def type_header(message: Message) -> Header:
    """Return the record header that holds a message's type, such as `ADT^A01`."""
    return Header("hl7.type", f"{message.get('MSH-9.1')}^{message.get('MSH-9.2')}".removesuffix("^"), _STRING)
