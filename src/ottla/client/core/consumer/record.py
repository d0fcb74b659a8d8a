"""The record type that consumers return to the application."""

from typing import Generic, NamedTuple, TypeVar

from ottla.protocol.records.records import Header

Key = TypeVar("Key", covariant=True)
Value = TypeVar("Value", covariant=True)


class ConsumerRecord(NamedTuple, Generic[Key, Value]):
    """A consumed record, with its topic, partition and offset.

    `timestamp` is in milliseconds since the Unix epoch.

    Java: `ConsumerRecord`.

    Example:
        ```python
        async for record in consumer:
            print(record.partition, record.offset, record.key, record.value)
        ```
    """

    topic: str
    partition: int
    offset: int
    timestamp: int
    key: Key
    value: Value
    headers: tuple[Header, ...] = ()
    timestamp_type: int = 0
    """0 if the producer set the timestamp, 1 if the broker did."""
    leader_epoch: int = -1
    delivery_count: int | None = None
    """How many times a share group has delivered the record, including this time. None outside share
    groups."""
    attempt: int = 1
    """The current attempt number for this record. Retries during an outage don't count.

    The count includes attempts made before the record was dead-lettered, and earlier deliveries in a share
    group. Other attempts are forgotten after a restart or a rebalance.
    """
    is_replay: bool = False
    """Whether an operator replayed or resent the record, in which case it arrives after higher offsets."""

    def header(self, name: str, default: str | None = None) -> str | None:
        """Return the last header with this name as a string, or `default` if it is missing or null.

        Bytes that aren't valid UTF-8 are replaced with U+FFFD. Use `headers` to get the original bytes.
        """
        value = dict(self.headers).get(name)
        return default if value is None else value.decode(errors="replace")


RawRecord = ConsumerRecord[bytes | None, bytes | None]


def check_is_raw(record: object) -> None:
    """Raise TypeError unless a test driver was given a record as Kafka holds it."""
    if not isinstance(record, ConsumerRecord) or not all(
        part is None or isinstance(part, bytes) for part in (record.key, record.value)
    ):
        raise TypeError(
            "Pass records whose keys and values are bytes: from SourceDriver.read_records, or from a Streams "
            'driver\'s read_records with a topic that has no types, such as Topic("report").'
        )
