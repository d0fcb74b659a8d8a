"""Masks the text of HL7 messages, keeping only the fields on an allowlist."""

import re
from collections.abc import Callable
from functools import lru_cache
from operator import itemgetter
from typing import Final

from ottla.overview.records.masking.rules import PARTS_MAX, Places, Unmaskable
from ottla.schemas.hl7.message import BLANKS

_START: Final = re.compile(r"MSH([!-/:-@\[-`{-~])(?:(?!\1)[!-/:-@\[-`{-~]){2,5}(?=\1|[\r\n]|\Z)").match
_SWALLOWED_SEGMENT: Final = re.compile(r"[\n\x0b\x1c][ \t]*[A-Z][A-Z0-9]{2}[^\w\s]").findall
"""Finds segments that aren't preceded by a CR. Their fields would be mistaken for those of the previous
segment."""
_INNER_SEGMENT: Final = re.compile(
    r"(?:(?<![A-Z])(?:PID|PD1|PV[12]|NK1|GT1|IN[123]|MRG|EVN|ORC|OB[RX]|NTE|DG1|AL1|PR[1T]|ROL|RX[AEO]|TXA)"
    r"|[ >\\]Z[A-Z0-9]{2})([^\w\s])"
).findall
"""Finds the name of a segment with personal data in the middle of a line, for example after a literal `<CR>`.
Returns the delimiter that follows the name."""
_LINE_END: Final = re.compile(f"\r[{BLANKS}]*").sub
_AROUND: Final = f"\ufeff{BLANKS}"

_Edit = Callable[[str], str]


class Hl7Mask:
    """Removes every field and segment that isn't on the allowlist."""

    def __init__(self, places: Places) -> None:
        self._places = places
        self._edits = lru_cache(10)(self._new_edits)

    def apply(self, message: str) -> str:
        """Return the masked message. Raises Unmaskable."""
        start, text = _checked(message)
        edits = self._edits(start[3:6])
        lines = [line for line in text.split("\r") if line[:3] in edits]

        # Every message has at least two segments. If there is no CR, the segments must have been joined in
        # some way that we don't recognize.
        if "\r" not in text or any(start[3] in _INNER_SEGMENT(line, 3) for line in lines):
            raise Unmaskable
        return "".join(f"{edits[line[:3]](line)}\r" for line in lines)

    def _new_edits(self, delimiters: str) -> dict[str, _Edit]:
        edits = {}
        for name, places in ({"MSH": set[tuple[int, int]]()} | self._places).items():
            if name == "MSH":  # MSH-1 is the separator itself, and MSH-2 lists the other delimiters
                numbers = {(field and field - 1, part) for field, part in places if field not in (1, 2)}
                first = 2
            else:
                numbers = places
                first = 1
            edits[name] = _keeping(numbers, first, delimiters)
        return edits


def _checked(message: str) -> tuple[str, str]:
    """Validate and normalize a message, raising Unmaskable if it can't be masked safely.

    Returns two strings: `MSH` followed by the delimiters, and the message's segments separated by CR.
    """
    text = message.strip(_AROUND)
    if (match := _START(text)) is None:
        raise Unmaskable

    start = match[0]
    separator = match[1]
    text = _LINE_END("\r", text if "\r" in text else text.replace("\n", "\r"))

    if (
        _odd_line(separator)(text)
        or text.count(start[:5]) != 1
        or "\x1b" in text  # after an ISO 2022 escape, delimiters can be parts of characters
        or any(segment[-1] == separator for segment in _SWALLOWED_SEGMENT(text))
        or (len(text) > PARTS_MAX and sum(map(text.count, start[3:6] + "\r")) > PARTS_MAX)
    ):
        raise Unmaskable
    return start, text


@lru_cache(10)
def _odd_line(separator: str) -> Callable[[str], object]:
    """Return a function that searches for a line that isn't a valid segment."""
    return re.compile(rf"\r(?![A-Z][A-Z0-9][A-Z0-9](?:[{re.escape(separator)}\r]|\Z))").search


def _components(places: set[tuple[int, int]]) -> dict[int, set[int]]:
    """Return the allowed components for each field that isn't allowed in its entirety."""
    fields = {field for field, _ in places if (field, 0) not in places}
    return {number: {part for field, part in places if field == number} for number in fields}


def _keeping(places: set[tuple[int, int]], first: int, delimiters: str) -> _Edit:
    if (0, 0) in places:
        return str

    separator, component, repetition = list(delimiters)
    partly = [
        (field, _picker({part - 1 for part in parts}, component))
        for field, parts in _components(places).items()
    ]
    pick = _picker({*range(first), *(field for field, _ in places)}, separator)

    def edit(line: str) -> str:
        fields = pick(line).split(separator)
        for field, pick_parts in partly:
            if field < len(fields):
                fields[field] = repetition.join(map(pick_parts, fields[field].split(repetition)))
        return separator.join(fields).rstrip(separator)

    return edit if partly else pick


def _picker(indexes: set[int], separator: str) -> _Edit:
    """Return a function that keeps only the parts at `indexes`.

    Its output doesn't reveal how many more parts the input had.
    """
    count = max(indexes) + 1
    padding = [""] * count
    get = itemgetter(*(index if index in indexes else -1 for index in range(count)), -1)
    join = separator.join

    def pick(text: str) -> str:
        return join(get(text.split(separator, count) + padding)).rstrip(separator)

    return pick
