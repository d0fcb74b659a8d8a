"""Plugs the share coordinator into the coordinator runtime."""

from typing import TYPE_CHECKING

from ottla.protocol.ids import Offset
from ottla.protocol.topics import SHARE_GROUP_STATE_TOPIC
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorType, Leadership

if TYPE_CHECKING:
    from ottla.server.core.shares.coordinator.machine import ShareMachine
    from ottla.server.core.shares.coordinator.records import ShareRecord
    from ottla.server.core.shares.coordinator.state import ShareState
    from ottla.server.core.shares.coordinator.upkeep import DeleteStateOfTopics, PruneLog


def share_coordinator(
    config: ShareCoordinatorConfig,
) -> "CoordinatorType[ShareCoordinatorConfig, ShareState, None, ShareRecord]":
    def create_machine(image: MetadataImage) -> "ShareMachine":
        from ottla.server.core.shares.coordinator.machine import ShareMachine

        return ShareMachine(config, image)

    def on_metadata_change(delta: MetadataDelta) -> "DeleteStateOfTopics | None":
        from ottla.server.core.shares.coordinator.upkeep import DeleteStateOfTopics

        return DeleteStateOfTopics.after(delta)

    return CoordinatorType(
        topic=SHARE_GROUP_STATE_TOPIC,
        config=config,
        create_machine=create_machine,
        logger="org.apache.kafka.coordinator.share.ShareCoordinatorShard",
        compression=config.state_topic_compression_codec,
        load_buffer_size=config.load_buffer_size,
        commit_timeout_ms=config.write_timeout_ms,
        carry_out=_prune,
        on_metadata_change=on_metadata_change,
    )


def _prune(effect: "PruneLog", coordinator: Leadership) -> None:
    """Delete old records from the leader's log. The followers then delete them too."""
    partition = coordinator.partition
    partition.advance_log_start(Offset(min(effect.offset, partition.high_watermark)))
