"""Saves the changes that a processor makes to the objects of its stores, as in `store[key].append(x)`.

A store has bytes, and decodes a new object for each read. So each object that a processor gets or sets is
remembered until the end of its call, and is written again if it has changed.
"""

from collections.abc import Callable, Hashable, Mapping
from contextlib import suppress
from enum import Enum
from gc import get_referents
from sys import getrefcount
from typing import Any, Final, Protocol, TypeVar

from ottla.client.serde import Serde
from ottla.streams.copying import IMMUTABLE, copy_of
from ottla.streams.stored_types import stored_format_name

T = TypeVar("T")
_LOANS_MIN: Final = 1_000
"""With more, objects are forgotten if the processor no longer has them. A scan then needs little memory."""
_OWN_REFERENCES: Final = 3
"""That of the loan or the outer object, a variable, and the argument of `getrefcount`."""
_REPEATABLE_FORMATS: Final = ("JSON", "JsonSchema", "Avro")
"""The formats that write the same bytes for two objects that were read from the same bytes."""


Loan = tuple[Any, bytes | None, Callable[[Any], bytes | None], "Lender", Any]
"""An object that the processor has, its bytes when it was last stored, the function for these bytes, the
store, and the key. It is a plain tuple, because each read and each write creates one."""


class Lender(Protocol):
    """A store whose objects a processor gets."""

    value_format: Serde[Any]

    def write(self, key: Any, value: Any) -> None: ...


class LentValues(dict[Hashable, Loan]):
    """The loans of one call of a processor, by store and key."""

    def __init__(self) -> None:
        self._loans_max = _LOANS_MIN

    def find(self, place: Hashable, stored: Any) -> Any:
        """Return the lent object of a key whose value is `stored`. None if that value has been replaced."""
        value, data, _, lender, _ = self[place]
        return (
            value if _is_equal(lender.value_format.deserialize(data), stored, lender.value_format) else None
        )

    def add(self, place: Hashable, loan: Loan) -> None:
        """Remember a loan, in place of an earlier one."""
        if len(self) >= self._loans_max:
            self._forget_unused()
        self[place] = loan

    def save(self) -> None:
        """Write the objects that have changed. Raises the errors of their serdes."""
        for place, (value, data, encode, lender, key) in self.items():
            try:
                has_same_bytes = encode(value) == data
            except (TypeError, ValueError):  # `write` raises a better error
                has_same_bytes = False
            if has_same_bytes and (data or b"").find(b"null") < 0:  # JSON also has null for NaN
                continue
            if _has_changed(value, data, lender.value_format, has_same_bytes=has_same_bytes):
                lender.write(key, value)
                self[place] = value, encode(value), encode, lender, key

    def before_forward(self, value: T) -> T:
        """Save the changes, because later steps can share a store. Return a copy of `value` for these steps.

        The value can contain objects of stores. A later step must not change a store through them, and an
        asynchronous step must not see what the processor does with them next.
        """
        self.save()
        return copy_of(value)

    def _forget_unused(self) -> None:
        self._loans_max *= 2  # so that `save` does not come back here
        self.save()
        for place in [place for place, loan in self.items() if not _is_in_use(loan)]:
            del self[place]
        self._loans_max = max(_LOANS_MIN, 2 * len(self))


def _is_in_use(loan: Loan) -> bool:
    """Return whether the processor still has the object, or a part of it, such as a list in a field."""
    parts, outer_lists = [loan[0]], []
    while parts:
        part = parts.pop()
        if type(part) in IMMUTABLE or isinstance(part, type | Enum) or (type(part) is tuple and not part):
            continue  # shared with unrelated objects
        if getrefcount(part) > _OWN_REFERENCES:
            return True
        if inner := _protobuf_parts(part):
            outer_lists.append(inner)  # in place of the reference from an outer object
        parts += inner or get_referents(part)
    return False


def _protobuf_parts(outer: Any) -> list[Any]:
    """Return the messages, lists and maps in a part of a Protobuf message. Empty for other objects.

    Protobuf keeps its data in C, and has no references to the Python objects of these parts. But it returns
    the same object for a part as long as that object exists. A part that is not set refers to its message.
    """
    if hasattr(outer, "ListFields"):
        fields = outer.DESCRIPTOR.fields
        inner = {field.number: value for field, value in outer.ListFields()}
        empty = [getattr(outer, field.name) for field in fields if field.number not in inner]
        return [*inner.values(), *filter(_is_protobuf_container, empty)]
    if _is_protobuf_container(outer):
        return list(outer.values() if isinstance(outer, Mapping) else outer)
    return []


def _is_protobuf_container(part: Any) -> bool:
    return type(part).__module__ == "google._upb._message" and hasattr(part, "MergeFrom")


def _has_changed(value: Any, data: bytes | None, format_: Serde[Any], *, has_same_bytes: bool) -> bool:
    """Return whether to write an object. `==` ignores the order of a dictionary, and can ignore fields."""
    stored = format_.deserialize(data)
    if not _is_equal(value, stored, format_):
        return True
    can_compare = not has_same_bytes and stored_format_name(format_) in _REPEATABLE_FORMATS
    return can_compare and format_.serialize(value) != format_.serialize(stored)


def _is_equal(first: Any, second: Any, format_: Serde[Any]) -> bool:
    with suppress(ValueError):  # arrays of NumPy have no truth value
        if first == second:
            return True
    return second is not None and format_.serialize(first) == format_.serialize(second)  # without `__eq__`
