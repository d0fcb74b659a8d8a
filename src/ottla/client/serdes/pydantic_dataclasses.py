"""Rejects pydantic dataclasses in the types that msgspec decodes.

msgspec treats them as plain dataclasses, so it would silently ignore their aliases, limits and validators.
"""

from dataclasses import is_dataclass
from typing import Any, get_origin

from ottla.client.serdes.type_hints import nested_types


class UnsupportedDataclass(TypeError):
    """A type contains a pydantic dataclass that msgspec would decode."""


def reject_pydantic_dataclasses(type_: Any) -> None:
    """Raise TypeError if msgspec would decode a pydantic dataclass at any depth of a type.

    The search stops at pydantic models, because pydantic decodes everything inside them.
    """
    for outer in nested_types(type_):
        class_: Any = get_origin(outer) or outer
        if hasattr(class_, "__pydantic_validator__") and is_dataclass(class_):
            name = getattr(class_, "__name__", class_)
            raise UnsupportedDataclass(
                f"{name} is a pydantic dataclass, whose aliases and limits would be ignored. Make it a "
                "subclass of `pydantic.BaseModel` instead."
            )
