"""AssignReplicasToDirs (73): a broker reports the log directories of its replicas (KIP-858)."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages import assign_replicas_to_dirs_response as response
from ottla.protocol.wire.messages.assign_replicas_to_dirs_request import AssignReplicasToDirsRequest
from ottla.server.core.controller.brokers.failover import schedule_pass
from ottla.server.core.controller.brokers.heartbeats import registered
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.leadership import (
    leader_and_isr_updates,
    partition_change_builder,
)
from ottla.server.core.controller.leadership.partition_search import PartitionKey
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.metadata.record import MetadataRecord


class AssignReplicasToDirs(NamedTuple):
    """Record each replica's directory. The broker retries any partition missing from the response."""

    request: AssignReplicasToDirsRequest

    def decide(self, context: ControllerContext) -> response.AssignReplicasToDirsResponse:
        if context.level < metadata_version.DIRECTORY_ASSIGNMENT:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, "Directory assignment is not supported yet.")
        broker = registered(context, self.request.broker_id, self.request.broker_epoch)

        records: list[MetadataRecord] = []
        offline: dict[PartitionKey, None] = {}
        directories = []
        for requested in self.request.directories:
            placed = response.DirectoryData(id=requested.id)
            for topic in requested.topics:
                results = []
                for partition in topic.partitions:
                    key = PartitionKey(Uuid(topic.topic_id), partition.partition_index)
                    code = self._assign(context, key, Uuid(requested.id), records)
                    if code is ErrorCode.NONE and not broker.has_online_directory(requested.id):
                        offline[key] = None
                    results.append(response.PartitionData(partition_index=key.partition_id, error_code=code))
                placed.topics.append(response.TopicData(topic_id=topic.topic_id, partitions=results))
            directories.append(placed)

        records += leader_and_isr_updates(context, offline, remove=broker.id)
        context.write(*records)
        return response.AssignReplicasToDirsResponse(directories=directories)

    def refused(self, error: ApiError) -> response.AssignReplicasToDirsResponse:
        return response.AssignReplicasToDirsResponse(error_code=error.code)

    def _assign(
        self, context: ControllerContext, key: PartitionKey, directory: Uuid, records: list[MetadataRecord]
    ) -> ErrorCode:
        topic = context.image.topics.by_id(key.topic_id)
        if topic is None:
            return ErrorCode.UNKNOWN_TOPIC_ID
        partition = topic.partitions.get(key.partition_id)
        if partition is None:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        broker_id = self.request.broker_id
        if broker_id not in partition.replicas:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER

        change = partition_change_builder(context, topic, key.partition_id)
        change.directories[broker_id] = directory
        broker = context.image.brokers.get(broker_id)
        old = partition.directory(broker_id)
        if broker is not None and old is not None and not broker.has_online_directory(old):
            change.lost_disk = (broker_id,)

        record = change.build()
        if record is not None:
            records.append(record)
            if partition.leader == NO_LEADER:
                # After a disk was replaced, the new directory may make this replica eligible as leader again.
                schedule_pass(context)
        return ErrorCode.NONE
