"""Recognizes a `.proto` file as the same schema after Java's libraries have rewritten it.

A Java client doesn't register the text that the author wrote. Instead, it prints the compiled schema back
out, with these differences:

- A `map<K, V>` field becomes a nested message with `option map_entry = true`. `protoc` rejects this option,
  so `mark_map_entries` hides it before compilation, and `restore_map_entries` sets it again afterwards.
- Imports, extensions, oneofs and nested messages may be in a different order, so `canonicalize` sorts them.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from google.protobuf.descriptor_pb2 import FileDescriptorProto

_MAP_ENTRY: Final = re.compile(r"\boption\s+map_entry\s*=\s*(true|false)\s*;")
_MARK: Final = "this_message_is_a_map_entry"


def mark_map_entries(text: str) -> str:
    """Replace `option map_entry`, which Java writes but `protoc` rejects, with a reserved name."""
    return _MAP_ENTRY.sub(lambda option: f'reserved "{_MARK}";' if option[1] == "true" else "", text)


def restore_map_entries(file: Any) -> None:
    """Undo `mark_map_entries` in the compiled `FileDescriptorProto`."""
    for message in _messages(file.message_type):
        if _MARK in message.reserved_name:
            message.reserved_name.remove(_MARK)
            message.options.map_entry = True


def canonicalize(file: Any, *, normalizes: bool) -> Any:
    """Return a copy that is identical for all spellings of the schema. Only use it for comparisons.

    With `normalizes`, the order of imports and fields does not matter either. Messages always keep their
    order, because a record identifies its message type by index.
    """
    copy = FileDescriptorProto.FromString(file.SerializeToString())
    _order_imports(copy, normalizes=normalizes)
    copy.extension.sort(key=lambda field: (field.extendee, field.number))

    for message in _messages(copy.message_type):
        _order_fields(message, normalizes=normalizes)
        # Map entries go last, by name. The sort is stable, so the other messages keep their order.
        message.nested_type.sort(key=lambda nested: nested.name if nested.options.map_entry else "")
    for method in (method for service in copy.service for method in service.method):
        if not method.options.ByteSize():  # `rpc … {}` equals `rpc …;`
            method.ClearField("options")
    return copy


def _order_imports(file: Any, *, normalizes: bool) -> None:
    """Move public imports to the end.

    Public imports are marked by name, because sorting changes their indexes.
    """
    for index in file.public_dependency:
        file.dependency[index] = f"public {file.dependency[index]}"
    file.ClearField("public_dependency")
    file.dependency.sort(key=lambda name: name if normalizes else name.startswith("public "))


def _order_fields(message: Any, *, normalizes: bool) -> None:
    """Move oneof fields after the other fields, which is how Java writes them.

    Old Java libraries write `optional name` as the oneof `_name`, so these two forms become equal.
    """
    oneofs = {
        field.name: message.oneof_decl[field.oneof_index].name
        for field in message.field
        if field.HasField("oneof_index")
    }

    names = sorted(oneof.name for oneof in message.oneof_decl)
    message.oneof_decl.sort(key=lambda oneof: oneof.name)
    for field in message.field:
        if field.name in oneofs:
            field.oneof_index = names.index(oneofs[field.name])
            field.ClearField("proto3_optional")
    message.field.sort(key=lambda field: field.number if normalizes else oneofs.get(field.name, ""))
    message.reserved_range.sort(key=lambda span: span.start)
    message.reserved_name.sort()


def _messages(outer: Any) -> Iterator[Any]:
    for message in outer:
        yield message
        yield from _messages(message.nested_type)
