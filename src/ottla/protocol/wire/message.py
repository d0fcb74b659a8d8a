"""The base class of all messages, and the errors that they raise."""

from collections import defaultdict
from enum import Enum
from typing import Any, ClassVar, Final, Self

from mypy_extensions import mypyc_attr

from ottla.protocol.wire.primitives import Reader, UnsupportedVersion


class Unset(Enum):
    """The default of a parameter with a mutable value, so that each instance creates its own value."""

    UNSET = 0


UNSET: Final = Unset.UNSET


# Most messages are interpreted even in the wide build. `serializable` lets `read` skip `__init__`.
@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class Message:  # noqa: PLW1641  # defining `__eq__` makes it unhashable
    """A request, response or record, or a struct inside one, with the fields of all its versions.

    `read` leaves fields that don't exist in the given version at their defaults. Subclasses are plain classes
    with slots, because creating a dataclass takes half a millisecond, and dozens of messages are imported at
    startup. Messages are mutable and not hashable. A uuid is represented as 16 `bytes`.
    """

    __slots__ = ()

    FIELDS: ClassVar[tuple[str, ...]] = ()
    """The names of the fields, in the order of their definition."""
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

    def count_errors(self, errors: defaultdict[int, int]) -> None:
        """Add one to `errors` for each error code in a response, including those in its lists."""

    # mypyc's own versions of these two methods would drop the fields of an interpreted subclass.

    def __getstate__(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self.FIELDS}

    def __setstate__(self, state: dict[str, Any]) -> None:
        for name, value in state.items():
            setattr(self, name, value)

    def __eq__(self, other: object) -> bool:
        if other.__class__ is not self.__class__:
            return NotImplemented
        return all(getattr(self, name) == getattr(other, name) for name in self.FIELDS)

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={getattr(self, name)!r}" for name in self.FIELDS)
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
