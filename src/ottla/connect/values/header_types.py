"""Applies the types in a header to a value without a schema.

A header may be outdated, because applications forward headers along with a new key or value. So a type only
applies to a field that still fits it. If a source has written `weight` as a decimal, and an application has
replaced it with `"heavy"`, the sink gets a string without a type.
"""

import re
from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

from ottla.connect.api.records import Header
from ottla.connect.values.debezium import is_event
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.logical_types import meaning
from ottla.connect.values.numbers import float_unless_lossy
from ottla.connect.values.plain_form import plain_type, speller
from ottla.connect.values.type_fit import fit_of
from ottla.connect.values.type_header import WHOLE, header_of, parse_types

_Shape = tuple[type, ...]
"""The classes of a row's fields, in the header's order."""
_is_also_number: Final = re.compile(r"[0-9]+").fullmatch
_AMBIGUOUS: Final = (
    "The type header calls this a decimal in Base64, but it also reads as a number. If it is Base64, set "
    "value.converter=JsonConverter and value.converter.schemas.enable=false. If an application has replaced "
    "the value, let it drop the header __ottla.value.types."
)


class HeaderTypes:
    """The types in one header's text.

    Args:
        spells: Whether to put a row's fields into the plain form. A whole key or value always gets that form.
        has_exact_numbers: Whether a decimal becomes a `Decimal`, rather than what JSON's number would.
        trusts_base64: Whether a string such as `1234` is taken for Base64, where it means -2658824.
    """

    def __init__(
        self, name: str, text: str, *, spells: bool, has_exact_numbers: bool, trusts_base64: bool
    ) -> None:
        self._name = name
        self._types = parse_types(text)
        self.whole = self._types.get(WHOLE)
        """The type of the whole key or value, if the header doesn't list fields."""
        self._spells = spells or self.whole is not None
        self._has_exact_numbers = has_exact_numbers
        self._trusts_base64 = trusts_base64
        self._fits = {name: fit_of(logical) for name, logical in self._types.items()}
        self._fields_to_visit: Callable[[_Shape], list[str]] = lru_cache(64)(self._find_fields_to_visit)
        self._header_without: Callable[..., tuple[Header, ...]] = lru_cache(64)(self._new_header)

    def apply(self, value: Any) -> tuple[Any, tuple[Header, ...]]:
        """Spell out a value's fields in place, and return it with the header for the fields that fit, if any.

        Raises DataError.
        """
        if self.whole is not None:
            row = {WHOLE: value}
            misfits = self._apply_to_row(row, is_original=False)
            value = row[WHOLE]
        elif not isinstance(value, dict):
            return value, ()
        elif is_event(value):
            rows = [row for row in (value["before"], value["after"]) if isinstance(row, dict)]
            misfits = [name for row in rows for name in self._apply_to_row(row, is_original=True)]
        else:
            misfits = self._apply_to_row(value, is_original=False)
        return value, self._header_without(*misfits)

    def _apply_to_row(self, row: dict[str, Any], *, is_original: bool) -> list[str]:
        """Spell out a row's fields, and return the names of those that don't fit their types."""
        misfits = []
        for name in self._fields_to_visit(tuple(map(type, map(row.get, self._types)))):
            item = row[name]
            if not self._fits[name].accepts(item):
                misfits.append(name)
                continue

            try:
                row[name] = self._spell(self._types[name], item, is_original=is_original)
            except InvalidValue as error:
                raise (error.within(name) if name else error) from None
        return misfits

    def _spell(self, logical: str, item: Any, *, is_original: bool) -> Any:
        is_doubted = not (is_original or self._trusts_base64) and item.__class__ is str
        if is_doubted and meaning(logical).scale is not None and _is_also_number(item):
            raise InvalidValue(_AMBIGUOUS)

        if not self._spells or (spell := speller(logical)) is None:
            return item
        return spell(item) if self._has_exact_numbers else _with_floats(spell(item))

    def _find_fields_to_visit(self, shape: _Shape) -> list[str]:
        """Return the fields that may not fit, or may be encoded. Their class settles that for most."""
        return [
            name
            for (name, logical), kind in zip(self._types.items(), shape, strict=True)
            if kind is not type(None)
            and (kind not in self._fits[name].classes or (self._spells and _may_be_encoded(logical, kind)))
        ]

    def _new_header(self, *misfits: str) -> tuple[Header, ...]:
        types = {
            name: plain_type(logical) if self._spells else logical
            for name, logical in self._types.items()
            if name not in misfits
        }
        return (header_of(self._name, types),) if types else ()


def _may_be_encoded(logical: str, kind: type) -> bool:
    """Return whether a value may not be in the plain form yet. A decimal without a scale can be a struct."""
    return speller(logical) is not None and (logical != plain_type(logical) or kind in (dict, list))


def _with_floats(value: Any) -> Any:
    """Give a decimal the class that it would have if it had been a JSON number."""
    if isinstance(value, list):
        return list(map(_with_floats, value))
    if not isinstance(value, Decimal):
        return value
    text = str(value)
    return int(text) if text.lstrip("-").isdigit() else float_unless_lossy(text)
