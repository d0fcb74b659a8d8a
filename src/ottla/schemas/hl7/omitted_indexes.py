"""Finds the values that a path misses because an omitted index selects only the first of several."""

from ottla.schemas.hl7.message import EVERY, FieldPath, Message, Segment, parse_path, part_of


def misses_segments(message: Message, path: str) -> bool:
    """Return whether a path such as `OBX-5` has no segment index, and a later segment has another value."""
    place = parse_path(path, allows_every=True)
    segments = message.all(place.segment)
    if len(segments) < 2 or not path.startswith(f"{place.segment}-"):
        return False

    first, *later = (_texts(message, segment, place) for segment in segments)
    return bool(set[str]().union(*later) - {"", *first})


def misses_repetitions(message: Message, path: str) -> bool:
    """Return whether a path such as `PID-5.1` has no repetition index, and a later one has another value."""
    place = parse_path(path, allows_every=True)
    if not place.depth or "[" in path.partition("-")[2]:
        return False

    segments = message.all(place.segment)
    if place.occurrence != EVERY:
        segments = segments[place.occurrence - 1 : place.occurrence]
    fields = (_texts(message, segment, place._replace(repetition=EVERY)) for segment in segments)
    return any(set(later) - {"", first} for first, *later in fields)


def with_every_index(path: str) -> str:
    """Return the path with `[*]` in place of each omitted index: `OBX-8` becomes `OBX[*]-8[*]`.

    A path that names a component, such as `PID-3.1`, has thereby chosen the first repetition.
    """
    segment, _, rest = path.partition("-")
    field, dot, parts = rest.partition(".")
    segment += "" if "[" in segment else "[*]"
    field += "" if "[" in field or dot else "[*]"
    return f"{segment}-{field}{dot}{parts}"


def values_at(message: Message, path: str) -> list[str]:
    """Like `Message.get`, but `[*]` selects several values. If the segment is missing, the value is ""."""
    place = parse_path(path, allows_every=True)
    fields = [segment.field(place.field) for segment in message.all(place.segment)]
    if place.occurrence != EVERY:
        fields = fields[place.occurrence - 1 : place.occurrence]

    if not fields or place.is_delimiter:
        return fields or [""]
    if place.is_whole:
        return [message.delimiters.unescape(field, message.encoding) for field in fields]

    separator = message.delimiters.repetition
    if place.repetition == EVERY:
        repetitions = [repetition for field in fields for repetition in field.split(separator)]
    else:
        repetitions = [part_of(field, separator, place.repetition) for field in fields]
    return [message.value(repetition, place.component, place.subcomponent) for repetition in repetitions]


def _texts(message: Message, segment: Segment, place: FieldPath) -> list[str]:
    """Return the raw text at `place` in each selected repetition, without trailing delimiters."""
    delimiters = message.delimiters
    field = segment.field(place.field)
    if not place.depth:
        texts = [field]
    elif place.repetition == EVERY and delimiters.repetition:
        texts = field.split(delimiters.repetition)
    else:
        texts = [part_of(field, delimiters.repetition, place.repetition or 1)]

    if place.depth > 1:
        texts = [part_of(text, delimiters.component, place.component) for text in texts]
    if place.depth > 2:
        texts = [part_of(text, delimiters.subcomponent, place.subcomponent) for text in texts]
    separators = delimiters.repetition + delimiters.component + delimiters.subcomponent
    return [text.rstrip(separators) for text in texts]
