"""Creates, finds and deletes this broker's partitions, and applies cluster metadata to them."""

import logging
from collections.abc import Callable, Collection, Iterator
from functools import partial

from ottla.protocol.errors import NO_ERROR, ErrorCode
from ottla.protocol.ids import BrokerId, Offset, TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.server.core.log.files.disk_waits import DiskSteps
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from ottla.server.core.metadata.topics import Topic
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.disk_space import DiskSpace
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.replication.fsync_progress import FsyncProgress
from ottla.server.core.replication.leader import LeaderReplica, ProposeIsr, StateChanged
from ottla.server.core.replication.throttle import Throttle, create_throttles, is_throttled
from ottla.server.core.replication.topic_traffic import TopicTraffic
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import CaseClash
from ottla.server.runtime.partitions.partition import Partition

_log = logging.getLogger("kafka.server.ReplicaManager")


class Partitions:
    """The partitions that this broker leads or follows."""

    def __init__(
        self,
        broker: BrokerId,
        directories: LogDirectories,
        image: Callable[[], MetadataImage],
        config: ReplicationConfig,
        clock: Clock,
        deadlines: Deadlines,
        on_disk_failure: Callable[[Partition, str, OSError], None],
        on_proposal: Callable[[Partition, ProposeIsr], None],
        step_sizes: StepSizes = DEFAULT_STEP_SIZES,
    ) -> None:
        """Create an empty collection.

        Args:
            broker: This broker's id.
            directories: This broker's log directories.
            image: Returns the current metadata.
            config: The replication settings.
            clock: This node's clock.
            deadlines: This node's timers.
            on_disk_failure: Called with a description of any operation that fails on a partition's files.
            on_proposal: Called when a leader proposes a new ISR to the controller.
            step_sizes: How much work the long computations on these partitions do at a time.
        """
        self._broker = broker
        self._directories = directories
        self._image = image
        self.config = config
        self.step_sizes = step_sizes
        self._clock = clock
        self.deadlines = deadlines

        self._by_name: dict[str, dict[int, Partition]] = {}
        self._names: dict[bytes, str] = {}
        self._inaccessible: set[TopicPartition] = set()
        """Partitions whose logs are in a failed log directory, or could not be created."""
        self.traffic: dict[str, TopicTraffic] = {}
        """Traffic counters by topic name, for each topic that has a partition on this broker."""
        self.traffic_of_removed = TopicTraffic()
        """Traffic from topics that have left this broker, kept so that the broker's totals never decrease."""

        self.throttles = create_throttles(config)
        self.fsyncs = FsyncProgress()
        self.space = DiskSpace(image)
        self.last_fetch_ms: dict[int, int] = {}
        """The monotonic time of each follower's most recent fetch."""
        self._on_disk_failure = on_disk_failure
        self._on_proposal = on_proposal
        self.on_log_changed: Callable[[Partition], None] = lambda _: None
        """Called when a partition's log is created, replaced or reconfigured. Tiered storage sets this
        callback."""

    def __iter__(self) -> Iterator[Partition]:
        for partitions in self._by_name.values():
            yield from partitions.values()

    def __len__(self) -> int:
        return sum(map(len, self._by_name.values()))

    def __bool__(self) -> bool:
        return len(self) > 0

    def find(self, topic: str, index: int) -> Partition | None:
        partitions = self._by_name.get(topic)
        return None if partitions is None else partitions.get(index)

    def of_topic(self, topic: str) -> list[Partition]:
        return list(self._by_name.get(topic, {}).values())

    def find_leader(self, topic: str, topic_id: bytes, index: int) -> tuple[Partition | None, ErrorCode]:
        """Find a partition by topic id or name. Return an error if this broker doesn't lead it."""
        partition, error = self.find_replica(topic, topic_id, index)
        if partition is None or partition.leader is not None:
            return partition, error
        return None, ErrorCode.NOT_LEADER_OR_FOLLOWER

    def find_in_epoch(
        self, topic: str, index: int, epoch: int, *, may_follow: bool = False
    ) -> tuple[Partition | None, ErrorCode]:
        """Find a partition, and validate the request's leader epoch (KIP-320).

        `epoch` is -1 if the request has no leader epoch. The epoch is checked before leadership, so that even
        on a follower, the error shows whether the client or the broker has stale metadata.
        """
        partition, error = self.find_replica(topic, ZERO, index)
        if partition is not None:
            error = partition.epoch_error(epoch)
            if not error and partition.leader is None and not may_follow:
                error = ErrorCode.NOT_LEADER_OR_FOLLOWER
        return None if error else partition, error

    def find_replica(self, topic: str, topic_id: bytes, index: int) -> tuple[Partition | None, ErrorCode]:
        """Find a partition by topic id or name. Return an error if this broker has no replica of it."""
        if topic_id != ZERO:
            topic = self._names.get(topic_id, "")

        partitions = self._by_name.get(topic)
        partition = partitions.get(index) if partitions is not None else None
        if partition is None:
            return None, self._error_without_replica(topic, topic_id, index)
        if partition.is_offline:
            return None, ErrorCode.KAFKA_STORAGE_ERROR
        return partition, NO_ERROR

    def _error_without_replica(self, name: str, topic_id: bytes, index: int) -> ErrorCode:
        """Return the error for a partition without a replica on this broker."""
        topics = self._image().topics
        topic = topics.by_name(name) if topic_id == ZERO else topics.by_id(topic_id)

        if topic is None and topic_id != ZERO:
            return ErrorCode.UNKNOWN_TOPIC_ID
        if topic is None or index not in topic.partitions:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if (topic.name, index) in self._inaccessible:
            return ErrorCode.KAFKA_STORAGE_ERROR
        return ErrorCode.NOT_LEADER_OR_FOLLOWER

    def prepare(self, topic: Topic, index: int, state: PartitionRegistration) -> DiskSteps[None]:
        """Do the disk work that is needed before calling `lead` or `follow` with this `state`."""
        if self.find(topic.name, index) is None:
            yield from self._directories.prepare_for(TopicPartition(topic.name, index))

        partition = self._get_or_create(topic, index, state, self.now())
        if partition is None or partition.is_offline:
            return

        yield from partition.wait_until_settled()
        try:
            yield from self._truncate_at_gap(partition, state)
        except LogGone:
            return  # its directory failed in the meantime
        except OSError as error:
            partition.disk_failed("truncating log for", error)

    def _truncate_at_gap(self, partition: Partition, state: PartitionRegistration) -> DiskSteps[None]:
        log = partition.log
        if log.first_gap is None or state.leader == NO_LEADER:
            return

        if state.leader != self._broker:
            # The leader still has any records that this replica lost in a power failure.
            yield from partition.truncate_to(log.first_gap)
        elif len(state.replicas) > 1:
            # A follower's log end only advances when it copies batches. If the last segment were empty and
            # started after a gap, followers could never reach the leader's log end.
            end = yield from log.read_when_cached(log.end_of_records)
            yield from partition.truncate_to(end)

    def lead(self, topic: Topic, index: int, state: PartitionRegistration, now: Now) -> Partition | None:
        """Become a partition's leader, or apply its new state if this broker already leads it.

        The log is created if it doesn't exist. Returns None if the log is in a failed directory.
        """
        partition = self._get_or_create(topic, index, state, now)
        if partition is None or partition.is_offline:
            return None

        if partition.leader is not None and partition.leader.epoch == state.leader_epoch:
            partition.step(StateChanged(state), now)
            partition.wake()
            return partition

        partition.lead(self._leader(partition, state, now))
        partition.start_overdue_flush()
        return partition

    def follow(self, topic: Topic, index: int, state: PartitionRegistration, now: Now) -> Partition | None:
        """Follow the partition's leader, if any. Return None if the log is in a failed directory."""
        partition = self._get_or_create(topic, index, state, now)
        if partition is None or partition.is_offline:
            return None

        if partition.replica.epoch < state.leader_epoch:
            log = partition.log
            partition.follow(
                self._follower(log, partition.high_watermark, state.leader, state.leader_epoch), now
            )
            partition.start_overdue_flush()
        return partition

    def replace_log(self, partition: Partition, log: PartitionLog) -> None:
        """Switch a partition to an identical copy of its log, after a move between log directories."""
        committed = partition.high_watermark
        replica = partition.replica
        log.adopt_producers(partition.log)
        partition.log = log
        self.log_changed(partition)
        log.on_disk_failure(partial(partition.disk_failed, "flushing log for"))

        if isinstance(replica, FollowerReplica):
            partition.replica = self._follower(log, committed, replica.leader, replica.epoch)
        else:
            # The copy only knows the epochs of its own batches, so add the current one.
            log.epochs.assign(replica.epoch, max(replica.epoch_start, log.log_start_offset))
        partition.advance_high_watermark(self.now())

    def _get_or_create(
        self, topic: Topic, index: int, state: PartitionRegistration, now: Now
    ) -> Partition | None:
        """Return the partition, creating it if needed, or None if its log can't be opened."""
        existing = self.find(topic.name, index)
        if existing is not None:
            return existing

        topic_partition = TopicPartition(topic.name, index)
        self._names[topic.id] = topic.name
        try:
            opened = self._directories.open_log(
                topic_partition, topic.id, now, is_new=state.partition_epoch == 0
            )
        except CaseClash as clash:
            opened = None
            if topic_partition not in self._inaccessible:
                _log.error(
                    "Can't create the log for %s. %s Then restart this broker.", topic_partition, clash
                )
        if opened is None:
            self._inaccessible.add(topic_partition)
            return None

        log, high_watermark = opened
        replica = self._follower(log, high_watermark, NO_LEADER, -1)
        partition = Partition(topic_partition, topic.id, log, replica, self)
        log.on_disk_failure(partial(partition.disk_failed, "flushing log for"))
        self._by_name.setdefault(topic.name, {})[index] = partition
        self.log_changed(partition)
        return partition

    def _leader(self, partition: Partition, state: PartitionRegistration, now: Now) -> LeaderReplica:
        return LeaderReplica(
            self._broker,
            state,
            high_watermark=partition.high_watermark,
            log_end=partition.log.log_end_offset,
            min_insync_replicas=partition.log.config.min_insync_replicas,
            lag_max_ms=self.config.replica_lag_time_max_ms,
            brokers=self._brokers,
            last_fetch_ms=self.last_fetch_ms,
            now=now,
        )

    def _follower(self, log: PartitionLog, committed: Offset, leader: int, epoch: int) -> FollowerReplica:
        backoff_ms = self.config.replica_fetch_backoff_ms
        return FollowerReplica(leader, epoch, log, high_watermark=committed, backoff_ms=backoff_ms)

    def _brokers(self) -> BrokersImage:
        return self._image().brokers

    def may_join_isrs(self, broker: int) -> bool:
        """Return whether the broker is neither fenced nor shutting down."""
        return self._brokers().is_active(broker)

    def is_fully_replicated(self, partition: Partition) -> bool:
        """Return whether all assigned replicas are in sync, according to the metadata."""
        topic = self._image().topics.by_id(partition.topic_id)
        state = None if topic is None else topic.partitions.get(partition.topic_partition.partition)
        return state is not None and len(state.isr) == len(state.replicas)

    @property
    def short_directories(self) -> Collection[str]:
        """The paths of this broker's log directories that are low on space."""
        return self.space.low_space.get(self._broker, {})

    def must_make_room(self, partition: Partition) -> bool:
        """Return whether this broker leads a partition that fills its disk, or lacks the room for writes.

        A follower never decides this. Once it led, the intact replicas would delete what it had dropped.
        """
        name, leader = partition.topic_partition, partition.leader
        if leader is None or not self.space.low_space:
            return False
        return self.space.is_low_on_space(self._broker, name) or bool(
            self.space.blocking_brokers(name, leader)
        )

    def leader_throttle(self, partition: Partition) -> Throttle | None:
        """Return the throttle for followers that replicate the partition from this broker, or None."""
        replicas = partition.log.config.leader_replication_throttled_replicas
        is_named = is_throttled(replicas, partition.topic_partition.partition, self._broker)
        return self.throttles.leader if is_named else None

    def is_throttled_follower(self, partition: Partition) -> bool:
        """Return whether the follower throttle applies to this broker's replica of the partition."""
        replicas = partition.log.config.follower_replication_throttled_replicas
        return is_throttled(replicas, partition.topic_partition.partition, self._broker)

    def high_watermarks(self) -> dict[TopicPartition, int]:
        """Return the high watermark of each partition."""
        return {partition.topic_partition: partition.replica.high_watermark for partition in self}

    def remove(self, topic: Topic, index: int, now: Now) -> None:
        """Remove a partition and delete its log, failing any requests that are waiting on it."""
        self._inaccessible.discard(TopicPartition(topic.name, index))
        partitions = self._by_name.get(topic.name, {})
        partition = partitions.pop(index, None)
        if partition is not None:
            partition.depose(now)
        self._directories.delete_log(TopicPartition(topic.name, index), now)

        if not partitions:
            self._by_name.pop(topic.name, None)
            self._names.pop(topic.id, None)
            if topic.name in self.traffic:
                self.traffic_of_removed = self.traffic_of_removed.plus(self.traffic.pop(topic.name))

    def on_read_failed(self, log_directory: str, error: OSError) -> None:
        """Report that records could not be read from the log in `log_directory`."""
        for partition in [partition for partition in self if partition.log.directory == log_directory]:
            partition.disk_failed("reading records of", error)

    # The `Host` interface for partitions

    def now(self) -> Now:
        return self._clock.now()

    def traffic_of(self, topic: str) -> TopicTraffic:
        return self.traffic.get(topic) or self.traffic.setdefault(topic, TopicTraffic())

    def disk_failed(self, partition: Partition, operation: str, error: OSError) -> None:
        self._on_disk_failure(partition, operation, error)

    def propose_isr(self, partition: Partition, proposal: ProposeIsr) -> None:
        self._on_proposal(partition, proposal)

    def checkpoint_log_start(self, partition: Partition, done: Callable[[], None]) -> None:
        directory = self._directories.directory_of(partition.topic_partition)
        assert directory is not None, "records are only deleted from an existing log"
        directory.checkpoint_log_start(partition.topic_partition, done)

    def log_changed(self, partition: Partition) -> None:
        self.on_log_changed(partition)

    def before_truncation(self, partition: Partition, offset: Offset) -> None:
        directory = self._directories.directory_of(partition.topic_partition)
        assert directory is not None, "only an existing log is truncated"
        directory.prepare_truncation(partition.topic_partition, offset)

    def on_log_truncated(self, partition: Partition) -> None:
        directory = self._directories.directory_of(partition.topic_partition)
        assert directory is not None, "only an existing log is truncated"
        directory.lower_checkpoints(partition.topic_partition)
