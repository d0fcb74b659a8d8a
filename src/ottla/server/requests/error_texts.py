"""Truncates error messages that quote client input, and so can be too long for the protocol."""

from typing import Final

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import STRING_MAX

_KEPT_CHARACTERS: Final = 1_000


def truncate_error_messages(message: Message) -> None:
    """Truncate, in place, any error message in a response that is too long to encode."""
    for name in message.FIELDS:
        value = getattr(message, name)
        if isinstance(value, str):
            if name.endswith(("error_message", "status_detail")) and len(value.encode()) > STRING_MAX:
                setattr(message, name, f"{value[:_KEPT_CHARACTERS]}...")
            continue
        for part in value if isinstance(value, list) else [value]:
            if isinstance(part, Message):
                truncate_error_messages(part)
