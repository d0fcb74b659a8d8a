"""A job that confirms a sink's offsets, using leader epochs to find where the restored records end."""

from collections.abc import Mapping
from contextlib import closing
from typing import cast

from ottla.client import Admin
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.core.call import Call, Node, raise_error
from ottla.client.core.cluster_view import NO_LEADER
from ottla.connect.api.calling import Caller
from ottla.connect.api.confirmation import Confirmation, ConfirmedOffset, ConfirmingSink
from ottla.connect.api.connector import Sink
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.task import SinkTask
from ottla.connect.config.connector_config import SinkConfig, configure_connector
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.tasks.clients import admin_settings
from ottla.connect.tasks.sink.runner import subscription
from ottla.protocol.ids import EPOCHS_PER_RESTORE, TopicPartition
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from ottla.protocol.wire.messages.offset_for_leader_epoch_response import OffsetForLeaderEpochResponse


async def confirm_offsets(worker: WorkerConfig, properties: Mapping[str, str]) -> list[ConfirmedOffset]:
    """Confirm a sink's offsets, and return the ones that needed confirming.

    Raises ConnectError or KafkaError.
    """
    configured = configure_connector(properties, worker)
    sink, config, _ = configured
    if not isinstance(sink, Sink) or type(sink).stored_offsets is Sink.stored_offsets:
        return []
    if not isinstance(sink, ConfirmingSink):
        raise ConnectError("This sink stores offsets in its own way. Confirm them in its target.")
    assert isinstance(config, SinkConfig), "the connector is a sink"
    async with Admin(**admin_settings(configured, worker)) as admin:
        cluster = cluster_of(admin)
        ends = {
            partition: await _restored_ends(cluster, partition)
            for partition in await _partitions(cluster, config)
        }

        confirmation = Confirmation(
            connector=config.name, cluster_id=cluster.view.cluster_id or "", allows=worker.allows, ends=ends
        )

    sink.task = cast("SinkTask", confirmation)  # a stand-in is enough, as no records are written
    with closing(Caller()) as caller:
        await caller.call(sink.confirm_offsets, confirmation)
    return sorted(confirmation.confirmed.values())


async def _partitions(cluster: Cluster, config: SinkConfig) -> list[TopicPartition]:
    wanted = subscription(config)
    view = await cluster.refresh(None)
    names = view.topics.keys() & wanted if isinstance(wanted, list) else filter(wanted.fullmatch, view.topics)
    return sorted(TopicPartition(name, index) for name in names for index in view.topics[name].partitions)


async def _restored_ends(cluster: Cluster, partition: TopicPartition) -> list[int]:
    """Return the partition's end offset after each restore.

    Returns `[0]` if the partition was created after the last restore.
    """
    leader = cluster.view.leader(partition)
    current = cluster.view.leader_epoch(partition)
    if leader == NO_LEADER:
        raise ConnectError(f"{partition} has no leader. Start all brokers, and try again.")

    ends = []
    for epoch in range(EPOCHS_PER_RESTORE - 1, current, EPOCHS_PER_RESTORE):
        asked = OffsetForLeaderPartition(
            partition=partition.partition, current_leader_epoch=current, leader_epoch=epoch
        )
        topics = [OffsetForLeaderTopic(topic=partition.topic, partitions=[asked])]
        request = OffsetForLeaderEpochRequest(replica_id=-1, topics=topics)
        ends.append(await cluster.call(Call("offsetForLeaderEpoch", Node(leader), request, _end_offset)))
    return ends or [0]


def _end_offset(response: OffsetForLeaderEpochResponse) -> int:
    result = response.topics[0].partitions[0]
    raise_error(result.error_code)
    assert result.end_offset >= 0, "a leader knows where its own epoch starts"
    return result.end_offset
