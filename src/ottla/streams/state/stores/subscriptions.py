"""The messages that a foreign-key join's tasks exchange, in the Kafka Streams formats (KIP-213)."""

from collections.abc import Iterator
from enum import IntEnum
from struct import Struct
from typing import Any, Final, NamedTuple

from mmh3 import mmh3_x64_128_utupledigest

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.internal_values import internal_serializer
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter
from ottla.streams.state.stores.logged import LoggedStore

_LENGTH: Final = Struct(">i")
_HASH_SIZE = 16
_HASH_SEED = 104_729
_WITHOUT_HASH = 0x80
"""The flag that marks a message as having no hash. It shares the first byte with the format version."""


class Instruction(IntEnum):
    """The action that the right table's task must take for a subscription."""

    DELETE_KEY_NO_PROPAGATE = 0
    DELETE_KEY_AND_PROPAGATE = 1
    PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE = 2
    PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE = 3

    @property
    def deletes(self) -> bool:
        return self <= Instruction.DELETE_KEY_AND_PROPAGATE


class Subscription(NamedTuple):
    """A request for a foreign key's value, sent on behalf of one key in the left table."""

    hash: bytes | None
    """The hash of the left value, or None if it was deleted."""
    instruction: Instruction
    key: Any
    partition: int
    """The partition that holds `key`, where the response is sent."""


class Response(NamedTuple):
    """A foreign key's value, sent back to one key in the left table."""

    hash: bytes | None
    value: Any
    partition: int | None


class SubscriptionSerde:
    """The serde for subscriptions."""

    def __init__(self, key: Serde[Any]) -> None:
        self._key = key

    def serialize(self, data: Subscription) -> bytes:
        hash_, instruction, key, partition = data
        start = bytes([1 | (_WITHOUT_HASH if hash_ is None else 0), instruction])
        return start + (hash_ or b"") + (self._key.serialize(key) or b"") + _LENGTH.pack(partition)

    def deserialize(self, data: bytes | None) -> Subscription:
        if not data:
            raise ValueError("a subscription is empty")
        hash_, position = _read_hash(data, 2)
        key = self._key.deserialize(data[position : -_LENGTH.size])
        return Subscription(hash_, Instruction(data[1]), key, _LENGTH.unpack(data[-_LENGTH.size :])[0])


class ResponseSerde:
    """The serde for responses. `partition` is used only for routing, and isn't serialized."""

    def __init__(self, value: Serde[Any]) -> None:
        self._value = value
        self._serialize = internal_serializer(value)

    def serialize(self, data: Response) -> bytes:
        value = None if data.value is None else self._serialize(data.value)
        return bytes([_WITHOUT_HASH if data.hash is None else 0]) + (data.hash or b"") + (value or b"")

    def deserialize(self, data: bytes | None) -> Response:
        if not data:
            raise ValueError("a response to a subscription is empty")
        hash_, position = _read_hash(data, 1)
        return Response(hash_, self._value.deserialize(data[position:]) if data[position:] else None, None)


class SubscriptionStore(LoggedStore):
    """Subscriptions, indexed by foreign key and then by the left table's key.

    Each stored key consists of the foreign key's length, the foreign key and the left key, so all
    subscriptions to one foreign key share a prefix. Each stored value is a timestamp followed by the
    subscription.
    """

    def __init__(
        self, foreign_key: Serde[Any], key: Serde[Any], storage: Storage, log: ChangelogWriter
    ) -> None:
        self._foreign_key = foreign_key
        self._key = key
        self._serde = SubscriptionSerde(key)
        super().__init__(storage, log)

    def put(self, foreign_key: Any, subscription: Subscription, timestamp: int) -> None:
        """Subscribe a left-table key to `foreign_key`, or unsubscribe it, as the message instructs."""
        key_bytes = self._prefix(foreign_key) + (self._key.serialize(subscription.key) or b"")
        if subscription.instruction.deletes:
            self._change(key_bytes, None, timestamp)
        else:
            self._change(key_bytes, self._serde.serialize(subscription), timestamp)

    def of(self, foreign_key: Any) -> Iterator[Subscription]:
        """Iterate over the subscriptions for a foreign key."""
        prefix = self._prefix(foreign_key)
        for key_bytes, value in self._storage.range(prefix):
            if not key_bytes.startswith(prefix):
                return
            yield self._serde.deserialize(value[TIMESTAMP.size :])

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Apply a changelog record."""
        if value is None:
            self._storage.delete(key)
        else:
            self._storage.put(key, TIMESTAMP.pack(timestamp) + value)

    def _prefix(self, foreign_key: Any) -> bytes:
        data = self._foreign_key.serialize(foreign_key) or b""
        return _LENGTH.pack(len(data)) + data


def value_hash(data: bytes) -> bytes:
    """Return the hash that Kafka Streams uses to compare left values.

    This is MurmurHash3, with each half in big-endian order.
    """
    first, second = mmh3_x64_128_utupledigest(data, _HASH_SEED)
    return first.to_bytes(8) + second.to_bytes(8)


def _read_hash(data: bytes, position: int) -> tuple[bytes | None, int]:
    """Return the hash, if there is one, and the position after it."""
    if data[0] & _WITHOUT_HASH:
        return None, position
    return data[position : position + _HASH_SIZE], position + _HASH_SIZE
