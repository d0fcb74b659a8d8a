"""Which JSON values a logical type can describe. A header's type doesn't apply to any other value."""

import re
from collections.abc import Callable
from decimal import Decimal
from typing import Final, NamedTuple

from ottla.connect.values.logical_types import meaning


class Fit(NamedTuple):
    """The values that fit a type."""

    classes: frozenset[type]
    """The classes whose values all fit."""
    fits_text: Callable[[str], object] | None = None
    """Tests a string, if only some strings fit."""
    fields: frozenset[str] | None = None
    """The fields of the one struct that fits, if other objects don't."""

    def accepts(self, value: object) -> bool:
        if value.__class__ in self.classes:
            return True
        if isinstance(value, str):
            return self.fits_text is not None and bool(self.fits_text(value))
        return isinstance(value, dict) and value.keys() == self.fields


_NUMBERS: Final = frozenset({int, float, Decimal})
_TEXT: Final = Fit(frozenset({str}))
_INTEGER: Final = Fit(frozenset({int}))
_is_base64: Final = re.compile(r"(?=(?:....)++\Z)[A-Za-z0-9+/]++={0,2}").fullmatch
_is_number: Final = re.compile(r"-?[0-9]+(?:\.[0-9]+)?(?:E[+-][0-9]+)?").fullmatch
_is_uuid: Final = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}").fullmatch
_DATE: Final = r"[+-]?[0-9]{4,}-[0-9]{2}-[0-9]{2}"
_TIME: Final = r"[0-9]{2}:[0-9]{2}[0-9:.]*"
_ZONE: Final = r"(?:[Zz]|[+-][0-9:]+)"
_ISO_PATTERNS: Final = {
    "date": _DATE,
    **dict.fromkeys(("time", "zonedtime"), _TIME),
    **dict.fromkeys(("timestamp", "instant", "zoned"), f"{_DATE}[Tt ]{_TIME}"),
}
_BY_FAMILY: Final = {
    **dict.fromkeys(("int8", "int16", "int32", "int64", "year"), _INTEGER),
    **dict.fromkeys(("float32", "float64"), Fit(_NUMBERS, {"NaN", "Infinity", "-Infinity"}.__contains__)),
    **dict.fromkeys(("string", "json", "bytes", "bits", "period"), _TEXT),
    **dict.fromkeys(("struct", "point"), Fit(frozenset({dict}))),
    "boolean": Fit(frozenset({bool})),
    "decimal": Fit(_NUMBERS, _is_number, frozenset({"scale", "value"})),
    "duration": Fit(frozenset({str}), fields=frozenset({"seconds", "nanos"})),
    "uuid": Fit(frozenset(), _is_uuid),
    "array": Fit(frozenset({list})),
    "map": Fit(frozenset({dict, list})),
}


def fit_of(logical: str) -> Fit:
    """Return the values that fit a type, in its encoded form or in the plain form."""
    field = meaning(logical)
    if field.is_temporal:
        # Debezium's ISO strings end in Z although they are local.
        zone = {True: "", False: _ZONE, None: f"{_ZONE}?"}[
            None if logical.endswith("-iso") else field.is_local
        ]
        is_iso = re.compile(f"{_ISO_PATTERNS[field.family]}{zone}|-?infinity").fullmatch
        return Fit(_INTEGER.classes if field.unit_ns else frozenset(), is_iso)
    if field.unit_ns:
        return Fit(frozenset({int, str}))
    if field.scale is not None:
        return Fit(_NUMBERS, _is_base64)
    return _BY_FAMILY.get(field.family, Fit(frozenset()))
