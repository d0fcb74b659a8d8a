"""Rejects pydantic dataclasses in the types that msgspec decodes.

msgspec treats them as plain dataclasses, so it would silently ignore their aliases, limits and validators.
"""

from contextlib import suppress
from dataclasses import is_dataclass
from typing import Any, ClassVar, TypeVar, get_args, get_origin, get_type_hints

from ottla.client.serdes.type_hints import unwrap

_FIELD_LISTS = (
    "__dataclass_fields__",
    "__struct_fields__",
    "__attrs_attrs__",
    "__required_keys__",
    "_fields",
)
"""The attributes that identify dataclasses, structs, attrs classes, typed dictionaries and named tuples."""


class UnsupportedDataclass(TypeError):
    """A type contains a pydantic dataclass that msgspec would decode."""


def reject_pydantic_dataclasses(type_: Any) -> None:
    """Raise TypeError if msgspec would decode a pydantic dataclass at any depth of a type.

    The search stops at pydantic models, because pydantic decodes everything inside them.
    """
    types = [unwrap(type_).type_]
    for outer in types:  # the list grows as we iterate, but a recursive type is only added once
        class_: Any = get_origin(outer) or outer
        if hasattr(class_, "__pydantic_validator__") and is_dataclass(class_):
            name = getattr(class_, "__name__", class_)
            raise UnsupportedDataclass(
                f"{name} is a pydantic dataclass, whose aliases and limits would be ignored. Make it a "
                "subclass of `pydantic.BaseModel` instead."
            )

        types += [inner for inner, _ in map(unwrap, _inner_types(outer)) if inner not in types]


def _inner_types(type_: Any) -> list[Any]:
    """Return the types that msgspec decodes as part of a type: its arguments and its fields."""
    if isinstance(type_, TypeVar):
        return [type_.__bound__]

    class_ = get_origin(type_) or type_
    inner = list(get_args(type_))
    if isinstance(class_, type) and any(hasattr(class_, name) for name in _FIELD_LISTS):
        inner += getattr(class_, "__orig_bases__", ())  # such as `Box[Dose]` in `class Order(Box[Dose])`
        with suppress(NameError):  # a name that is only defined for type checkers
            inner += [hint for hint in get_type_hints(class_).values() if get_origin(hint) is not ClassVar]
    return inner
