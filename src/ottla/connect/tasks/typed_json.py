"""JSON that preserves Python types by tagging the types that JSON lacks, as in `{"$decimal":"1.10"}`."""

import json
import math
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from ottla.connect.values.python_types import simplify_value

_READERS: Final[Mapping[str, Callable[[Any], object]]] = {
    "$bytes": b64decode,
    "$decimal": Decimal,
    "$float": float,
    "$datetime": datetime.fromisoformat,
    "$date": date.fromisoformat,
    "$time": time.fromisoformat,
    "$map": dict,
}


def write_typed(value: object) -> bytes:
    """Serialize a value with type tags. Dataclasses become dicts. Raises DataError or ValueError."""
    text = json.dumps(_tagged(value), separators=(",", ":"), ensure_ascii=False)
    return text.encode(errors="backslashreplace")


def read_typed(data: bytes) -> Any:
    """Parse the output of `write_typed`. Raises ValueError."""
    try:
        return json.loads(data, object_hook=_untagged)
    except (ValueError, TypeError, ArithmeticError, RecursionError):
        raise ValueError("The JSON is corrupt.") from None


def _tagged(value: Any) -> object:
    kind = type(value)
    if value is None or kind in (str, int, bool):
        return value
    if kind is float:
        return value if math.isfinite(value) else {"$float": str(value)}
    if kind is bytes:
        return {"$bytes": b64encode(value).decode()}
    if kind is list:
        return [_tagged(item) for item in value]
    if kind is dict:
        return _tagged_dict(value)
    if isinstance(value, Decimal):
        return {"$decimal": str(value)}
    for temporal in (datetime, date, time):  # check datetime first, as it subclasses date
        if isinstance(value, temporal):
            return {f"${temporal.__name__}": value.isoformat()}
    return _tagged(simplify_value(value))


def _tagged_dict(value: dict[Any, Any]) -> object:
    if all(isinstance(key, str) and key not in _READERS for key in value):
        return {key: _tagged(item) for key, item in value.items()}
    return {"$map": [[_tagged(key), _tagged(item)] for key, item in value.items()]}


def _untagged(fields: dict[str, Any]) -> object:
    tag = next(iter(fields), "")
    return _READERS[tag](fields[tag]) if tag in _READERS else fields
