"""The broker role of a node: registers the broker, loads its logs, and opens its listeners."""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from functools import partial

import ottla.server.requests.apis
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.metadata.delta import MetadataDelta, between
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.node.roles.resources import OpenListener, PrepareListener, Resources
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.requests.api import served_apis
from ottla.server.requests.context import Services
from ottla.server.runtime.loop.disk_steps import complete_all
from ottla.server.runtime.partitions.directory_moves import DirectoryMoves
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.upkeep import Upkeep
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle
from ottla.server.runtime.peers.replica_fetchers import ReplicaFetchers
from ottla.server.runtime.publishers.broker_metadata_publisher import BrokerMetadataPublisher
from ottla.server.runtime.publishers.configs_publisher import ConfigsPublisher


class BrokerServer:
    """Starts and stops a broker's components in the same order as Kafka."""

    def __init__(
        self,
        resources: Resources,
        services: Services,
        lifecycle: BrokerLifecycle,
        configs: ConfigsPublisher,
        publisher: BrokerMetadataPublisher,
        logs: LogDirectories,
        upkeep: Upkeep,
        fetchers: ReplicaFetchers,
        moves: DirectoryMoves,
        watches: Sequence[Callable[[], Coroutine[None, None, None]]],
    ) -> None:
        """Each of `watches` runs as a task for as long as the broker is serving clients."""
        self._resources = resources
        self._services = services
        self._logs = logs
        self._upkeep = upkeep
        self._fetchers = fetchers
        self._moves = moves
        self._watches = watches
        self._watching: list[asyncio.Task[None]] = []
        self.lifecycle = lifecycle
        self._configs = configs
        self._publisher = publisher
        self._loaded = False
        """Whether all logs have been loaded. Until then, no log may be marked as cleanly closed."""

    async def start(self, prepare: PrepareListener) -> None:
        lifecycle = self.lifecycle
        broker = self._services.broker
        assert broker is not None, "built before it is started"

        self._logs.read_last_shutdown()
        await lifecycle.register()
        broker.metadata.subscribe(self._report_progress)
        self._resources.tasks.start(lifecycle.run())
        await lifecycle.caught_up.wait()
        await broker.metadata.caught_up.wait()  # until then, the image may be from an old snapshot

        if broker.tiering is None:
            _reject_tiered_topics(broker.image, self._resources.config.node_id)
        else:
            from ottla.server.node.roles.tiering_assembly import prepare_store  # lazy, to speed up startup

            prepare_store(self._resources, broker.image)

        configured = broker.image
        self._configs.publish(configured, between(EMPTY, configured))
        # Apply the dynamic configuration first, because it may replace a key store. Prepare the listeners
        # before the broker is unfenced: if the broker exited after joining the ISRs, it would block writes
        # until its session expired.
        listeners = await self._prepare_listeners(prepare)
        if broker.image is not configured:  # the metadata changed while waiting for an identity provider
            self._configs.publish(broker.image, between(configured, broker.image))

        await self._logs.load(
            lambda partition, topic_id: _is_assigned(
                broker.image, self._resources.config.node_id, partition, topic_id
            )
        )
        self._logs.finish_moves(partial(_reported_directory, broker.image, self._resources.config.node_id))
        self._logs.find_incomplete()

        self._publisher.publish(broker.image, between(EMPTY, broker.image))
        broker.metadata.subscribe(self._publisher.publish)
        await self._publisher.wait()
        await complete_all([partition.flush_recovered() for partition in broker.partitions])
        self._loaded = True

        lifecycle.set_ready()
        await lifecycle.unfenced.wait()
        for open_listener in listeners:
            await open_listener()

        self._watching = [self._resources.tasks.start(watch()) for watch in self._watches]
        self._upkeep.start()
        self._moves.resume()
        if broker.tiering is not None:
            broker.tiering.start()

    async def stop(self) -> bool:
        """Hand over partitions and close the logs. Return False if no controller confirmed the shutdown."""
        is_confirmed = True
        if self.lifecycle.epoch >= 0 and self._resources.config.values.flag("controlled.shutdown.enable"):
            is_confirmed = await self.lifecycle.leave()

        broker = self._services.broker
        assert broker is not None, "built before it is stopped"
        await self._resources.acceptor.close_clients()
        await self._resources.tasks.end(self._watching)
        await broker.workers.stop()
        await self._publisher.stop()
        await self._upkeep.stop()
        if broker.tiering is not None:
            await broker.tiering.stop()
        await self._moves.close()

        broker.groups.close()
        broker.transactions.close()
        broker.shares.close()
        self._fetchers.close()

        if self._loaded:
            await self._logs.close(self.lifecycle.epoch, broker.partitions.high_watermarks())
        return is_confirmed

    def _report_progress(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """While the broker is fenced, send a heartbeat early to report its metadata offset."""
        if not self.lifecycle.unfenced.is_set():
            self.lifecycle.send_heartbeat_soon()

    async def _prepare_listeners(self, prepare: PrepareListener) -> list[OpenListener]:
        apis = served_apis(ottla.server.requests.apis, "broker")
        return [
            await prepare(listener, apis, self._services)
            for listener in self._resources.config.listeners
            if listener.kind == "broker"
        ]


def _reject_tiered_topics(image: MetadataImage, broker: int) -> None:
    """Raise StorageError if this broker has a replica of a tiered topic.

    With tiered storage disabled, the broker would lose the topic's remote records.
    """
    for topic in image.topics.sorted_by_name():
        if image.configs.is_tiered(topic.name) and any(
            broker in state.replicas for _, state in topic.sorted_partitions()
        ):
            raise StorageError(
                "You have to delete all topics with the property remote.storage.enable=true before disabling "
                f"tiered storage cluster-wide. {topic.name} is such a topic. To keep it, set "
                "ottla.remote.log.storage.url, or the settings of Aiven's plug-in, to its store."
            )


def _reported_directory(image: MetadataImage, broker: int, topic_partition: TopicPartition) -> Uuid | None:
    topic = image.topics.by_name(topic_partition.topic)
    partition = None if topic is None else topic.partitions.get(topic_partition.partition)
    return None if partition is None else partition.directory(broker)


def _is_assigned(
    image: MetadataImage, broker: int, topic_partition: TopicPartition, topic_id: Uuid | None
) -> bool:
    """Return whether the metadata assigns this log to this broker.

    A log without a topic id counts as unassigned, because it may belong to a deleted topic with the same
    name.
    """
    topic = image.topics.by_name(topic_partition.topic)
    if topic is None or topic_id != topic.id:
        return False
    partition = topic.partitions.get(topic_partition.partition)
    return partition is not None and broker in partition.replicas
