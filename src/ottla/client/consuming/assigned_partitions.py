"""The consumer methods for assignment, positions, seeking and pausing."""

from collections.abc import Iterable, Mapping

from ottla.client.administering.offsets import find_offsets
from ottla.client.configuring.arguments import checked
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consuming.fetch_sender import FetchSender
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.consuming.subscription import Subscription
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.settings import EARLIEST, LATEST, ConsumerSettings
from ottla.protocol.ids import TopicPartition


class AssignedPartitions:
    """The base class of `Consumer`, which manages the assigned partitions and their positions."""

    _cluster: Cluster
    _settings: ConsumerSettings
    _subscription: Subscription
    _fetcher: Fetcher
    _fetch_sender: FetchSender
    _stream: RecordStream

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads. Java: `KafkaConsumer.assignment`."""
        return self._fetcher.partitions

    @checked
    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        """Assign partitions manually, without joining a group. Create the consumer with `topics=()`.

        With a `group_id`, the consumer starts at the group's committed offsets, and commits for that group.

        Java: `KafkaConsumer.assign`.

        Raises:
            ValueError: The consumer is subscribed to topics.

        Example:
            ```python
            consumer.assign([TopicPartition("pulse", 0)])
            consumer.seek(TopicPartition("pulse", 0), 42)
            ```
        """
        if self._subscription:
            raise ValueError(
                "This consumer subscribes to topics, so its partitions are assigned automatically."
            )

        wanted = set(partitions)
        self._fetch_sender.remove(set(self._fetcher.partitions) - wanted)
        self._fetch_sender.add_at_committed(wanted - set(self._fetcher.partitions))
        self._fetch_sender.metadata_is_stale.set()

    @checked
    def seek(self, partition: TopicPartition, offset: int) -> None:
        """Seek to the record at `offset`. Offset 0 stands for the first record that hasn't been deleted.

        Java: `KafkaConsumer.seek`.

        Raises:
            ValueError: The partition is not assigned to this consumer.
        """
        self._seek(partition, offset)
        if offset == 0:
            self._fetcher.mark_as_beginning(partition)

    def _seek(self, partition: TopicPartition, offset: int) -> None:
        self._check_assigned(partition)
        self._fetcher.seek(partition, offset)
        self._stream.queue.set_position(partition, CommittedOffset(offset))
        self._fetch_sender.wake()

    @checked
    def seek_to_time(self, partition: TopicPartition, timestamp_ms: int) -> None:
        """Seek to the first record at or after this timestamp.

        Raises:
            ValueError: The partition is not assigned to this consumer.
        """
        self._seek_to_time(partition, timestamp_ms)

    def _seek_to_time(self, partition: TopicPartition, timestamp_ms: int) -> None:
        self._check_assigned(partition)
        self._fetcher.seek_to_time(partition, timestamp_ms)
        self._stream.queue.set_position(partition, None)
        self._fetch_sender.wake()

    def _check_assigned(self, partition: TopicPartition) -> None:
        if partition not in self._fetcher.partitions:
            raise ValueError(f"This consumer is not assigned {partition}.")

    @checked
    def seek_to_beginning(self, partition: TopicPartition) -> None:
        """Seek to the first record in the partition.

        Java: `KafkaConsumer.seekToBeginning`.

        Raises:
            ValueError: The partition is not assigned to this consumer.
        """
        self._seek_to_time(partition, EARLIEST)

    @checked
    def seek_to_end(self, partition: TopicPartition) -> None:
        """Seek to the end of the partition, to read only new records.

        Java: `KafkaConsumer.seekToEnd`.

        Raises:
            ValueError: The partition is not assigned to this consumer.
        """
        self._seek_to_time(partition, LATEST)

    @checked
    def position(self, partition: TopicPartition) -> int | None:
        """Return the offset of the next record to read, or None if it is not known yet.

        Java: `KafkaConsumer.position`.
        """
        returned = self._stream.queue.returned().get(partition)
        return self._fetcher.next_offset(partition) if returned is None else returned.offset

    @checked
    def pause(self, partitions: Iterable[TopicPartition]) -> None:
        """Stop returning records from these partitions until you call `resume`. They stay assigned.

        Java: `KafkaConsumer.pause`.

        Raises:
            ValueError: A partition is not assigned to this consumer.
        """
        for partition in partitions:
            self._check_assigned(partition)
            self._fetcher.pause(partition, is_paused=True)
            self._stream.drop_queued(partition)

    @checked
    def resume(self, partitions: Iterable[TopicPartition]) -> None:
        """Resume reading from paused partitions.

        Java: `KafkaConsumer.resume`.

        Raises:
            ValueError: A partition is not assigned to this consumer.
        """
        for partition in partitions:
            self._check_assigned(partition)
            self._fetcher.pause(partition, is_paused=False)
        self._fetch_sender.wake()

    def paused(self) -> set[TopicPartition]:
        """Return the partitions that are paused. Java: `KafkaConsumer.paused`."""
        return {partition for partition in self.assignment if self._fetcher.is_paused(partition)}

    @checked
    def current_lag(self, partition: TopicPartition) -> int | None:
        """Return the consumer lag: the number of offsets left to read in `partition`, or None if unknown.

        Java: `KafkaConsumer.currentLag`.
        """
        end = self._fetcher.end_offset(partition)
        position = self.position(partition)
        return None if end is None or position is None else max(0, end - position)

    @checked
    async def beginning_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the offset of the first record in each partition.

        Java: `KafkaConsumer.beginningOffsets`.

        Raises:
            ApiError: A broker rejected the request.
            CallTimedOut: A leader did not respond within `default_api_timeout_ms`.
        """
        return await self._find_offsets(dict.fromkeys(partitions, EARLIEST))

    @checked
    async def end_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return each partition's high watermark, or its last stable offset with `read_committed`.

        Java: `KafkaConsumer.endOffsets`.

        Raises:
            ApiError: A broker rejected the request.
            CallTimedOut: A leader did not respond within `default_api_timeout_ms`.
        """
        return await self._find_offsets(dict.fromkeys(partitions, LATEST))

    @checked
    async def offsets_for_times(
        self, timestamps_ms: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, int | None]:
        """Return the offset of the first record at or after each timestamp, or None if there is none.

        Java: `KafkaConsumer.offsetsForTimes`.

        Raises:
            ApiError: A broker rejected the request.
            CallTimedOut: A leader did not respond within `default_api_timeout_ms`.
        """
        offsets = await self._find_offsets(timestamps_ms)
        return {partition: None if offset < 0 else offset for partition, offset in offsets.items()}

    async def _find_offsets(self, timestamps_ms: Mapping[TopicPartition, int]) -> dict[TopicPartition, int]:
        outcome = await find_offsets(
            self._cluster, timestamps_ms, read_committed=self._settings.read_committed
        )
        return {partition: result.offset for partition, result in outcome.complete().items()}


def report_progress(consumer: AssignedPartitions) -> None:
    """Restart the `max_poll_interval_ms` timer without polling, and let rebalance listeners run.

    This marks the last polled records as handled, so an automatic commit would include them. Use it only for
    consumers with `enable_auto_commit` turned off.
    """
    consumer._stream.release()  # noqa: SLF001  # a method would become public API


def positions_of(consumer: AssignedPartitions) -> dict[TopicPartition, int]:
    """Return the `position` of every partition that has been fetched from or moved by a seek."""
    returned = consumer._stream.queue.returned()  # noqa: SLF001  # a method would become public API
    return {partition: position.offset for partition, position in returned.items()}


def committable_positions(consumer: AssignedPartitions) -> dict[TopicPartition, int]:
    """Like `positions_of`, but without the partitions whose topic appears to have been deleted."""
    sender = consumer._fetch_sender  # noqa: SLF001  # a method would become public API
    returned = sender.without_deleted(sender.stream.queue.returned())
    return {partition: position.offset for partition, position in returned.items()}


def rewind(consumer: AssignedPartitions, partition: TopicPartition, offset: int) -> None:
    """Seek back to an unfinished record. Unlike `seek`, this never skips deleted records."""
    consumer._seek(partition, offset)  # noqa: SLF001  # a method would become public API


def name_reset_setting(consumer: AssignedPartitions, setting: str) -> None:
    """Choose the setting that the error for deleted records recommends."""
    consumer._fetch_sender.reset_setting = setting  # noqa: SLF001  # a method would become public API


def seek_in_topic(
    consumer: AssignedPartitions, partition: TopicPartition, offset: int, topic_id: bytes
) -> None:
    """Seek to an offset in the topic that has the id `topic_id`.

    The offset is ignored if the topic was recreated.
    """
    if cluster_of(consumer).view.topic_id(partition.topic) != topic_id:
        cluster_of(consumer).view.topics.pop(partition.topic, None)  # the cached id may be stale
    consumer.seek(partition, offset)
    consumer._fetcher.bind_to_topic(partition, topic_id)  # noqa: SLF001  # a method would become public API
