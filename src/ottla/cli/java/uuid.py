"""Parses UUID arguments, reporting the same errors as Java's decoder."""

from ottla.cli.java.exceptions import IllegalArgument
from ottla.protocol.uuid import Uuid, parse_uuid

_ALPHABET = frozenset("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_")
_LENGTH_MAX = 24


def uuid_argument(text: str) -> Uuid:
    """Parse a UUID, raising IllegalArgument if it is invalid."""
    if len(text) <= _LENGTH_MAX:
        illegal = next((char for char in text.rstrip("=") if char not in _ALPHABET), None)
        if illegal is not None:
            raise IllegalArgument(f"Illegal base64 character {ord(illegal):x}")
        if len(text) % 4 == 1:
            raise IllegalArgument("Last unit does not have enough valid bits")

    try:
        return parse_uuid(text)
    except ValueError as error:
        raise IllegalArgument(str(error)) from None
