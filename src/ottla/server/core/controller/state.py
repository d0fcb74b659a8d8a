"""The controller's durable state, which reflects every appended record, committed or not."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.protocol.topics import collision_key
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.register_broker_record import RegisterBrokerRecord
from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.messages.unregister_broker_record import UnregisterBrokerRecord
from ottla.server.core.metadata import replay
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.metadata.loader import LoadedMetadata
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.transactions import OpenTransaction, begin, close
from ottla.server.core.state_machine.maps import PersistentMap


class ControllerState(NamedTuple):
    """The durable state. It is immutable, so that the previous state can be restored if an append fails."""

    image: MetadataImage = EMPTY
    next_offset: int = 0
    """The offset of the next record, which is also the epoch assigned to a broker that registers now."""
    registered_at: PersistentMap[int, int] = PersistentMap()
    """The offset of each broker's latest RegisterBrokerRecord, keyed by broker id.

    A broker stays fenced until it has read this record.
    """
    names: PersistentMap[str, tuple[str, ...]] = PersistentMap()
    """Topic names by `collision_key`."""
    transaction: OpenTransaction["ControllerState"] | None = None

    @classmethod
    def of(cls, loaded: LoadedMetadata, next_offset: int) -> "ControllerState":
        """Build the state for a controller that becomes active with the log ending at `next_offset`.

        Every broker is treated as having registered at the last record, so it must catch up completely before
        it can be unfenced.
        """
        image, transaction = loaded
        return cls(
            image=image,
            next_offset=next_offset,
            registered_at=PersistentMap(
                (broker_id, next_offset - 1) for broker_id, _ in image.brokers.brokers.sorted_items()
            ),
            names=_names_in(image),
            transaction=None
            if transaction is None
            else OpenTransaction(
                transaction.offset, cls.of(LoadedMetadata(transaction.before, None), next_offset)
            ),
        )


def apply_all(state: ControllerState, records: Sequence[MetadataRecord]) -> ControllerState:
    """Replay `records`, starting at `next_offset`. This is the only way to change the state.

    Raises:
        ReplayError: If a record can't be applied.
    """
    for topic_id, run in replay.group_by_topic(record.message for record in records):
        if topic_id is None:
            for message in run:
                state = _apply(state, message)
        else:
            image = replay.apply_all(state.image, run)
            state = state._replace(image=image, next_offset=state.next_offset + len(run))
    return state


def _apply(state: ControllerState, message: Message) -> ControllerState:
    match type(message).__name__:
        case "BeginTransactionRecord":
            opened = begin(state.transaction, message, state.next_offset, state)
            after = state._replace(transaction=opened)
        case "EndTransactionRecord":
            close(state.transaction, message)
            after = state._replace(transaction=None)
        case "AbortTransactionRecord":
            after = close(state.transaction, message).before
        case _:
            after = _replayed(state, message)
    return after._replace(next_offset=state.next_offset + 1)


def _replayed(state: ControllerState, record: Message) -> ControllerState:
    after = state._replace(image=replay.apply(state.image, record))
    match record:
        case RegisterBrokerRecord():
            return after._replace(registered_at=state.registered_at.set(record.broker_id, state.next_offset))
        case UnregisterBrokerRecord():
            return after._replace(registered_at=state.registered_at.remove(record.broker_id))
        case TopicRecord():
            key = collision_key(record.name)
            return after._replace(names=state.names.set(key, (*state.names.get(key, ()), record.name)))
        case RemoveTopicRecord():
            return after._replace(names=_names_without(state, record.topic_id))
        case _:
            return after


def _names_in(image: MetadataImage) -> PersistentMap[str, tuple[str, ...]]:
    names: dict[str, tuple[str, ...]] = {}
    for topic in image.topics.sorted_by_name():
        key = collision_key(topic.name)
        names[key] = (*names.get(key, ()), topic.name)
    return PersistentMap(names.items())


def _names_without(state: ControllerState, topic_id: bytes) -> PersistentMap[str, tuple[str, ...]]:
    topic = state.image.topics.by_id(topic_id)
    assert topic is not None, "the record was replayed, which finds the topic"
    key = collision_key(topic.name)
    remaining = tuple(name for name in state.names[key] if name != topic.name)
    return state.names.set(key, remaining) if remaining else state.names.remove(key)
