"""The base class of all messages, and the errors that they raise."""

from typing import Any, ClassVar, Final, Self

from ottla.protocol.wire.primitives import Reader, UnsupportedVersion

UNSET: Final[Any] = object()
"""Placeholder default for parameters with mutable values, so that each instance creates its own value."""


class Message:
    """A request, response or record, or a struct inside one, with the fields of all its versions.

    `read` leaves fields that don't exist in the given version at their defaults. Subclasses are plain classes
    with slots, because creating a dataclass takes half a millisecond, and dozens of messages are imported at
    startup. Messages are mutable and not hashable. A uuid is represented as 16 `bytes`.
    """

    __slots__: tuple[str, ...] = ()
    __hash__ = None  # type: ignore[assignment]

    KEY: ClassVar[int] = -1
    """The API key or record type, or -1 if the message has neither."""
    VERSIONS: ClassVar[tuple[int, int]] = (0, -1)
    """The lowest and highest version that can be read and written. Not set for structs."""

    @classmethod
    def read(cls, source: Reader, version: int) -> Self:
        """Decode a message. Raises ProtocolError for invalid data, or UnsupportedVersion."""
        raise NotImplementedError

    def write(self, out: bytearray, version: int) -> None:
        """Append the encoded message to `out`.

        Raises UnsupportedVersion if this version lacks a field that is set, and StringTooLong if a string is
        too long. In either case, `out` may be left with a partial message.
        """
        raise NotImplementedError

    def __eq__(self, other: object) -> bool:
        if other.__class__ is not self.__class__:
            return NotImplemented
        return all(getattr(self, name) == getattr(other, name) for name in self.__slots__)

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={getattr(self, name)!r}" for name in self.__slots__)
        return f"{type(self).__name__}({fields})"


def cannot_read(message: type[Message], version: int) -> UnsupportedVersion:
    return UnsupportedVersion(f"Can't read version {version} of {message.__name__}")


def cannot_write(message: Message, version: int) -> UnsupportedVersion:
    return UnsupportedVersion(f"Can't write version {version} of {type(message).__name__}")


def cannot_carry(field: str, version: int) -> UnsupportedVersion:
    """Return the error for a field that is set, but doesn't exist in this version.

    This only applies to fields that can't be ignored.
    """
    return UnsupportedVersion(f"Attempted to write a non-default {field} at version {version}")


def cannot_be_null(field: str, version: int) -> UnsupportedVersion:
    return UnsupportedVersion(f"Attempted to write a null {field} at version {version}")
