"""The broker components that request handlers use."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ottla.protocol.authorization import Session
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import Bytes
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.replication.fetch_sessions import FetchSessions
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.requests.auto_creation import AutoCreation
from ottla.server.requests.settings import BrokerSettings
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.loop.workers import Workers
from ottla.server.runtime.partitions.directory_moves import DirectoryMoves
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.peers.controller_channel import ControllerChannel, OnAbandon
from ottla.server.runtime.peers.producer_ids import ProducerIds
from ottla.server.runtime.quorum.node_metadata import NodeMetadata

if TYPE_CHECKING:
    from ottla.server.requests.data.implicit_sessions import ImplicitSessions
    from ottla.server.runtime.coordinators.marker_writer import MarkerWriter
    from ottla.server.runtime.peers.latest_offsets import LatestOffsets
    from ottla.server.runtime.peers.share_states import ShareStates
    from ottla.server.runtime.peers.transaction_verifier import TransactionVerifier
    from ottla.server.runtime.shares.share_partitions import SharePartitions
    from ottla.server.runtime.tiering.manager import RemoteLogManager


@dataclass(slots=True)
class Broker:
    """A broker's components. Fields that are functions import and build their component on first use."""

    settings: BrokerSettings
    metadata: NodeMetadata
    partitions: Partitions
    fetch_sessions: FetchSessions
    implicit_sessions: Callable[[], "ImplicitSessions"]
    forwarding: ControllerChannel
    auto_creation: AutoCreation
    producer_ids: ProducerIds
    groups: Coordinators[GroupsConfig]
    transactions: Coordinators[TransactionsConfig]
    shares: Coordinators[ShareCoordinatorConfig]
    """The share coordinators on this broker."""
    share_states: Callable[[], "ShareStates"]
    """The client that sends requests to the share coordinators on all brokers."""
    share_partitions: Callable[[], "SharePartitions"]
    latest_offsets: Callable[[], "LatestOffsets"]
    marker_writer: Callable[[], "MarkerWriter"]
    transaction_verifier: Callable[[], "TransactionVerifier"]
    directories: LogDirectories
    is_disk_hanging: Callable[[], bool]
    lost_leaders: Callable[[], frozenset[int]]
    """Returns the brokers that have probably failed, but aren't fenced in the metadata yet."""
    moves: DirectoryMoves
    workers: Workers
    tiering: "RemoteLogManager | None" = None
    """The remote log manager, or None if tiered storage is disabled on this broker."""

    @property
    def image(self) -> MetadataImage:
        return self.metadata.image

    def forward(self, frame: bytes, session: Session, on_abandon: "OnAbandon") -> Deferred[Bytes | ApiError]:
        """Forward a request to the active controller, and return its response frame or an error."""
        return self.forwarding.forward(frame, session, self.settings.controller_socket_timeout_s, on_abandon)
