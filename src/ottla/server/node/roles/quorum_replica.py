"""A node's replica of the metadata log, which both roles share (Kafka's `SharedServer`).

A controller's replica is a voter, and a broker's replica is an observer.
"""

import asyncio
import logging
from typing import TYPE_CHECKING

from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.loading.loading import open_log
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.raft.batches import InvalidBatch
from ottla.server.core.raft.core import RaftCore
from ottla.server.core.raft.election_state import QUORUM_STATE_FILE, QuorumStateError
from ottla.server.core.raft.events import RequestFailed, ResponseReceived, ShutdownRequested, Started
from ottla.server.core.raft.history_check import LostMetadata
from ottla.server.core.raft.replica import DivergedHistory, Identity, MissedRestore
from ottla.server.core.raft.snapshot_recovery import InconsistentSnapshots
from ottla.server.core.raft.voters import Address, ReplicaKey, VoterSet
from ottla.server.core.raft.voters import Node as Peer
from ottla.server.node.configuration.settings import (
    metadata_log_config,
    quorum_config,
    snapshot_retention,
    snapshot_schedule,
)
from ottla.server.node.roles.resources import Resources
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.storage.meta_properties import MetaProperties
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.quorum.committed_batch_file import CommittedBatchFile
from ottla.server.runtime.quorum.driver import QuorumDriver
from ottla.server.runtime.quorum.metadata_log import MetadataLog
from ottla.server.runtime.quorum.node_metadata import NodeMetadata
from ottla.server.runtime.quorum.peers import QuorumPeers
from ottla.server.runtime.quorum.snapshot_generator import SnapshotGenerator

if TYPE_CHECKING:
    from ottla.server.node.configuration.node_config import NodeConfig

_log = logging.getLogger("kafka.server.SharedServer")


class QuorumReplica:
    """The metadata log replica, which starts before the controller and broker and stops after them."""

    def __init__(self, driver: QuorumDriver, metadata: NodeMetadata, peers: QuorumPeers) -> None:
        self.driver = driver
        self.metadata = metadata
        self.peers = peers

    def start(self) -> None:
        """Join the quorum."""
        self.driver.step(Started())

    async def stop(self, within_ms: int) -> None:
        """Hand over leadership within `within_ms`, and close the log."""
        left: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self.driver.wait_until_left().on_result(left.set_result)
        self.driver.step(ShutdownRequested(within_ms))
        await left

        self.peers.close()
        self.driver.close()
        await complete(self.driver.log.close())


def build_replica(resources: Resources, meta: MetaProperties) -> QuorumReplica:
    """Build a voter or an observer from the node's configuration."""
    config = resources.config
    platform = resources.platform
    directory = f"{config.metadata_log_dir}/{METADATA_TOPIC}-0"
    identity = _identity(config, meta)

    def halt(error: Exception) -> None:
        platform.halt(_failure_text(error))

    try:
        committed = CommittedBatchFile(platform.disk, directory, halt)
        log = MetadataLog(platform.disk, directory, _open(resources, directory), platform.clock.now)
        log.recover()
        voters = log.voters(VoterSet.static(identity.listener, config.static_voters()))
        settings = quorum_config(config.values, is_alone=voters.last.is_only_voter(identity.key))
        core = RaftCore(
            identity,
            settings,
            platform.entropy,
            log.view(),
            voters,
            log.read_quorum_state(),
            committed.batch,
            was_catching_up=log.read_catching_up(),
        )
    except QuorumStateError as damage:
        raise StorageError(
            f"Error while reading the Quorum status from the file {directory}/{QUORUM_STATE_FILE}: "
            f"{str(damage).removesuffix('.')}. Restore the file. If this is the only controller, you can "
            "remove it instead."
        ) from damage
    except (CheckpointDamaged, InvalidBatch, InconsistentSnapshots, *UNREADABLE) as damage:
        raise StorageError(
            f"The metadata in {directory} is damaged: {damage}. Restore the directory. If all other "
            "controllers are running, you can remove it instead, and the node will copy their metadata."
        ) from damage

    def on_outcome(event: ResponseReceived | RequestFailed) -> None:
        driver.step(event)

    peers = QuorumPeers(
        f"raft-client-{config.node_id}",
        identity.listener,
        settings.request_timeout_ms,
        resources.dialer,
        resources.tasks,
        on_outcome,
    )

    driver = QuorumDriver(core, log, peers.send, platform.clock, resources.deadlines, halt)

    def on_applied(size: int) -> None:
        snapshot_generator.applied(size)
        if "broker" in config.roles and not core.replica.is_only_voter and metadata.last_batch:
            committed.update(metadata.last_batch, metadata.image)
            core.update_committed_batch(committed.batch)

    metadata = driver.listener = NodeMetadata(driver, on_applied)
    snapshot_generator = SnapshotGenerator(
        driver,
        lambda: metadata.image,
        snapshot_schedule(config.values, platform.clock.mono_ms()),
        snapshot_retention(config.values),
        platform.clock,
        resources.deadlines,
        resources.tasks,
    )
    snapshot_generator.start()
    return QuorumReplica(driver, metadata, peers)


def _failure_text(error: Exception) -> str:
    if isinstance(error, UnsupportedVersion):
        return f"{METADATA_TOPIC}-0 contains records that this version does not support. {error}"
    if isinstance(error, DivergedHistory):
        return (
            f"{error}. This node and the controllers have different histories. Were only some nodes restored "
            "from a backup, or was a second controller formatted with --standalone? Stop all nodes, and copy "
            "their directories before you repair them."
        )
    if isinstance(error, StorageError | LostMetadata | MissedRestore):
        return str(error)
    if not isinstance(error, OSError):
        _log.error("Unexpected error in the metadata quorum", exc_info=error)
    return f"metadata log: {error}"


def _open(resources: Resources, directory: str) -> PartitionLog:
    """Open and recover the metadata log, verifying its checksums even after a clean shutdown.

    Recovery can't start from the latest snapshot, because a snapshot doesn't prove that the earlier batches
    on this disk are intact, and other replicas may still fetch them.
    """
    platform = resources.platform
    platform.disk.make_dir(directory)
    loading = open_log(
        platform.disk,
        directory,
        TopicPartition(METADATA_TOPIC, 0),
        metadata_log_config(resources.config.values),
        entropy=platform.entropy,
        now=platform.clock.now(),
        clean=False,
        has_gaps=False,
    )
    while True:
        try:
            next(loading)
        except StopIteration as done:
            log: PartitionLog = done.value
            # The quorum treats these records as durable, but after a kill they may not be on disk yet.
            log.sync()
            return log


def _identity(config: "NodeConfig", meta: MetaProperties) -> Identity:
    assert meta.directory_id is not None, "assigned when the directories were prepared"
    return Identity(
        key=ReplicaKey(config.node_id, meta.directory_id),
        cluster_id=meta.cluster_id or "",
        listener=config.controller_listener_name.upper(),
        endpoints={
            listener.name.upper(): Address(listener.host, listener.port)
            for listener in config.advertised
            if listener.kind == "controller"
        },
        bootstrap_servers=_bootstrap_servers(config),
        can_become_voter="controller" in config.roles,
    )


def _bootstrap_servers(config: "NodeConfig") -> tuple[Peer, ...]:
    """Return the other nodes that may know the leader.

    Their node ids are unknown, so they get negative placeholder ids.
    """
    own = {(listener.host, listener.port) for listener in config.advertised if listener.kind == "controller"}
    servers = config.bootstrap_servers or config.voters.values()
    return tuple(Peer(-2 - index, *server) for index, server in enumerate(servers) if server not in own)
