"""Deserializes a sink's key or value, and applies its type header before anything can drop that header.

A header may be outdated, because Streams forwards headers along with a new key or value. So a type only
applies to a field that still fits it. If a source has written `weight` as a decimal, and Streams has
replaced it with `"heavy"`, the sink gets a string without a type.
"""

import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final, NamedTuple

from ottla.connect.api.connector import Sink
from ottla.connect.api.converter import Converter
from ottla.connect.api.records import Header
from ottla.connect.api.schema import Schema, Type
from ottla.connect.converters.plain_converter import PlainConverter
from ottla.connect.values.debezium import is_event
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.logical_types import Convert, meaning
from ottla.connect.values.numbers import float_unless_lossy
from ottla.connect.values.plain_form import plain_type, speller
from ottla.connect.values.type_fit import Fit, fit_of
from ottla.connect.values.type_header import RAW, WHOLE, header_of, parse_types, unsealed

Headers = tuple[Header, ...]
_BYTES: Final = Schema(Type.BYTES, optional=True)
_is_json_scalar: Final = re.compile(rb"true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?").fullmatch
_is_also_number: Final = re.compile(r"[0-9]+").fullmatch
_AMBIGUOUS: Final = (
    "The type header calls this a decimal in Base64, but it also reads as a number. If it is Base64, set "
    "value.converter=JsonConverter and value.converter.schemas.enable=false. If an application has replaced "
    "the value, let it drop the header __ottla.value.types."
)


class _Field(NamedTuple):
    name: str
    fit: Fit
    spell: Convert | None
    is_base64_decimal: bool


class _Plan(NamedTuple):
    """The work that one header's text asks for."""

    fields: list[_Field]
    types: Mapping[str, str]
    """The fields' types afterwards."""
    header: Header


class TypeReader:
    """Reads one part of a sink's records: their keys or their values.

    Args:
        name: The name of the part's type header.
        has_transformations: Whether anything sees a record before the sink does.
    """

    def __init__(
        self, name: str, converter: Converter, sink: Sink | None, *, has_transformations: bool
    ) -> None:
        self._name = name
        self._converter = converter
        self._plain = converter if isinstance(converter, PlainConverter) else None
        self._spells = has_transformations or sink is None or not sink.applies_type_headers
        self._passes_bytes = sink is not None and sink.forwards_bytes and not has_transformations
        self._has_exact_numbers = sink is not None and sink.needs_exact_numbers
        self._plan: Callable[[str], _Plan] = lru_cache(64)(self._new_plan)

    def read(self, topic: str, data: bytes | None, headers: Headers) -> tuple[Schema | None, Any, Headers]:
        """Return the schema and the value in `data`, and headers that describe them. Raises DataError."""
        header = next((header for header in headers if header.key == self._name), None)
        if header is None or data is None or not isinstance(header.value, str):
            return (*self._converter.deserialize(topic, data), headers)

        text = unsealed(header.value, data)
        whole = parse_types(text).get(WHOLE)
        schema, value = self._deserialize(topic, data, whole)
        new_header = None
        if schema is None and text and whole != RAW:
            value, new_header = self._apply(text, value)

        if new_header != header:
            others = tuple(other for other in headers if other is not header)
            headers = others if new_header is None else (*others, new_header)
        return schema, value, headers

    def _deserialize(self, topic: str, data: bytes, whole: str | None) -> tuple[Schema | None, Any]:
        if self._plain is None or whole is None:
            return self._converter.deserialize(topic, data)
        if whole == RAW:
            is_passed = self._passes_bytes and self._plain.converter_type == "value"
            return (_BYTES, data) if is_passed else self._plain.read_raw(data)
        if _is_json_scalar(data):
            return None, self._plain.read_json(data)
        return self._plain.deserialize(topic, data)

    def _apply(self, text: str, value: Any) -> tuple[Any, Header | None]:
        """Spell out a value's fields in place. Return it with a header for the fields that fit."""
        fields, types, header = self._plan(text)
        if WHOLE in types:
            row = {WHOLE: value}
            misfits = self._apply_to_row(fields, row, is_original=False)
            value = row[WHOLE]
        elif not isinstance(value, dict):
            return value, None
        elif is_event(value):
            rows = [row for row in (value["before"], value["after"]) if isinstance(row, dict)]
            misfits = [name for row in rows for name in self._apply_to_row(fields, row, is_original=True)]
        else:
            misfits = self._apply_to_row(fields, value, is_original=False)

        if not misfits:
            return value, header
        kept = {name: logical for name, logical in types.items() if name not in misfits}
        return value, header_of(self._name, kept) if kept else None

    def _apply_to_row(self, fields: list[_Field], row: dict[str, Any], *, is_original: bool) -> list[str]:
        """Spell out a row's fields in place, and return the names of those that don't fit their types."""
        misfits = []
        for name, (classes, fits_text), spell, is_base64_decimal in fields:
            if (item := row.get(name)) is None:
                continue
            kind = item.__class__
            if kind not in classes and not (kind is str and fits_text and fits_text(item)):
                misfits.append(name)
                continue

            try:
                if is_base64_decimal and kind is str and not is_original:
                    self._check_is_base64(item)
                if spell is not None:
                    row[name] = spell(item) if self._has_exact_numbers else _with_floats(spell(item))
            except InvalidValue as error:
                raise (error.within(name) if name else error) from None
        return misfits

    def _check_is_base64(self, text: str) -> None:
        """Raise DataError for a string such as `1234`, which is -2658824 in Base64."""
        if self._plain is not None and _is_also_number(text):
            raise InvalidValue(_AMBIGUOUS)

    def _new_plan(self, text: str) -> _Plan:
        fields = []
        types = {}
        for name, logical in parse_types(text).items():
            is_spelt = self._spells or name == WHOLE
            types[name] = plain_type(logical) if is_spelt else logical
            spell = speller(logical) if is_spelt else None
            fields.append(_Field(name, fit_of(logical), spell, meaning(logical).scale is not None))
        return _Plan(fields, types, header_of(self._name, types))


def _with_floats(value: Any) -> Any:
    """Give a decimal the class that it would have if it had been a JSON number."""
    if isinstance(value, list):
        return list(map(_with_floats, value))
    if not isinstance(value, Decimal):
        return value
    return int(value) if value.as_tuple().exponent == 0 else float_unless_lossy(value)
