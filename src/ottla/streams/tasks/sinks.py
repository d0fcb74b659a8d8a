"""Encodes a task's results, and chooses their topics and partitions."""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.serdes.invalid_data import describe_error
from ottla.client.serdes.round_trip import ChangedData
from ottla.client.serdes.topic_schemas import TopicSchemas
from ottla.client.serdes.type_headers import without_outdated_types
from ottla.protocol.murmur2 import key_hash
from ottla.protocol.records.records import Header
from ottla.streams.state.internal_values import internal_serializer
from ottla.streams.state.stores.subscriptions import Response
from ottla.streams.state.window_keys import SessionSerde, WindowSerde
from ottla.streams.tasks.lanes import writer_header
from ottla.streams.topology.failures import InvalidResult
from ottla.streams.topology.graph import ChoosingSink, Partitioner, RecordHandler, Sink, Topology
from ottla.streams.topology.ordering import ordered_topics
from ottla.streams.topology.types import check_is_topic
from ottla.streams.topology.work import CacheFlush, TaskActivity, TimerCall

_CONVERT_FIRST: Final = (
    ". Values must pass through an internal topic unchanged. Before this step, use `map_values` to convert "
    "them to a plain type, such as a dataclass with a precise type for each field."
)


def start_sink(
    sink: Sink | ChoosingSink,
    topology: Topology,
    current: TaskActivity,
    add: Callable[[EncodedRecord], None],
) -> RecordHandler:
    """Return a handler that encodes each record with the `current` headers and passes it to `add`."""
    if isinstance(sink, ChoosingSink):
        return _write_to_chosen(sink, partial(start_sink, topology=topology, current=current, add=add))

    topic = topology.topic(sink.topic)
    is_internal = topic != sink.topic
    serialize_key = sink.key.serialize
    serialize_value = internal_serializer(sink.value) if is_internal else sink.value.serialize
    partitioner = _partitioner(sink, is_output=not is_internal)
    schemas = TopicSchemas(topic, sink.key, sink.value)

    if is_internal and topic in ordered_topics(topology):
        add = partial(_add_with_header, writer_header(current.partition), add)
    if schemas.id_headers:
        add = partial(_add_with_id_headers, schemas, add)

    def write(key: Any, value: Any, timestamp: int) -> None:
        try:
            key_bytes = serialize_key(key)
            value_bytes = None if value is None else serialize_value(value)
        except (TypeError, ValueError, AttributeError) as error:
            advice = _CONVERT_FIRST if is_internal and isinstance(error, ChangedData) else ""
            raise InvalidResult(
                f"A result for the topic {topic} can't be encoded: {describe_error(error)}{advice}"
            ) from error

        if partitioner is not None:
            partition_hash: int | None = partitioner(key, value)
        else:
            partition_hash = value.partition if value.__class__ is Response else None

        if headers := current.headers:
            work = current.work
            old = (None, None) if isinstance(work, TimerCall | CacheFlush) else (work.key, work.value)
            headers = without_outdated_types(headers, old, (key_bytes, value_bytes))
        add((topic, partition_hash, key_bytes, value_bytes, timestamp, headers))

    return write


def _add_with_header(header: Header, add: Callable[[EncodedRecord], None], record: EncodedRecord) -> None:
    name, partition_hash, key, value, timestamp, headers = record
    add((name, partition_hash, key, value, timestamp, (*headers, header)))


def _add_with_id_headers(
    schemas: TopicSchemas, add: Callable[[EncodedRecord], None], record: EncodedRecord
) -> None:
    name, partition_hash, key, value, timestamp, headers = record
    value, key, headers = schemas.move_ids_to_headers(value, key, headers)
    add((name, partition_hash, key, value, timestamp, headers))


def _write_to_chosen(sink: ChoosingSink, start: Callable[[Sink], RecordHandler]) -> RecordHandler:
    sinks: dict[str, RecordHandler] = {}

    def write(key: Any, value: Any, timestamp: int) -> None:
        topic = sink.choose(key, value)
        check_is_topic(topic)
        if topic.name not in sinks:
            topic.register_blocking()
            sinks[topic.name] = start(
                Sink(sink.name, (), topic.name, topic.key, topic.value, sink.partitioner)
            )
        sinks[topic.name](key, value, timestamp)

    return write


def _partitioner(sink: Sink, *, is_output: bool) -> Partitioner | None:
    """Return a sink's partitioner, or None if the producer should hash the key."""
    if sink.partitioner is not None:
        return partial(_checked_partition, sink.topic, sink.partitioner)
    # In output topics, all of a key's windows go to the same partition. Repartition topics use the full key.
    if is_output and isinstance(sink.key, WindowSerde | SessionSerde):
        serialize = sink.key.key.serialize
        return lambda window, _: key_hash(serialize(window.key) or b"")
    return None


def _checked_partition(topic: str, partitioner: Callable[[Any, Any], object], key: Any, value: Any) -> int:
    number = partitioner(key, value)
    if not isinstance(number, int):
        raise InvalidResult(
            f"The partitioner for the topic {topic} returned {type(number).__name__} instead of an int"
        )
    return number
