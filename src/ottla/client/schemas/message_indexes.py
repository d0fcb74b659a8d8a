"""Message indexes, which follow the schema id and locate a Protobuf message type in its file."""

from typing import Any

from ottla.client.serdes.invalid_data import InvalidData
from ottla.protocol.wire.primitives import put_varint
from ottla.schemas.protobuf.parse import defining_file

_DEPTH_MAX = 32


def path_of(descriptor: Any, *, counts_maps: bool = False) -> list[int]:
    """Return a message's index path in its file.

    With `counts_maps`, the indexes count map entries too, as confluent-kafka does.
    """
    path: list[int] = []
    while (parent := descriptor.containing_type) is not None:
        siblings = parent.nested_types if counts_maps else _messages(parent.nested_types)
        path.insert(0, [sibling.name for sibling in siblings].index(descriptor.name))
        descriptor = parent
    return [list(descriptor.file.message_types_by_name).index(descriptor.name), *path]


def write_indexes(descriptor: Any) -> bytes:
    """Encode the path's length and indexes as zigzag varints, or just 0 for the first message."""
    path = path_of(descriptor)
    out = bytearray()
    for number in (0,) if path == [0] else (len(path), *path):
        put_varint(out, number)
    return bytes(out)


def read_indexes(data: bytes) -> tuple[list[int], int]:
    """Return the path at the start of `data`, and its size in bytes. Raises InvalidData."""
    numbers: list[int] = []
    zigzag = shift = 0
    for size, byte in enumerate(data[: 5 * _DEPTH_MAX], 1):
        zigzag = zigzag | (byte & 0x7F) << shift
        shift = shift + 7
        if byte < 0x80:
            if zigzag % 2:
                break
            numbers.append(zigzag // 2)
            zigzag = shift = 0
            if len(numbers) > numbers[0]:
                return numbers[1:] or [0], size
    raise InvalidData("its message indexes are invalid")


def message_at(file: Any, path: list[int]) -> Any:
    """Return the descriptor of the message at `path` in a file. Raises InvalidData."""
    descriptor = None
    messages = list(defining_file(file).message_types_by_name.values())
    for index in path:
        if index >= len(messages):
            raise InvalidData("its message indexes are invalid")
        descriptor = messages[index]
        messages = _messages(descriptor.nested_types)
    return descriptor


def possible_messages(file: Any, path: list[int]) -> list[Any]:
    """Return every descriptor that a path could refer to, since some writers count map entries too.

    A registered schema doesn't reveal where the map fields were declared in the writer's file.
    """
    candidates = [message_at(file, path[:1])]
    for index in path[1:]:
        candidates = [
            message
            for parent in candidates
            for declared in [_messages(parent.nested_types)]
            for message in declared[max(0, index - len(parent.nested_types) + len(declared)) : index + 1]
        ]
    return candidates


def _messages(nested: Any) -> list[Any]:
    """Return the nested messages, excluding the implicit ones that Protobuf generates for map entries."""
    return [message for message in nested if not message.GetOptions().map_entry]
