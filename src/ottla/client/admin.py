"""The admin client: topics, configurations, groups, transactions, brokers, users and ACLs."""

from typing import Self

from ottla.client.administering import configs, groups, offsets, passwords, topics, transactions
from ottla.client.administering.methods import from_call, from_function, with_named_methods
from ottla.client.configuring.configured_by import configured_by
from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.leaders import PartitionResults
from ottla.client.core.admin import (
    acls,
    cluster,
    committed_offsets,
    delegation_tokens,
    elections,
    features,
    log_dirs,
    quorum,
    quotas,
    reassignments,
    scram,
    share_groups,
    streams_groups,
)
from ottla.client.core.admin import configs as config_calls
from ottla.client.core.admin import groups as group_calls
from ottla.client.core.admin import topics as topic_calls
from ottla.client.core.admin import transactions as transaction_calls
from ottla.client.core.admin.cluster import DescribedCluster
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.configs import ConfigEntry, ConfigSource, Synonym
from ottla.client.core.admin.delegation_tokens import DelegationToken
from ottla.client.core.admin.features import Features, FeatureUpgradeType
from ottla.client.core.admin.groups import (
    DescribedGroup,
    DescribedMember,
    GroupListing,
    GroupState,
    GroupType,
    LastRebalance,
    NotAConsumerGroup,
)
from ottla.client.core.admin.log_dirs import LogDir, ReplicaInfo
from ottla.client.core.admin.offsets import FoundOffset
from ottla.client.core.admin.quorum import DescribedQuorum, VoterEndpoint
from ottla.client.core.admin.quotas import ClientQuotaFilterComponent
from ottla.client.core.admin.reassignments import Reassignment
from ottla.client.core.admin.records import DeletedRecords
from ottla.client.core.admin.share_groups import DescribedShareGroup, ShareMember, ShareOffset
from ottla.client.core.admin.streams_groups import (
    DescribedStreamsGroup,
    DescribedSubtopology,
    MemberTasks,
    StreamsMember,
)
from ottla.client.core.admin.topics import DescribedPartition, DescribedTopic, TopicListing
from ottla.client.core.admin.transactions import ActiveProducer, DescribedTransaction, TransactionListing
from ottla.client.core.cluster_view import NodeAddress
from ottla.client.core.settings import ClientSettings
from ottla.client.diagnostics.first_connection import connect
from ottla.client.diagnostics.telemetry import Telemetry
from ottla.client.runtime.closing import closing
from ottla.metrics.sensors import MetricName
from ottla.protocol.acls import ALL_OPERATIONS, Acl, AclFilter, PatternType, PermissionType
from ottla.protocol.authorization import Operation, Principal, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import GroupNotEmpty, GroupNotFound, InvalidConfiguration
from ottla.protocol.ids import ProducerIdAndEpoch
from ottla.protocol.topology_description import DescriptionStatus

__all__ = [
    "ALL_OPERATIONS",
    "Acl",
    "AclFilter",
    "ActiveProducer",
    "Admin",
    "ClientQuotaFilterComponent",
    "CommittedOffset",
    "ConfigEntry",
    "ConfigResource",
    "ConfigResourceType",
    "ConfigSource",
    "DelegationToken",
    "DeletedRecords",
    "DescribedCluster",
    "DescribedGroup",
    "DescribedMember",
    "DescribedPartition",
    "DescribedQuorum",
    "DescribedShareGroup",
    "DescribedStreamsGroup",
    "DescribedSubtopology",
    "DescribedTopic",
    "DescribedTransaction",
    "DescriptionStatus",
    "ElectionType",
    "FeatureUpgradeType",
    "Features",
    "FoundOffset",
    "GroupListing",
    "GroupNotEmpty",
    "GroupNotFound",
    "GroupState",
    "GroupType",
    "InvalidConfiguration",
    "LastRebalance",
    "LogDir",
    "MemberTasks",
    "NodeAddress",
    "NotAConsumerGroup",
    "Operation",
    "PartitionResults",
    "PatternType",
    "PermissionType",
    "Principal",
    "ProducerIdAndEpoch",
    "Reassignment",
    "ReplicaInfo",
    "ResourceType",
    "ShareMember",
    "ShareOffset",
    "StreamsMember",
    "Synonym",
    "TopicListing",
    "TransactionListing",
    "VoterEndpoint",
]


@with_named_methods
class Admin:
    """Manages a cluster. Use it with `async with`.

    All methods raise ApiError if the cluster rejects the call, and CallTimedOut if there is no response
    within `default_api_timeout_ms`.

    Java: `Admin`.

    Example:
        ```
        async with Admin(bootstrap_servers="localhost:9092") as admin:
            await admin.create_topic("vitals", partitions=6, exist_ok=True)
        ```
    """

    @configured_by(ClientSettings)
    def __init__(self, settings: ClientSettings) -> None:
        self._cluster = Cluster(settings.addresses, settings)
        self._telemetry = Telemetry(self._cluster, "admin.client")

    async def start(self) -> None:
        """Connect to the cluster, or raise ConnectionFailed with the reason."""
        await connect(self._cluster)
        self._telemetry.start()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Disconnect. Calls in progress, and any later calls, raise RuntimeError."""
        async with closing(self._cluster.close):
            await self._telemetry.close()

    def metrics(self) -> dict[MetricName, float]:
        """Return the current metrics, using the same names and groups as the Java client."""
        return self._cluster.metrics.values("admin-client")

    list_topics = from_call(topic_calls.list_topics)
    create_topic = from_function(topics.create_topic)
    delete_topics = from_function(topics.delete_topics)
    create_partitions = from_function(topics.create_partitions)
    describe_topics = from_function(topics.describe_topics)
    describe_topic_ids = from_call(topic_calls.describe_topic_ids)

    describe_configs = from_function(configs.describe_configs)
    alter_configs = from_function(configs.alter_configs)
    list_config_resources = from_call(config_calls.list_config_resources)

    list_groups = from_function(groups.list_all_groups)
    describe_group = from_function(groups.fetch_group_description)
    delete_group = from_call(group_calls.delete_group)
    remove_group_members = from_call(group_calls.remove_members)
    fetch_group_offsets = from_call(committed_offsets.fetch_offsets)
    alter_group_offsets = from_function(groups.alter_offsets)
    delete_group_offsets = from_function(groups.delete_offsets)

    describe_share_group = from_call(share_groups.describe_share_group)
    fetch_share_group_offsets = from_call(share_groups.fetch_share_offsets)
    alter_share_group_offsets = from_call(share_groups.alter_share_offsets)
    delete_share_group_offsets = from_call(share_groups.delete_share_offsets)
    describe_streams_group = from_call(streams_groups.describe_streams_group)

    find_offsets = from_function(offsets.find_offsets)
    delete_records = from_function(offsets.delete_before)

    list_transactions = from_function(transactions.list_all_transactions)
    describe_transaction = from_call(transaction_calls.describe_transaction)
    describe_producers = from_function(transactions.fetch_active_producers)
    abort_transaction = from_call(transaction_calls.abort_transaction)
    fence_producer = from_call(transaction_calls.fence_producer)

    describe_cluster = from_call(cluster.describe_cluster)
    unregister_broker = from_call(cluster.unregister_broker)
    unregister_controller = from_call(cluster.unregister_controller)
    describe_features = from_call(features.describe_features)
    update_features = from_call(features.update_features)
    describe_quorum = from_call(quorum.describe_quorum)
    add_voter = from_call(quorum.add_voter)
    remove_voter = from_call(quorum.remove_voter)

    elect_leaders = from_call(elections.elect_leaders)
    list_reassignments = from_call(reassignments.list_reassignments)
    alter_reassignments = from_call(reassignments.alter_reassignments)
    describe_log_dirs = from_call(log_dirs.describe_log_dirs)
    alter_log_dirs = from_call(reassignments.alter_log_dirs)

    describe_users = from_call(scram.describe_credentials)
    set_password = from_function(passwords.set_password)
    delete_password = from_function(passwords.delete_password)
    describe_quotas = from_call(quotas.describe_quotas)
    alter_quotas = from_call(quotas.alter_quotas)

    describe_acls = from_call(acls.describe_acls)
    create_acls = from_call(acls.create_acls)
    delete_acls = from_call(acls.delete_acls)

    describe_delegation_tokens = from_call(delegation_tokens.describe_tokens)
    create_delegation_token = from_call(delegation_tokens.create_token)
    renew_delegation_token = from_call(delegation_tokens.renew_token)
    expire_delegation_token = from_call(delegation_tokens.expire_token)
