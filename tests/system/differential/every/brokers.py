"""Topic and record requests to brokers."""

from ottla.protocol.wire.messages.alter_replica_log_dirs_request import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.describe_log_dirs_request import (
    DescribableLogDirTopic,
    DescribeLogDirsRequest,
)
from ottla.protocol.wire.messages.describe_producers_request import DescribeProducersRequest, TopicRequest
from ottla.protocol.wire.messages.describe_topic_partitions_request import DescribeTopicPartitionsRequest
from ottla.protocol.wire.messages.describe_topic_partitions_request import TopicRequest as Described
from ottla.protocol.wire.messages.fetch_request import FetchRequest, FetchTopic
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_config_resources_request import ListConfigResourcesRequest
from ottla.protocol.wire.messages.list_offsets_request import ListOffsetsRequest, ListOffsetsTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.system.differential.batches import batch, corrupt
from tests.system.differential.every.resources import TOPIC, Examples, Resources
from tests.system.differential.sections.offsets import at
from tests.system.differential.sections.requests import fetch_partition


def alter_replica_log_dirs(resources: Resources) -> Examples:
    def to(path: str, topic: str = TOPIC) -> AlterReplicaLogDirsRequest:
        topics = [AlterReplicaLogDirTopic(name=topic, partitions=[0])]
        return AlterReplicaLogDirsRequest(dirs=[AlterReplicaLogDir(path=path, topics=topics)])

    own = resources.recorder.send("describe_log_dirs", 4, DescribeLogDirsRequest(topics=None))
    path = own.results[0].log_dir
    return Examples(to(path), to(path, "absent"), to("/nowhere"))


def delete_records(resources: Resources) -> Examples:
    def to(offset: int, topic: str = TOPIC) -> DeleteRecordsRequest:
        partitions = [DeleteRecordsPartition(partition_index=1, offset=offset)]
        topics = [DeleteRecordsTopic(name=topic, partitions=partitions)]
        return DeleteRecordsRequest(topics=topics, timeout_ms=10_000)

    return Examples(to(0), to(-1), to(99))


def describe_log_dirs(resources: Resources) -> Examples:
    def of(topic: str, index: int = 0) -> DescribeLogDirsRequest:
        return DescribeLogDirsRequest(topics=[DescribableLogDirTopic(topic=topic, partitions=[index])])

    return Examples(of(TOPIC), of(TOPIC, 9), of("absent"))


def describe_producers(resources: Resources) -> Examples:
    def of(topic: str, index: int = 0) -> DescribeProducersRequest:
        return DescribeProducersRequest(topics=[TopicRequest(name=topic, partition_indexes=[index])])

    return Examples(of(TOPIC), of(TOPIC, 9), of("a/b"))


def describe_topic_partitions(resources: Resources) -> Examples:
    def of(topic: str, limit: int = 2_000) -> DescribeTopicPartitionsRequest:
        return DescribeTopicPartitionsRequest(topics=[Described(name=topic)], response_partition_limit=limit)

    return Examples(of(TOPIC), of(TOPIC, 1), of("absent"))


def fetch(resources: Resources) -> Examples:
    def of(offset: int) -> FetchRequest:
        topics = [FetchTopic(topic=TOPIC, topic_id=resources.topic_id, partitions=[fetch_partition(offset)])]
        return FetchRequest(topics=topics)

    return Examples(of(0), of(3), of(99))


def init_producer_id(resources: Resources) -> Examples:
    def of(id_: int, epoch: int, transactional_id: str | None = None) -> InitProducerIdRequest:
        return InitProducerIdRequest(
            transactional_id=transactional_id,
            transaction_timeout_ms=1_000,
            producer_id=id_,
            producer_epoch=epoch,
        )

    resources.send_until_accepted("init_producer_id", 4, of(-1, -1))
    return Examples(of(-1, -1), of(3, 1), of(-1, -1, ""))


def list_config_resources(resources: Resources) -> Examples:
    return Examples(*(ListConfigResourcesRequest(resource_types=types) for types in ([4], [4, 4], [99])))


def list_offsets(resources: Resources) -> Examples:
    def of(timestamp: int, index: int = 0) -> ListOffsetsRequest:
        topics = [ListOffsetsTopic(name=TOPIC, partitions=[at(timestamp, partition=index)])]
        return ListOffsetsRequest(replica_id=-1, topics=topics, timeout_ms=1_000)

    return Examples(of(-1), of(2**62), of(-1, 9))


def metadata(resources: Resources) -> Examples:
    def of(*topics: str) -> MetadataRequest:
        return MetadataRequest(
            topics=[MetadataRequestTopic(name=topic) for topic in topics],
            allow_auto_topic_creation=False,
            include_topic_authorized_operations=True,
        )

    return Examples(of(TOPIC), of(TOPIC, TOPIC), of("a/b"))


def offset_for_leader_epoch(resources: Resources) -> Examples:
    def of(epoch: int, current: int = -1) -> OffsetForLeaderEpochRequest:
        partition = OffsetForLeaderPartition(partition=0, current_leader_epoch=current, leader_epoch=epoch)
        topics = [OffsetForLeaderTopic(topic=TOPIC, partitions=[partition])]
        return OffsetForLeaderEpochRequest(replica_id=-1, topics=topics)

    return Examples(of(0), of(9), of(0, 9))


def produce(resources: Resources) -> Examples:
    def of(records: bytes) -> ProduceRequest:
        data = [PartitionProduceData(index=1, records=records)]
        topic = TopicProduceData(name=TOPIC, topic_id=resources.topic_id, partition_data=data)
        return ProduceRequest(acks=-1, timeout_ms=10_000, topic_data=[topic])

    return Examples(of(batch("a")), of(batch("a") + b"a few more"), of(corrupt(batch("a"))))
