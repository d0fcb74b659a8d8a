"""Splits a file or frame into messages, with or without the batch segments FHS, BHS, BTS and FTS."""

import re
from itertools import pairwise
from typing import Final

from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import Message

_BOUNDARY: Final = re.compile(
    rb"(?<=[\r\n\x0b\x1c])(?:\xef\xbb\xbf)?"
    rb"(?:(?:MSH|FHS|BHS)(?:\||([^\w\s])(?!\1)[^\w\s]{3})|[BF]TS(?:[|\r\n]|([^\w\s])\d{0,10}(?:\2|[\r\n])))"
)
"""Matches a header with its delimiters or a trailer with its count, but not text like `FHS: 140 bpm`."""
_JOINED: Final = "A line contains the start of another message. End each message with a carriage return."
_ENVELOPE: Final = re.compile(rb"(?:\xef\xbb\xbf)?(?:(?:FHS|BHS|BTS|FTS)(?:[^\w \r\n][^\r\n]*)?)?")
PADDING: Final = b"\r\n \t\0\x1a\x0b\x1c"


def boundaries(data: bytes) -> list[int]:
    """Return the positions where a message or batch segment starts, other than position 0."""
    return [boundary.start() for boundary in _BOUNDARY.finditer(data)]


def is_envelope(data: bytes) -> bool:
    """Return whether the bytes between two boundaries are only a batch segment or padding."""
    return _ENVELOPE.fullmatch(data.strip(PADDING)) is not None


def is_batch(data: bytes) -> bool:
    return data.lstrip(PADDING + b"\xef\xbb\xbf").startswith((b"FHS", b"BHS"))


def split_messages(data: bytes) -> list[bytes]:
    """Split the data into messages. A lone message keeps any blank lines that precede it."""
    pieces = [data[start:end] for start, end in pairwise([0, *boundaries(data + b"\r"), len(data)])]
    messages = [piece for piece in pieces if not is_envelope(piece)]
    return messages if len(messages) > 1 or is_batch(data) else [data]


def parse_single(data: bytes, encoding: str, *, overrides: bool) -> Message:
    """Like `Message.parse`, but also reject a second message that starts in the middle of a line."""
    message = Message.parse(data, encoding, overrides=overrides)
    if data.count(f"MSH{message.delimiters.characters}".encode()) > 1:
        raise Hl7Error(_JOINED)
    return message
