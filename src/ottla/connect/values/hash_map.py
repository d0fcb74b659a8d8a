"""Orders dicts like Java's HashMap.

The order affects the serialized bytes of a record key, and those bytes decide the partition.
"""

import struct
from collections.abc import Mapping
from datetime import date, time
from typing import Any, Final

from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.times import to_ms
from ottla.java.hash_order import hash_order, string_hash

_ORDERS_MAX: Final = 256
_CACHED_LENGTH_MAX: Final = 8192
_orders: dict[tuple[Any, ...], dict[Any, None]] = {}
"""Cached key orders, by capacity and keys. Most records in a topic share the same keys."""


def hash_map(entries: dict[Any, Any], capacity: int = 16) -> dict[Any, Any]:
    """Return the entries in the order of `new HashMap<>(capacity)`. Non-string keys keep their order."""
    if len(entries) < 2:
        return entries

    shape = (capacity, *entries)
    order = _orders.get(shape)
    if order is None:
        if not all(isinstance(key, str) for key in entries):
            return entries
        order = dict.fromkeys(hash_order(entries, capacity=capacity))
        if len(entries) + sum(map(len, entries)) <= _CACHED_LENGTH_MAX:
            if len(_orders) >= _ORDERS_MAX:
                _orders.clear()
            _orders[shape] = order
    return order | entries


def hash_map_with_changes(original: Mapping[Any, Any], changes: Mapping[Any, Any]) -> dict[Any, Any]:
    """Return the equivalent of `new HashMap<>(original)` followed by `putAll(changes)`."""
    return hash_map({**original, **changes}, copy_capacity(original))


def copy_capacity(original: Mapping[Any, Any]) -> int:
    """Return the capacity of `new HashMap<>(original)` in Java 17."""
    return len(original) * 4 // 3 + 1 if original else 16


def typed_hash_map(entries: dict[Any, Any], key_schema: Schema) -> dict[Any, Any]:
    """Return the entries in the order of a Java `HashMap`. Use this if the keys are not strings."""
    return {key: entries[key] for key in hash_order(entries, lambda key: _hash_code(key, key_schema.type))}


def _hash_code(key: object, kind: Type) -> int:
    match key:
        case bool():
            return 1231 if key else 1237
        case int():
            return key ^ key >> 32 if kind is Type.INT64 else key
        case float() if kind is Type.FLOAT32:
            return int.from_bytes(struct.pack(">f", key))
        case float():
            return _hash_code(int.from_bytes(struct.pack(">d", key)), Type.INT64)
        case date() | time():
            return _hash_code(to_ms(key), Type.INT64)
    return string_hash(key) if isinstance(key, str) else 0
