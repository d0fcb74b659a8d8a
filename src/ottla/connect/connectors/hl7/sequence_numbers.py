"""The receiver's side of HL7's sequence number protocol (HL7 2.9, section 2.9.1).

We keep no counter. When a sender starts a link, we reply that any number may come next, and it continues with
its oldest unacknowledged message. Gaps are accepted, because many senders fill MSH-13 without following the
protocol.
"""

import re
from typing import Final

from ottla.schemas.hl7.message import Message

_ANY_NUMBER: Final = "-1"
_LINK_NUMBERS: Final = ("0", "-1")
"""The values of MSH-13 that start a link, and that resynchronize it."""
_POSITIVE: Final = re.compile(r"\+?[0-9]+(\.0*)?")


def expected_number(message: Message) -> str:
    """Return MSA-4 for the acknowledgement of a message, or "" if the message has no sequence number."""
    number = message.header.field(13)
    if number in _LINK_NUMBERS:
        return _ANY_NUMBER
    return number if _POSITIVE.fullmatch(number) else ""


def is_link_message(message: Message) -> bool:
    """Return whether a message only starts or resynchronizes a link, and has no content to store."""
    no_value = message.delimiters.characters + '"'
    return message.header.field(13) in _LINK_NUMBERS and not any(
        field.strip(no_value) for segment in message.segments[1:] for field in segment.fields[1:]
    )
