"""Topics with records, a group with a member, producers and an open transaction, which requests refer to.

Fuzzed requests may delete or change them. `refresh` creates them again.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ottla.protocol.acls import PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch
from ottla.protocol.records.compression import Codec
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.describe_quorum_request import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest, SyncGroupRequestAssignment
from ottla.server.core.shares.partition_key import SharePartitionKey
from tests.support.waiting import wait_until
from tests.system.differential.batches import batch, sequenced
from tests.system.differential.recorder import ConnectionClosed, Recorder
from tests.system.differential.sections.requests import append, fetch_partition, fetch_request
from tests.system.fuzz.observed_node import ObservedNode

TOPICS = {"plain": 3, "compacted": 2, "ledger": 1}
UNTOUCHED_TOPIC = "witness"
"""Topic of the well-behaved client. No fuzzed request names it."""
BYSTANDER_TOPIC = "undisturbed"
"""Topic of the bystanders in a cluster. No fuzzed request names it."""
GROUP = "shared"
TRANSACTIONAL_ID = "transfers"
READABLE_TOPIC = "plain"
"""The topic that the user `ana` may read, in GROUP."""
_PERMANENT_TOPICS = {
    *TOPICS,
    UNTOUCHED_TOPIC,
    BYSTANDER_TOPIC,
    "__consumer_offsets",
    "__share_group_state",
    "__transaction_state",
}
_UNDECIDED_ID = "undecided"
_DAY_MS = 86_400_000
_SHARE = 2
"""Key type of share coordinators."""


def _record_of(topic: str) -> str:
    return f"a record of {topic}"


def create_topic(
    recorder: Recorder, name: str, replicas: Sequence[Sequence[int]], configs: Mapping[str, str] | None = None
) -> None:
    """Create a topic with these replicas for each partition."""
    topic = CreatableTopic(name=name, num_partitions=-1, replication_factor=-1)
    topic.assignments = [
        CreatableReplicaAssignment(partition_index=index, broker_ids=list(brokers))
        for index, brokers in enumerate(replicas)
    ]
    topic.configs = [CreatableTopicConfig(name=key, value=value) for key, value in (configs or {}).items()]
    response = recorder.send("create_topics", 7, CreateTopicsRequest(topics=[topic], timeout_ms=10_000))
    assert not response.topics[0].error_code, response


class Resources:
    """Existing topics, groups and producers of a node."""

    def __init__(self, node: ObservedNode, brokers: Sequence[int] = (1,)) -> None:
        """`brokers` are the replicas of all partitions. The first one is `node`."""
        self._node, self.brokers = node, brokers
        self._recorder = Recorder(node.port)
        self._recorder.set_timeout(120)  # an administrator may make others wait
        self.member, self.generation, self.producer = "", 0, 0
        self.transactional = NO_PRODUCER
        """The producer of TRANSACTIONAL_ID."""
        self.cluster_id = self._recorder.send("describe_cluster", 0, DescribeClusterRequest()).cluster_id
        self._create(UNTOUCHED_TOPIC, 1, {"min.insync.replicas": str(len(brokers))})
        self._make_topics()
        wait_until(self._write_open_transaction)
        self._create_acls()
        self.refresh()

    @property
    def topic_ids(self) -> list[bytes]:
        return [self._recorder.topic_ids[name] for name in TOPICS]

    @property
    def data(self) -> Path:
        return self._node.directory / "data"

    def secrets_from(self, user: str | None) -> list[bytes]:
        """Return names, ids and records that a user must not see."""
        may_see = (READABLE_TOPIC, GROUP, self.member) if user == "ana" else ()
        topics = [name for name in _PERMANENT_TOPICS if name not in may_see]
        others = [name for name in (GROUP, self.member) if name not in may_see]
        names = [*topics, *map(_record_of, topics), *others, TRANSACTIONAL_ID, str(self.data)]
        ids = [self._recorder.topic_ids[name] for name in TOPICS if name in topics]
        return [*ids, *(name.encode() for name in names)]

    def metadata_end(self) -> int:
        """Return the end offset of the metadata log, which grows with each change."""
        return int(self._quorum().high_watermark)

    def active_controller(self) -> int | None:
        """Return the node id of the active controller, or None during an election."""
        quorum = self._quorum()
        return None if quorum is None or quorum.error_code else int(quorum.leader_id)

    def _quorum(self) -> Any:
        topic = TopicData(topic_name=METADATA_TOPIC, partitions=[PartitionData(partition_index=0)])
        response = self._recorder.send("describe_quorum", 0, DescribeQuorumRequest(topics=[topic]))
        return response.topics[0].partitions[0] if response.topics else None

    def refresh(self) -> None:
        present = self._recorder.send("metadata", 12, MetadataRequest(topics=None)).topics
        for name in [each.name for each in present if not self._is_intact(each)]:
            deletion = DeleteTopicsRequest(topics=[DeleteTopicState(name=name)], timeout_ms=10_000)
            self._recorder.send("delete_topics", 6, deletion)
            if name in TOPICS:
                self._recorder.wait_for_no_topic(name)
        self._make_topics()
        wait_until(self._ensure_membership)
        wait_until(self._start_transactional_producer)
        wait_until(self._has_share_coordinator)

    def _is_intact(self, topic: Any) -> bool:
        """Return False for a topic that fuzzed requests have created, or moved to other brokers."""
        if topic.name in TOPICS:
            return list(topic.partitions[0].replica_nodes) == list(self.brokers)
        return topic.name in _PERMANENT_TOPICS

    def _create(self, name: str, partitions: int, configs: Mapping[str, str] | None = None) -> None:
        create_topic(self._recorder, name, [self.brokers] * partitions, configs)
        self._recorder.wait_for_topic(name, partitions)

    def _has_share_coordinator(self) -> bool:
        """Create the topic of the share coordinators, so that no fuzzed request does."""
        key = SharePartitionKey(GROUP, self._recorder.topic_ids[READABLE_TOPIC], 0)
        request = FindCoordinatorRequest(key_type=_SHARE, coordinator_keys=[str(key)])
        return not self._recorder.send("find_coordinator", 6, request).coordinators[0].error_code

    def side_effect(self) -> str:
        """Restore the resources, then return how the well-behaved client is affected, or an empty string."""
        try:
            self.refresh()
            self._check_untouched_topic()
        except (AssertionError, ConnectionClosed, OSError) as side_effect:
            return f"A well-behaved client is affected: {side_effect!r}"
        return ""

    def close(self) -> None:
        self._recorder.close()

    def _check_untouched_topic(self) -> None:
        """Check that all replicas get a new record, and that it can be fetched."""
        wait_until(self._in_sync_replicas, "a full ISR", equals=sorted(self.brokers))
        append(self._recorder, UNTOUCHED_TOPIC, batch(_record_of(UNTOUCHED_TOPIC)))
        request = fetch_request(self._recorder, 12, {UNTOUCHED_TOPIC: [fetch_partition(0)]})
        response = self._recorder.send("fetch", 12, request)
        assert response.responses[0].partitions[0].records, response

    def _in_sync_replicas(self) -> list[int]:
        request = MetadataRequest(topics=[MetadataRequestTopic(name=UNTOUCHED_TOPIC)])
        return sorted(self._recorder.send("metadata", 12, request).topics[0].partitions[0].isr_nodes)

    def _make_topics(self) -> None:
        present = self._recorder.send("metadata", 12, MetadataRequest(topics=None)).topics
        for name in TOPICS.keys() - {each.name for each in present}:
            policy = {"cleanup.policy": "compact"} if name == "compacted" else {}
            self._create(name, TOPICS[name], policy)
            append(
                self._recorder,
                name,
                batch(_record_of(name), "b", key="k"),
                batch("c" * 50, key="l", compression=Codec.LZ4),
            )

    def _create_acls(self) -> None:
        """Let the user `ana` read the topic in the group."""
        creations = [
            AclCreation(
                resource_type=type_,
                resource_name=name,
                resource_pattern_type=PatternType.LITERAL,
                principal="User:ana",
                host="*",
                operation=Operation.READ,
                permission_type=PermissionType.ALLOW,
            )
            for type_, name in ((ResourceType.TOPIC, READABLE_TOPIC), (ResourceType.GROUP, GROUP))
        ]
        response = self._recorder.send("create_acls", 3, CreateAclsRequest(creations=creations))
        assert not any(each.error_code for each in response.results), response

    def _write_open_transaction(self) -> bool:
        """Append a batch whose transaction stays open. Returns whether it succeeded."""
        started = self._init_producer(_UNDECIDED_ID, _DAY_MS)
        if started.error_code:
            return False
        records = sequenced(
            0, "undecided", producer=started.producer_id, epoch=started.producer_epoch, transactional=True
        )
        topic = TopicProduceData(name="ledger", partition_data=[PartitionProduceData(records=records)])
        request = ProduceRequest(
            transactional_id=_UNDECIDED_ID, acks=-1, timeout_ms=10_000, topic_data=[topic]
        )
        return not self._recorder.send("produce", 12, request).responses[0].partition_responses[0].error_code

    def _start_transactional_producer(self) -> bool:
        """Initialize the transactional producer. Returns whether it succeeded."""
        started = self._init_producer(TRANSACTIONAL_ID, 60_000)
        self.transactional = ProducerIdAndEpoch(started.producer_id, started.producer_epoch)
        return not started.error_code

    def _init_producer(self, transactional_id: str, timeout_ms: int) -> Any:
        coordinator = FindCoordinatorRequest(coordinator_keys=[transactional_id], key_type=1)
        self._recorder.send("find_coordinator", 4, coordinator)
        request = InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_ms=timeout_ms)
        return self._recorder.send("init_producer_id", 4, request)

    def _ensure_membership(self) -> bool:
        """Let the member join if it is missing. Returns whether it is in the group."""
        self._recorder.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=[GROUP]))
        beat = HeartbeatRequest(group_id=GROUP, generation_id=self.generation, member_id=self.member)
        if self.member and not self._recorder.send("heartbeat", 4, beat).error_code:
            return True
        self._remove_members()
        joined = self._join()
        if joined.error_code:
            return False
        self.member, self.generation = joined.member_id, joined.generation_id
        return self._sync() and self._commit()

    def _remove_members(self) -> None:
        """Remove members from fuzzed requests, which may have long timeouts or other protocols."""
        described = self._recorder.send("describe_groups", 5, DescribeGroupsRequest(groups=[GROUP]))
        members = [MemberIdentity(member_id=each.member_id) for each in described.groups[0].members]
        self._recorder.send("leave_group", 5, LeaveGroupRequest(group_id=GROUP, members=members))

    def _join(self) -> Any:
        request = JoinGroupRequest(
            group_id=GROUP,
            member_id="",
            session_timeout_ms=1_800_000,
            rebalance_timeout_ms=50,
            protocol_type="consumer",
            protocols=[JoinGroupRequestProtocol(name="range", metadata=b"\0\1\0\0\0\0")],
        )
        return self._recorder.send("join_group", 3, request)

    def _sync(self) -> bool:
        own = SyncGroupRequestAssignment(member_id=self.member, assignment=b"\0\0\0\0\0\0")
        request = SyncGroupRequest(
            group_id=GROUP, generation_id=self.generation, member_id=self.member, assignments=[own]
        )
        return not self._recorder.send("sync_group", 3, request).error_code

    def _commit(self) -> bool:
        self.producer = self._recorder.send(
            "init_producer_id", 4, InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=1_000)
        ).producer_id
        topic = OffsetCommitRequestTopic(
            name="plain", partitions=[OffsetCommitRequestPartition(partition_index=0, committed_offset=1)]
        )
        request = OffsetCommitRequest(
            group_id=GROUP,
            generation_id_or_member_epoch=self.generation,
            member_id=self.member,
            topics=[topic],
        )
        return not self._recorder.send("offset_commit", 8, request).topics[0].partitions[0].error_code
