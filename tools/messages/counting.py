"""Generates the `count_errors` method of a response."""

from collections.abc import Iterator

from tools.messages.branches import indent
from tools.messages.definitions import Definition, Structure
from tools.messages.names import snake_case


def count_errors_method(definition: Definition) -> list[str]:
    """Return the method, or nothing if the response has no error codes."""
    body = list(_statements(definition, definition.structures[0], "self"))
    return ["def count_errors(self, errors: defaultdict[int, int]) -> None:", *indent(body)] if body else []


def _statements(definition: Definition, structure: Structure, value: str) -> Iterator[str]:
    """Count the errors in `value` and in its lists. The loops are nested, to avoid a call for each item."""
    if any(field.attribute == "error_code" for field in structure.fields):
        yield f"if {value}.error_code:"
        yield f"    errors[{value}.error_code] += 1"

    for field in structure.fields:
        if field.element and field.element[0].isupper():
            item = snake_case(field.element)
            if body := list(_statements(definition, definition.structure(field.element), item)):
                yield f"for {item} in {value}.{field.attribute}{' or []' * bool(field.nullable)}:"
                yield from indent(body)
