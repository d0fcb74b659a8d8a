"""Splits a file or frame into messages, with or without the batch segments FHS, BHS, BTS and FTS."""

import re
from codecs import BOM_UTF8
from collections.abc import Iterable
from itertools import pairwise, takewhile
from typing import Final

from ottla.schemas.hl7.errors import SEGMENT_SEQUENCE_ERROR, Hl7Error
from ottla.schemas.hl7.message import Message

_BOUNDARY: Final = re.compile(
    rb"(?<=[\r\n\x0b\x1c])(?:\xef\xbb\xbf)?"
    rb"(?:(?:MSH|FHS|BHS)(?:\||([^\w\s])(?!\1)[^\w\s]{3})|[BF]TS(?:[|\r\n]|([^\w\s])\d{0,10}(?:\2|[\r\n])))"
)
"""Matches a header with its delimiters or a trailer with its count, but not text like `FHS: 140 bpm`."""
_JOINED: Final = "A line contains the start of another message. End each message with a carriage return."
_ENVELOPE: Final = re.compile(rb"(?:\xef\xbb\xbf)?(?:(?:FHS|BHS|BTS|FTS)(?:[^\w \r\n][^\r\n]*)?)?")
_COUNT: Final = re.compile(rb"(?:\xef\xbb\xbf)?([BF]TS)[^\w\s](\d{1,10})(?!\d)")
PADDING: Final = b"\r\n \t\0\x1a\x0b\x1c"


def boundaries(data: bytes) -> list[int]:
    """Return the positions where a message or batch segment starts, other than position 0."""
    return [boundary.start() for boundary in _BOUNDARY.finditer(data)]


def is_envelope(data: bytes) -> bool:
    """Return whether the bytes between two boundaries are only a batch segment or padding."""
    return _ENVELOPE.fullmatch(data.strip(PADDING)) is not None


def is_batch(data: bytes) -> bool:
    return data.lstrip(PADDING + b"\xef\xbb\xbf").startswith((b"FHS", b"BHS"))


def count_error(envelope: bytes, earlier: Iterable[bytes]) -> Hl7Error | None:
    """Return an error if `envelope` is a trailer that counts more messages or batches than precede it.

    Args:
        earlier: The first bytes after each earlier boundary, nearest first.
    """
    if (trailer := _COUNT.match(envelope)) is None:
        return None

    expected = int(trailer[2])
    names = (start.removeprefix(BOM_UTF8)[:3] for start in earlier)
    if trailer[1] == b"BTS":
        found = sum(1 for _ in takewhile(b"MSH".__eq__, names))
        text = f"BTS-1 counts {expected} messages, but the batch has {found}."
    else:
        found = _count_batches(names, expected)
        text = f"FTS-1 counts {expected} batches, but the file has {found}."
    return Hl7Error(f"{text} Send the missing ones.", SEGMENT_SEQUENCE_ERROR) if found < expected else None


def _count_batches(names: Iterable[bytes], enough: int) -> int:
    """Count a file's batches from its end, and stop early once there are `enough`.

    BHS and BTS are both optional. So a message that neither of them delimits may be a batch by itself, and a
    file without any segments has one empty batch.
    """
    count = undelimited = 0
    has_trailer = False
    for name in names:
        if name in (b"FHS", b"FTS") or max(count, 1) >= enough:
            break
        if name == b"BTS":
            count += undelimited + 1
        elif not has_trailer:
            count += name == b"BHS"
            undelimited += name == b"MSH"

        if name in (b"BHS", b"BTS"):
            undelimited = 0
            has_trailer = name == b"BTS"
    return max(count + undelimited, 1)


def split_messages(data: bytes) -> list[tuple[bytes, Hl7Error | None]]:
    """Split the data into messages. A lone message keeps any blank lines that precede it.

    A trailer that reveals missing messages or batches is returned too, with its error.
    """
    pieces = [data[start:end] for start, end in pairwise([0, *boundaries(data + b"\r"), len(data)])]
    messages: list[tuple[bytes, Hl7Error | None]] = []
    for index, piece in enumerate(pieces):
        if not is_envelope(piece):
            messages.append((piece, None))
        elif error := count_error(piece, (pieces[before] for before in reversed(range(index)))):
            messages.append((piece, error))
    return messages if len(messages) > 1 or is_batch(data) else [(data, None)]


def parse_single(data: bytes, encoding: str, *, overrides: bool) -> Message:
    """Like `Message.parse`, but also reject a fragment, and a second message in the middle of a line."""
    message = Message.parse(data, encoding, overrides=overrides)
    if data.count(f"MSH{message.delimiters.characters}".encode()) > 1:
        raise Hl7Error(_JOINED)
    message.check_whole()
    return message
