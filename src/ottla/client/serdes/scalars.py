"""Types that allow only certain strings, integers or bytes: enums, literals and constrained types."""

from collections.abc import Callable
from enum import Enum, EnumType
from typing import Any, Literal, get_args, get_origin

from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.round_trip import from_msgspec
from ottla.client.serdes.type_hints import Unwrapped

Converter = Callable[[Any], Any]
"""Converts a plain value, such as a string, to a declared type. Raises InvalidData if it isn't allowed."""


def plain_value(data: object) -> object:
    """Return an enum member's value, and any other object unchanged."""
    return data.value if isinstance(data, Enum) else data


def plain_class(members: list[Unwrapped]) -> type | None:
    """Return the class that all of a union's plain values share, or None if they don't share one."""
    classes: set[type | None] = set()
    for type_, _ in members:
        if choices := _choices(type_):
            classes.update(type(plain_value(choice)) for choice in choices)
        else:
            classes.add(type_ if isinstance(type_, type) else None)
    return classes.pop() if len(classes) == 1 else None


def union_converter(members: list[Unwrapped]) -> Converter:
    """Return a converter that uses the first union member that accepts a value."""
    # Try enums and literals first. Otherwise `str | Color` would never return a `Color`.
    ordered = sorted(members, key=lambda member: not _choices(member.type_))
    converters = [_converter(member) for member in ordered]

    def convert(value: object) -> object:
        problems = []
        for converter in converters:
            try:
                return converter(value)
            except InvalidData as error:
                problems.append(str(error))
        raise InvalidData("; ".join(problems))

    return convert


def _choices(type_: Any) -> tuple[object, ...]:
    """Return an enum's members or a `Literal`'s values, or an empty tuple for any other type."""
    if isinstance(type_, EnumType):
        return tuple(type_.__members__.values())
    return get_args(type_) if get_origin(type_) is Literal else ()


def _converter(member: Unwrapped) -> Converter:
    if isinstance(member.type_, EnumType):
        return _enum_converter(member.type_)
    if get_origin(member.type_) is Literal:
        return _literal_converter(member.type_)
    return _constraint_converter(member.annotated())


def _enum_converter(enum: Any) -> Converter:
    def convert(value: object) -> object:
        try:
            return enum(value)
        except ValueError:  # its message quotes the value
            raise InvalidData(f"Invalid value for `{enum.__name__}`") from None

    return convert


def _literal_converter(literal: Any) -> Converter:
    choices = {plain_value(choice): choice for choice in get_args(literal)}

    def convert(value: object) -> object:
        if value not in choices:
            raise InvalidData("Invalid value for the `Literal`")
        return choices[value]

    return convert


def _constraint_converter(type_: Any) -> Converter:
    from msgspec.msgpack import Decoder, encode

    # A decoder analyzes the type once, whereas `msgspec.convert` would do so for every record.
    decoder = Decoder(type_)

    def convert(value: object) -> object:
        try:
            return decoder.decode(encode(value))
        except ValueError as error:
            raise from_msgspec(error) from None

    return convert
