"""Determines which fields exist in a given request version."""

from collections.abc import Iterator, Mapping
from functools import cache

from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from tests.protocol.wire.inventing_reader import invented


@cache
def carried(api: str, version: int) -> Mapping[type, Mapping[str, object]]:
    """Return all fields of the request and its structs, with example values."""
    everything = invented(request_class(REQUESTS[api].key), version, 0)
    return {type(message): _set_fields(message) for message in _tree(everything)}


def fitted(api: str, version: int, request: Message) -> Message:
    """Return `request` after setting fields that the version does not have to their defaults."""
    kept = carried(api, version)
    for message in _tree(request):
        defaults = type(message)()
        for name in set(message.FIELDS) - kept.get(type(message), {}).keys():
            setattr(message, name, getattr(defaults, name))
    return request


def _set_fields(message: Message) -> Mapping[str, object]:
    defaults = type(message)()
    values = {name: getattr(message, name) for name in message.FIELDS}
    return {name: value for name, value in values.items() if value != getattr(defaults, name)}


def _tree(message: Message) -> Iterator[Message]:
    yield message
    for value in [getattr(message, name) for name in message.FIELDS]:
        for each in value if isinstance(value, list) else [value]:
            if isinstance(each, Message):
                yield from _tree(each)
