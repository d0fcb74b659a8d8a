"""Assembles a broker from its configuration."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, TypeVar

from ottla.protocol.ids import BrokerId
from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.messages.broker_registration_request import (
    BrokerRegistrationRequest,
    Feature,
    Listener,
)
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listeners import inter_broker_listener
from ottla.server.config.tiering import has_tiered_storage
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata.features import SUPPORTED
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.replication.fetch_sessions import FetchSessions
from ottla.server.core.replication.leader import ProposeIsr
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.configuration.settings import (
    broker_settings,
    groups_config,
    replication_config,
    share_coordinator_config,
    shares_config,
    throttle_replication,
    transactions_config,
    upkeep_schedule,
)
from ottla.server.node.roles.broker_server import BrokerServer
from ottla.server.node.roles.resources import Resources
from ottla.server.node.storage.meta_properties import MetaProperties
from ottla.server.requests.auto_creation import AutoCreation
from ottla.server.requests.broker import Broker
from ottla.server.requests.context import Services
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorType, Leadership
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.coordinators.groups import group_coordinator
from ottla.server.runtime.coordinators.shares import share_coordinator
from ottla.server.runtime.coordinators.transactions import transaction_coordinator
from ottla.server.runtime.loop.workers import Workers
from ottla.server.runtime.partitions.cleaning import Cleaner
from ottla.server.runtime.partitions.directory_moves import DirectoryMoves
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.partitions.storage_failures import StorageFailures
from ottla.server.runtime.partitions.upkeep import Upkeep
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle
from ottla.server.runtime.peers.controller_channel import ControllerChannel
from ottla.server.runtime.peers.directory_assignments import DirectoryAssignments
from ottla.server.runtime.peers.disk_space_watch import DiskSpaceWatch
from ottla.server.runtime.peers.failed_directories import FailedDirectories
from ottla.server.runtime.peers.fencing_watch import FencingWatch
from ottla.server.runtime.peers.hanging_disk import step_down_while_disk_hangs
from ottla.server.runtime.peers.metadata_barrier import catch_up
from ottla.server.runtime.peers.producer_ids import ProducerIds
from ottla.server.runtime.peers.replica_fetchers import ReplicaFetchers
from ottla.server.runtime.publishers.broker_metadata_publisher import BrokerMetadataPublisher
from ottla.server.runtime.publishers.configs_publisher import ConfigsPublisher
from ottla.server.runtime.publishers.coordinators_publisher import CoordinatorsPublisher
from ottla.server.runtime.publishers.partitions_publisher import PartitionsPublisher
from ottla.server.runtime.quorum.node_metadata import NodeMetadata

if TYPE_CHECKING:
    from ottla.server.core.transactions.machine import WriteMarkers
    from ottla.server.requests.data.implicit_sessions import ImplicitSessions
    from ottla.server.runtime.coordinators.marker_writer import MarkerWriter
    from ottla.server.runtime.peers.dead_letter_queues import DeadLetterQueues
    from ottla.server.runtime.peers.isr_proposals import IsrProposals
    from ottla.server.runtime.peers.latest_offsets import LatestOffsets
    from ottla.server.runtime.peers.share_states import ShareStates
    from ottla.server.runtime.peers.transaction_markers import TransactionMarkers
    from ottla.server.runtime.peers.transaction_verifier import TransactionVerifier
    from ottla.server.runtime.shares.share_partitions import SharePartitions
    from ottla.server.runtime.tiering.manager import RemoteLogManager

Config = TypeVar("Config")


def build_broker(
    resources: Resources, services: Services, metadata: NodeMetadata, formatted: Mapping[str, MetaProperties]
) -> BrokerServer:
    """Build a broker from the node's configuration, and add it to `services`."""
    return _Assembly(resources, services, metadata, formatted).build()


class _Assembly:
    """Creates each broker component on first use, so that construction order doesn't matter.

    Callbacks are methods of this class, so they only look up the components they need when they are called.
    Components that not every broker needs are also imported on first use, which speeds up startup.
    """

    def __init__(
        self,
        resources: Resources,
        services: Services,
        metadata: NodeMetadata,
        formatted: Mapping[str, MetaProperties],
    ) -> None:
        assert services.configs is not None, "loaded before the broker is built"
        self._resources = resources
        self._services = services
        self._metadata = metadata
        self._formatted = formatted
        self._dynamic = services.configs
        self._config = resources.config
        self._platform = resources.platform
        self._tasks = resources.tasks
        self._id = BrokerId(resources.config.node_id)

    def build(self) -> BrokerServer:
        self._services.broker = self._broker()
        self._dynamic.follow(partial(throttle_replication, self._partitions.throttles))
        if self._tiering is not None:
            self._partitions.on_log_changed = self._tiering.update

        upkeep = _upkeep(self._resources, self._partitions, self._logs, self._dynamic.follow)
        return BrokerServer(
            self._resources,
            self._services,
            self._lifecycle,
            self._configs,
            self._publisher,
            self._logs,
            upkeep,
            self._fetchers,
            self._moves,
            watches=[
                partial(step_down_while_disk_hangs, self._partitions, self._lifecycle),
                self._fencing_watch().run,
                self._disk_space_watch().run,
            ],
        )

    def _fencing_watch(self) -> FencingWatch:
        return FencingWatch(
            self._lifecycle,
            self._services.cluster_id,
            image=lambda: self._metadata.image,
            channels=self._broker_channels("fencing"),
            reject_clients=self._resources.acceptor.reject_clients,
        )

    def _disk_space_watch(self) -> DiskSpaceWatch:
        return DiskSpaceWatch(
            self._id,
            self._partitions.space,
            self._logs,
            image=lambda: self._metadata.image,
            channels=self._broker_channels("disk-space"),
            tasks=self._tasks,
        )

    @cached_property
    def _directories(self) -> list[LogDirectory]:
        disk = self._platform.disk
        entropy = self._platform.entropy
        formatted = self._formatted
        return [
            LogDirectory(
                disk,
                entropy,
                path,
                _directory_id(formatted.get(path)),
                self._log_config,
                self._directory_failed,
            )
            for path in self._config.log_dirs
        ]

    @cached_property
    def _logs(self) -> LogDirectories:
        return LogDirectories(self._directories, self._platform.clock)

    def _log_config(self, topic: str) -> LogConfig:
        return self._configs.log_config(topic)

    @cached_property
    def _partitions(self) -> Partitions:
        replication = replication_config(self._config.values)
        return Partitions(
            self._id,
            self._logs,
            lambda: self._metadata.image,
            replication,
            self._platform.clock,
            self._resources.deadlines,
            self._partition_failed,
            self._propose_isr,
            self._platform.step_sizes,
        )

    @cached_property
    def _configs(self) -> ConfigsPublisher:
        return ConfigsPublisher(self._id, self._dynamic, self._partitions)

    @cached_property
    def _lifecycle(self) -> BrokerLifecycle:
        heartbeats = self._channel("heartbeat")
        return _lifecycle(
            self._resources,
            self._services.cluster_id,
            lambda: self._publisher.offset(self._metadata.image),
            self._directories,
            self._logs,
            heartbeats,
            self._offline_dirs,
        )

    @cached_property
    def _groups(self) -> Coordinators[GroupsConfig]:
        return self._coordinators(group_coordinator(groups_config(self._config.values)))

    @cached_property
    def _transactions(self) -> Coordinators[TransactionsConfig]:
        config = transactions_config(self._config.values)
        return self._coordinators(transaction_coordinator(config, self._producer_ids, self._write_markers))

    def _write_markers(self, markers: "WriteMarkers", coordinator: Leadership) -> None:
        self._transaction_markers.write(markers, coordinator)

    @cached_property
    def _transaction_markers(self) -> "TransactionMarkers":
        from ottla.server.runtime.peers.transaction_markers import TransactionMarkers

        return TransactionMarkers(
            self._id,
            self._marker_writer,
            lambda: self._metadata.image,
            self._broker_channels("transaction-markers"),
            self._resources.deadlines,
            self._tasks,
            self._transactions.config.request_timeout_ms / 1000,
        )

    @cached_property
    def _transaction_verifier(self) -> "TransactionVerifier":
        from ottla.server.runtime.peers.transaction_verifier import TransactionVerifier

        return TransactionVerifier(
            self._id,
            self._transactions,
            lambda: self._metadata.image,
            self._broker_channels("transaction-verifier"),
            self._resources.deadlines,
            self._tasks,
            entropy=self._platform.entropy,
        )

    @cached_property
    def _implicit_sessions(self) -> "ImplicitSessions":
        from ottla.server.requests.data.implicit_sessions import ImplicitSessions

        return ImplicitSessions()

    @cached_property
    def _shares(self) -> Coordinators[ShareCoordinatorConfig]:
        return self._coordinators(share_coordinator(share_coordinator_config(self._config.values)))

    @cached_property
    def _share_partitions(self) -> "SharePartitions":
        from ottla.server.runtime.shares.share_partitions import SharePartitions

        return SharePartitions(
            shares_config(self._config.values),
            self._partitions,
            self._share_states,
            self._dead_letter_queues,
            lambda: self._metadata.image,
            self._platform.clock,
            self._resources.deadlines,
            self._workers,
        )

    @cached_property
    def _workers(self) -> Workers:
        return Workers(self._tasks)

    @cached_property
    def _share_states(self) -> "ShareStates":
        from ottla.server.runtime.peers.share_states import ShareStates

        return ShareStates(
            self._id,
            self._shares,
            lambda: self._metadata.image,
            self._broker_channels("share-states"),
            self._resources.deadlines,
            self._tasks,
            entropy=self._platform.entropy,
            create_topic=self._create_topic,
        )

    @cached_property
    def _latest_offsets(self) -> "LatestOffsets":
        from ottla.server.runtime.peers.latest_offsets import LatestOffsets

        return LatestOffsets(
            self._partitions,
            lambda: self._metadata.image,
            self._broker_channels("latest-offsets"),
            self._tasks,
            self._config.values.number("request.timeout.ms") / 1000,
        )

    @cached_property
    def _dead_letter_queues(self) -> "DeadLetterQueues":
        from ottla.server.runtime.peers.dead_letter_queues import DeadLetterQueues

        return DeadLetterQueues(
            lambda: self._metadata.image,
            lambda: self._dynamic.values,
            self._configs.log_config,
            self._create_topics,
            self._broker_channels("dead-letters"),
            self._platform.clock,
            self._tasks,
        )

    @cached_property
    def _tiering(self) -> "RemoteLogManager | None":
        if not has_tiered_storage(self._config.values):
            return None
        from ottla.server.node.roles.tiering_assembly import build_tiering  # lazy, to speed up startup

        controller = self._channel("tiering")

        def image() -> MetadataImage:
            return self._metadata.image

        return build_tiering(
            self._resources,
            self._services.cluster_id,
            image,
            self._broker_channels("tiering"),
            self._create_topics,
            lambda: catch_up(self._id, self._lifecycle.epoch, controller, image),
        )

    def _create_topic(self, name: str) -> None:
        assert self._services.broker is not None, "only called after startup"
        self._services.broker.auto_creation.create([name])

    def _create_topics(self, topics: Iterable[CreatableTopic]) -> None:
        assert self._services.broker is not None, "only called after startup"
        self._services.broker.auto_creation.create_topics(topics)

    @cached_property
    def _marker_writer(self) -> "MarkerWriter":
        from ottla.server.runtime.coordinators.marker_writer import MarkerWriter

        timeout_ms = self._config.values.number("request.timeout.ms")
        return MarkerWriter(self._partitions, self._groups, self._platform.clock, timeout_ms)

    def _coordinators(self, type_: CoordinatorType[Config, Any, Any, Any]) -> Coordinators[Config]:
        coordinators = Coordinators(type_, self._platform.clock, self._resources.deadlines)
        coordinators.use_image(self._metadata.image)
        self._metadata.subscribe(lambda image, delta: coordinators.use_image(image))
        return coordinators

    def _broker_channels(self, purpose: str) -> BrokerChannels:
        """Return a new set of connections to the other brokers.

        Each purpose has its own connections, so that throttling one purpose does not delay the others.
        """
        listener = inter_broker_listener(self._config.values, self._config.protocols)
        client_id = f"broker-{self._id}-{purpose}"
        channels = BrokerChannels(lambda: self._metadata.image, listener, client_id, self._resources.dialer)
        self._metadata.subscribe(channels.publish)
        return channels

    @cached_property
    def _producer_ids(self) -> ProducerIds:
        channel = self._channel("producer-ids")
        return ProducerIds(self._id, lambda: self._lifecycle.epoch, channel, self._tasks)

    @cached_property
    def _moves(self) -> DirectoryMoves:
        throttle = self._partitions.throttles.directories
        clock = self._platform.clock
        return DirectoryMoves(
            self._partitions, self._logs, throttle, clock, self._tasks, self._on_directory_moved
        )

    @cached_property
    def _fetchers(self) -> ReplicaFetchers:
        return ReplicaFetchers(
            self._id,
            lambda: self._lifecycle.epoch,
            lambda: self._metadata.image,
            inter_broker_listener(self._config.values, self._config.protocols),
            self._partitions,
            self._platform.clock,
            self._resources.dialer,
            self._tasks,
            None if self._tiering is None else self._tiering.skip_remote_prefix,
        )

    @cached_property
    def _directory_assignments(self) -> DirectoryAssignments:
        channel = self._channel("directory-assignments")
        return DirectoryAssignments(
            self._id,
            lambda: self._lifecycle.epoch,
            self._logs,
            channel,
            self._tasks,
            entropy=self._platform.entropy,
        )

    def _broker(self) -> Broker:
        """Build the broker services that request handlers use."""
        values = self._config.values
        settings = broker_settings(self._config.values)
        forwarding = self._channel("forwarding")
        auto_creation = AutoCreation(forwarding, settings, self._platform.clock, self._tasks)
        self._metadata.subscribe(auto_creation.publish)
        detects_dead_leaders = values.flag("ottla.dead.process.detection.enable")

        return Broker(
            settings=settings,
            metadata=self._metadata,
            partitions=self._partitions,
            fetch_sessions=FetchSessions(values.number("max.incremental.fetch.session.cache.slots")),
            implicit_sessions=lambda: self._implicit_sessions,
            forwarding=forwarding,
            auto_creation=auto_creation,
            producer_ids=self._producer_ids,
            groups=self._groups,
            transactions=self._transactions,
            shares=self._shares,
            share_states=lambda: self._share_states,
            share_partitions=lambda: self._share_partitions,
            latest_offsets=lambda: self._latest_offsets,
            marker_writer=lambda: self._marker_writer,
            transaction_verifier=lambda: self._transaction_verifier,
            directories=self._logs,
            is_disk_hanging=lambda: self._lifecycle.is_disk_hanging,
            lost_leaders=lambda: self._fetchers.lost_leaders() if detects_dead_leaders else frozenset(),
            moves=self._moves,
            workers=self._workers,
            tiering=self._tiering,
        )

    def _directory_failed(self, directory: LogDirectory, what: str, error: OSError) -> None:
        self._failures.failed(directory, what, error)

    def _partition_failed(self, partition: Partition, operation: str, error: OSError) -> None:
        self._failures.on_partition_failed(partition, operation, error)

    def _offline_dirs(self) -> list[Uuid]:
        return self._failures.offline_ids()

    @cached_property
    def _failures(self) -> StorageFailures:
        halt = self._platform.halt
        timeout_ms = self._config.values.number("log.dir.failure.timeout.ms")
        report = FailedDirectories(self._lifecycle, self._resources.deadlines, timeout_ms, halt).report
        return StorageFailures(
            self._partitions,
            self._logs,
            self._config.metadata_log_dir,
            halt,
            report,
            self._platform.clock.now,
            self._fetchers.forget,
        )

    @cached_property
    def _isr_proposals(self) -> "IsrProposals":
        from ottla.server.runtime.peers.isr_proposals import IsrProposals

        timeout_s = broker_settings(self._config.values).controller_socket_timeout_s
        channel = self._channel("alter-partition")
        clock = self._platform.clock
        return IsrProposals(self._id, lambda: self._lifecycle.epoch, channel, clock, self._tasks, timeout_s)

    def _propose_isr(self, partition: Partition, proposal: ProposeIsr) -> None:
        self._isr_proposals.propose(partition, proposal)

    def _on_directory_moved(self, partition: Partition) -> None:
        self._fetchers.follow(partition)
        self._directory_assignments.moved(partition)

    @cached_property
    def _publisher(self) -> BrokerMetadataPublisher:
        return BrokerMetadataPublisher(
            self._id,
            self._configs,
            PartitionsPublisher(
                self._partitions, self._fetchers, lambda: self._metadata.image, self._platform.clock
            ),
            CoordinatorsPublisher([self._groups, self._transactions, self._shares], self._partitions),
            self._directory_assignments,
            self._platform.clock,
            self._tasks,
        )

    def _channel(self, purpose: str) -> ControllerChannel:
        """Return a new controller connection. As in Kafka, each purpose uses a separate connection."""
        return ControllerChannel(
            f"broker-{self._id}-{purpose}",
            self._config.controller_listener_name,
            self._metadata.leader_address,
            self._resources.dialer,
            self._tasks,
            entropy=self._platform.entropy,
        )


def _directory_id(meta: MetaProperties | None) -> Uuid:
    """Return a log directory's id, or ZERO if it can't be read.

    If a directory is unreadable, the broker starts without it.
    """
    if meta is None:
        return ZERO
    assert meta.directory_id is not None, "assigned when the directories were prepared"
    return meta.directory_id


def _lifecycle(
    resources: Resources,
    cluster_id: str,
    metadata_offset: Callable[[], int],
    directories: Sequence[LogDirectory],
    logs: LogDirectories,
    heartbeats: ControllerChannel,
    offline_dirs: Callable[[], list[Uuid]],
) -> BrokerLifecycle:
    config = resources.config
    incarnation = resources.platform.entropy.uuid()

    def registration() -> BrokerRegistrationRequest:
        return BrokerRegistrationRequest(
            broker_id=config.node_id,
            cluster_id=cluster_id,
            incarnation_id=incarnation,
            listeners=_listeners(config),
            features=[
                Feature(name=name, min_supported_version=low, max_supported_version=high)
                for name, (low, high) in sorted(SUPPORTED.items())
            ],
            rack=config.values.optional_text("broker.rack"),
            log_dirs=[directory.directory_id for directory in directories if not directory.offline],
            previous_broker_epoch=logs.previous_broker_epoch(),
        )

    return BrokerLifecycle(
        broker_id=config.node_id,
        channel=heartbeats,
        registration=registration,
        metadata_offset=metadata_offset,
        clock=resources.platform.clock,
        heartbeat_interval_ms=config.values.number("broker.heartbeat.interval.ms"),
        session_timeout_ms=config.values.number("broker.session.timeout.ms"),
        registration_timeout_ms=config.values.number("initial.broker.registration.timeout.ms"),
        offline_dirs=offline_dirs,
    )


def _listeners(config: NodeConfig) -> list[Listener]:
    return [
        Listener(
            name=listener.name,
            host=listener.host or "localhost",
            port=listener.port,
            security_protocol=listener.security_protocol,
        )
        for listener in config.advertised
        if listener.kind == "broker"
    ]


def _upkeep(
    resources: Resources,
    partitions: Partitions,
    logs: LogDirectories,
    follow: Callable[[Callable[[BrokerValues], None]], None],
) -> Upkeep:
    """Set up periodic log maintenance: retention, flushing, checkpoints and compaction."""
    values = resources.config.values
    platform = resources.platform
    cleaner = Cleaner(
        partitions,
        logs,
        platform.disk,
        platform.clock,
        backoff_ms=values.number("log.cleaner.backoff.ms"),
        buffer_bytes=values.number("log.cleaner.dedupe.buffer.size"),
    )
    upkeep = Upkeep(
        partitions,
        logs,
        cleaner if values.flag("log.cleaner.enable") else None,
        upkeep_schedule(values),
        platform.clock,
        resources.deadlines,
        resources.tasks,
    )

    def apply_config(values: BrokerValues) -> None:
        cleaner.backoff_ms = values.number("log.cleaner.backoff.ms")
        cleaner.buffer_bytes = values.number("log.cleaner.dedupe.buffer.size")
        rate = "log.cleaner.io.max.bytes.per.second"  # parsing the default would slow down startup
        cleaner.bytes_per_s = values.ratio(rate) if values.is_given(rate) else float("inf")
        upkeep.producer_expiration_ms = values.number("producer.id.expiration.ms")

    follow(apply_config)
    return upkeep
