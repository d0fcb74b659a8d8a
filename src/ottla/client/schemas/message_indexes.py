"""Message indexes, which follow the schema id and locate a Protobuf message type in its file."""

from typing import Any

from ottla.client.serdes.invalid_data import InvalidData
from ottla.protocol.wire.primitives import put_varint

_DEPTH_MAX = 32


def path_of(descriptor: Any, *, counts_maps: bool = False) -> list[int]:
    """Return the indexes of a message in its file. confluent-kafka also counts the entries of maps."""
    path: list[int] = []
    while (parent := descriptor.containing_type) is not None:
        siblings = parent.nested_types if counts_maps else _messages(parent.nested_types)
        path.insert(0, [sibling.name for sibling in siblings].index(descriptor.name))
        descriptor = parent
    return [list(descriptor.file.message_types_by_name).index(descriptor.name), *path]


def write_indexes(descriptor: Any) -> bytes:
    """Return the length of the path and its indexes as zigzag varints, or 0 for the first message."""
    path = path_of(descriptor)
    out = bytearray()
    for number in (0,) if path == [0] else (len(path), *path):
        put_varint(out, number)
    return bytes(out)


def read_indexes(data: bytes) -> tuple[list[int], int]:
    """Return the path at the start of `data`, and its size. Raises InvalidData."""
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
    """Return the descriptor of the message with this path in a file. Raises InvalidData."""
    found = None
    messages = list(file.message_types_by_name.values())
    for index in path:
        if index >= len(messages):
            raise InvalidData("its message indexes are invalid")
        found = messages[index]
        messages = _messages(found.nested_types)
    return found


def possible_messages(file: Any, path: list[int]) -> list[Any]:
    """Return the descriptors that a path can mean, because some writers also count the entries of maps.

    A registered schema does not show where the writer's file had its maps.
    """
    found = [message_at(file, path[:1])]
    for index in path[1:]:
        found = [
            message
            for parent in found
            for declared in [_messages(parent.nested_types)]
            for message in declared[max(0, index - len(parent.nested_types) + len(declared)) : index + 1]
        ]
    return found


def _messages(nested: Any) -> list[Any]:
    """Return the nested messages without map entries, which a `.proto` file does not declare as messages."""
    return [message for message in nested if not message.GetOptions().map_entry]
