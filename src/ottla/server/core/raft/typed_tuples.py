"""Named tuples whose equality includes their type.

Defining one of these is ten times faster than defining a frozen dataclass.
"""

from typing import TypeVar

Kind = TypeVar("Kind")


def with_typed_equality(kind: type[Kind]) -> type[Kind]:
    """Make a named tuple compare equal only to its own type, since effects can have identical fields."""

    def is_equal(one: tuple[object, ...], other: object) -> bool:
        return type(one) is type(other) and tuple(one) == tuple(other)

    def is_unequal(one: tuple[object, ...], other: object) -> bool:
        return not is_equal(one, other)

    # Direct assignment would fail mypy, which expects `object` rather than `tuple`.
    setattr(kind, "__eq__", is_equal)  # noqa: B010
    setattr(kind, "__ne__", is_unequal)  # noqa: B010
    setattr(kind, "__hash__", tuple.__hash__)  # noqa: B010
    return kind
