"""Looks through `NewType`, `Annotated` and type aliases, which must not affect a type's format."""

from contextlib import suppress
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    ClassVar,
    Final,
    Literal,
    NamedTuple,
    NewType,
    TypeVar,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

_FIELD_LISTS = (
    "__dataclass_fields__",
    "__struct_fields__",
    "__attrs_attrs__",
    "__required_keys__",
    "_fields",
)
"""The attributes that identify dataclasses, structs, attrs classes, typed dictionaries and named tuples."""


class Unwrapped(NamedTuple):
    """A type stripped of its wrappers, plus the metadata from any `Annotated` wrappers."""

    type_: Any
    metadata: tuple[object, ...]

    def annotated(self) -> Any:
        """Return the type with its metadata attached, for a library to validate with."""
        return Annotated[self.type_, *self.metadata] if self.metadata else self.type_


def unwrap(type_: Any, metadata: tuple[object, ...] = ()) -> Unwrapped:
    """Remove all wrappers around a type. Its arguments, such as `Id` in `list[Id]`, stay as they are."""
    if get_origin(type_) in (Annotated, Final):
        inner, *inner_metadata = get_args(type_)
        return unwrap(inner, (*inner_metadata, *metadata))
    if isinstance(type_, NewType):
        return unwrap(type_.__supertype__, metadata)

    alias = get_origin(type_) or type_
    # Compare by name, because `typing_extensions` has its own `TypeAliasType`, and Python 3.11 doesn't have
    # the class at all.
    if type(alias).__name__ == "TypeAliasType":
        return unwrap(_alias_value(alias, get_args(type_)), metadata)
    return Unwrapped(type_, metadata)


def union_members(type_: Any, metadata: tuple[object, ...] = ()) -> list[Unwrapped]:
    """Return the unwrapped members of a union, flattening nested unions.

    A type that isn't a union is returned as the only member.
    """
    outer = unwrap(type_, metadata)
    if not _is_union(outer.type_):
        return [outer]
    return [member for part in get_args(outer.type_) for member in union_members(part, outer.metadata)]


def allows_none(type_: Any) -> bool:
    """Return whether a type includes None, either as a union member or in a `Literal`."""
    return any(
        member in (None, NoneType) or (get_origin(member) is Literal and None in get_args(member))
        for member, _ in union_members(type_)
    )


def without_none(type_: Any) -> Any:
    """Return a type that validates like `type_` but rejects None. If nothing else is left, return None.

    Aliases and `NewType` are replaced by their targets. Metadata stays at the level where it was declared,
    because some of it, such as pydantic's discriminator, applies to a whole union.
    """
    inner, metadata = unwrap(type_)
    if _is_union(inner):
        members = tuple(member for member in map(without_none, get_args(inner)) if member is not None)
        inner = Union[members] if members else None  # noqa: UP007  # `|` can't join a tuple of types
    elif get_origin(inner) is Literal:
        values = tuple(value for value in get_args(inner) if value is not None)
        inner = Literal[values] if values else None
    return None if inner in (None, NoneType) else Unwrapped(inner, metadata).annotated()


def nested_types(type_: Any) -> list[Any]:
    """Return a type and everything that msgspec decodes as a part of it, at any depth, all unwrapped."""
    types = [unwrap(type_).type_]
    for outer in types:  # the list grows as we iterate, but a recursive type is only added once
        types += [inner for inner, _ in map(unwrap, _inner_types(outer)) if inner not in types]
    return types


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


def _is_union(type_: Any) -> bool:
    return get_origin(type_) in (Union, UnionType)


def _alias_value(alias: Any, arguments: tuple[Any, ...]) -> Any:
    """Return an alias's target, with the type arguments filled in.

    For example, given `type Maybe[T] = T | None` and the argument `str`, the result is `str | None`.
    """
    value = alias.__value__
    substitutions = dict(zip(alias.__type_params__, arguments, strict=False))
    if isinstance(value, TypeVar):
        return substitutions.get(value, value)

    parameters = getattr(value, "__parameters__", ())
    if substitutions.keys().isdisjoint(parameters):
        return value
    if parameters == alias.__type_params__:  # also covers `*Ts`, which takes several arguments
        return value[arguments]
    return value[tuple(substitutions.get(parameter, parameter) for parameter in parameters)]
