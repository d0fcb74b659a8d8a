"""Rejects a subclass whose extra fields would be written to a topic that is declared with its base class."""

from collections.abc import Iterable, Mapping, Set
from typing import Any, get_origin

from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.round_trip import fields_of_class
from ottla.client.serdes.type_hints import nested_types


def declared_classes(type_: Any) -> list[type]:
    """Return the classes with fields at any depth of a type. The search stops at pydantic models."""
    classes = (get_origin(inner) or inner for inner in nested_types(type_))
    return [class_ for class_ in classes if isinstance(class_, type) and fields_of_class(class_) is not None]


def reject_undeclared_fields(written: Any, read: Any) -> None:
    """Raise InvalidData if an object at any depth has a field that is missing when it is read back."""
    pairs = [(written, read)]
    for ours, theirs in pairs:  # the list grows as we iterate
        pairs += _parts(ours, theirs)


def _parts(written: Any, read: Any) -> Iterable[tuple[Any, Any]]:
    """Pair each part of a value with the part that was read back in its place. Raises InvalidData."""
    if (declared := fields_of_class(read.__class__)) is not None:
        extra = [name for name in fields_of_class(written.__class__) or () if name not in declared]
        if extra:
            own, base = type(written).__name__, type(read).__name__
            raise InvalidData(
                f"`{own}` has the field `{extra[0]}`, which `{base}` doesn't declare. Send a `{base}`, or "
                f"declare a type that includes `{own}`"
            )
        if hasattr(read, "model_validate_json"):  # pydantic decides what is written inside a model
            return ()
        return [(getattr(written, name, None), getattr(read, name, None)) for name in declared]

    if isinstance(written, Mapping) and isinstance(read, Mapping):
        if written.keys() >= read.keys():  # a typed dictionary may be read back in another order
            return [(written[key], item) for key, item in read.items()]
        return zip(written.values(), read.values(), strict=False)
    if isinstance(written, list | tuple | Set) and isinstance(read, list | tuple):
        return zip(written, read, strict=False)
    if isinstance(written, list | tuple | Set) and isinstance(read, Set):
        classes = {type(item): item for item in read}
        return [(item, classes[base]) for item in written for base in _first_of(type(item), classes)]
    return ()


def _first_of(class_: type, declared: Iterable[type]) -> list[type]:
    """Return the nearest of the declared classes that a class derives from, or nothing."""
    return [base for base in class_.__mro__ if base in declared][:1]
