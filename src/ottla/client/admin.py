"""The admin client: topics, configurations, groups, transactions, brokers, users and ACLs."""

from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ottla.client import groups, offsets, passwords, transactions
from ottla.client.cluster import Cluster
from ottla.client.configured_by import configured_by
from ottla.client.connecting import connect
from ottla.client.core.admin import (
    acls,
    cluster,
    committed_offsets,
    configs,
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
    topics,
)
from ottla.client.core.admin import groups as group_calls
from ottla.client.core.admin import transactions as transaction_calls
from ottla.client.core.admin.cluster import DescribedCluster
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.configs import ConfigEntry, ConfigSource, Synonym
from ottla.client.core.admin.delegation_tokens import Token
from ottla.client.core.admin.features import Direction, Features
from ottla.client.core.admin.groups import (
    DescribedGroup,
    DescribedMember,
    GroupListing,
    GroupState,
    GroupType,
    LastRebalance,
)
from ottla.client.core.admin.log_dirs import LogDir, ReplicaInfo
from ottla.client.core.admin.offsets import FoundOffset
from ottla.client.core.admin.quorum import DescribedQuorum, VoterEndpoint
from ottla.client.core.admin.quotas import Component
from ottla.client.core.admin.reassignments import Reassignment
from ottla.client.core.admin.records import DeletedRecords
from ottla.client.core.admin.share_groups import DescribedShareGroup, ShareMember, ShareOffset
from ottla.client.core.admin.streams_groups import (
    DescribedStreamsGroup,
    DescribedSubtopology,
    MemberTasks,
    StreamsMember,
)
from ottla.client.core.admin.topics import DescribedPartition, DescribedTopic, TopicListing, TopicPage
from ottla.client.core.admin.transactions import ActiveProducer, DescribedTransaction, TransactionListing
from ottla.client.core.call import Call
from ottla.client.core.cluster_view import NodeAddress
from ottla.client.leaders import PartitionResults
from ottla.client.telemetry import Telemetry
from ottla.net.client_settings import ClientSettings
from ottla.protocol.acls import Acl, AclFilter, PatternType, PermissionType
from ottla.protocol.authorization import Operation, Principal, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.election_type import ElectionType
from ottla.protocol.ids import ProducerIdAndEpoch
from ottla.protocol.topology_description import DescriptionStatus

__all__ = [
    "Acl",
    "AclFilter",
    "ActiveProducer",
    "Admin",
    "CommittedOffset",
    "Component",
    "ConfigEntry",
    "ConfigResource",
    "ConfigResourceType",
    "ConfigSource",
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
    "Direction",
    "ElectionType",
    "Features",
    "FoundOffset",
    "GroupListing",
    "GroupState",
    "GroupType",
    "LastRebalance",
    "LogDir",
    "MemberTasks",
    "NodeAddress",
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
    "Token",
    "TopicListing",
    "TopicPage",
    "TransactionListing",
    "VoterEndpoint",
]

P = ParamSpec("P")
Result = TypeVar("Result")


def _makes(
    create_call: Callable[P, Call[Result]],
) -> Callable[Concatenate["Admin", P], Coroutine[Any, Any, Result]]:
    """Convert a function that creates a call into a method that makes this call and returns its result."""

    @wraps(create_call)
    async def method(self: "Admin", /, *args: P.args, **kwargs: P.kwargs) -> Result:
        return await self.cluster.call(create_call(*args, **kwargs))

    return method


def _uses(
    function: Callable[Concatenate[Cluster, P], Coroutine[Any, Any, Result]],
) -> Callable[Concatenate["Admin", P], Coroutine[Any, Any, Result]]:
    """Convert a function whose first argument is a cluster into a method."""

    @wraps(function)
    async def method(self: "Admin", /, *args: P.args, **kwargs: P.kwargs) -> Result:
        return await function(self.cluster, *args, **kwargs)

    return method


class Admin:
    """Manages a cluster. Use it with `async with`.

    All methods raise ApiError if the cluster refuses the call, and CallTimedOut if there is no response
    within `default_api_timeout_ms`.
    """

    @configured_by(ClientSettings)
    def __init__(self, settings: ClientSettings) -> None:
        self.cluster = Cluster(settings.addresses, settings)
        self._telemetry = Telemetry(self.cluster, "admin.client")

    async def start(self) -> None:
        """Connect. Raises ApiError with the reason if that is impossible."""
        await connect(self.cluster)
        self._telemetry.start()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Disconnect."""
        await self._telemetry.close()
        await self.cluster.close()

    list_topics = _makes(topics.list_topics)
    create_topic = _makes(topics.create_topic)
    delete_topics = _makes(topics.delete_topics)
    create_partitions = _makes(topics.create_partitions)
    describe_topics = _makes(topics.describe_topics)
    describe_topic_ids = _makes(topics.describe_topic_ids)

    describe_configs = _makes(configs.describe_configs)
    alter_configs = _makes(configs.alter_configs)
    list_config_resources = _makes(configs.list_config_resources)

    list_groups = _uses(groups.all_groups)
    describe_group = _uses(groups.described_group)
    delete_group = _makes(group_calls.delete_group)
    remove_group_members = _makes(group_calls.remove_members)
    fetch_group_offsets = _makes(committed_offsets.fetch_offsets)
    alter_group_offsets = _makes(committed_offsets.commit_offsets)
    delete_group_offsets = _makes(committed_offsets.delete_offsets)

    describe_share_group = _makes(share_groups.describe_share_group)
    fetch_share_group_offsets = _makes(share_groups.fetch_share_offsets)
    alter_share_group_offsets = _makes(share_groups.alter_share_offsets)
    delete_share_group_offsets = _makes(share_groups.delete_share_offsets)
    describe_streams_group = _makes(streams_groups.describe_streams_group)

    find_offsets = _uses(offsets.find_offsets)
    delete_records = _uses(offsets.delete_before)

    list_transactions = _uses(transactions.all_transactions)
    describe_transaction = _makes(transaction_calls.describe_transaction)
    describe_producers = _uses(transactions.producers_of)
    abort_transaction = _makes(transaction_calls.abort_transaction)
    fence_producer = _makes(transaction_calls.fence_producer)

    describe_cluster = _makes(cluster.describe_cluster)
    unregister_broker = _makes(cluster.unregister_broker)
    unregister_controller = _makes(cluster.unregister_controller)
    describe_features = _makes(features.describe_features)
    update_features = _makes(features.update_features)
    describe_quorum = _makes(quorum.describe_quorum)
    add_voter = _makes(quorum.add_voter)
    remove_voter = _makes(quorum.remove_voter)

    elect_leaders = _makes(elections.elect_leaders)
    list_reassignments = _makes(reassignments.list_reassignments)
    alter_reassignments = _makes(reassignments.alter_reassignments)
    describe_log_dirs = _makes(log_dirs.describe_log_dirs)
    alter_log_dirs = _makes(reassignments.alter_log_dirs)

    describe_users = _makes(scram.describe_credentials)
    set_password = _uses(passwords.set_password)
    delete_password = _uses(passwords.delete_password)
    describe_quotas = _makes(quotas.describe_quotas)
    alter_quotas = _makes(quotas.alter_quotas)

    describe_acls = _makes(acls.describe_acls)
    create_acls = _makes(acls.create_acls)
    delete_acls = _makes(acls.delete_acls)

    describe_delegation_tokens = _makes(delegation_tokens.describe_tokens)
    create_delegation_token = _makes(delegation_tokens.create_token)
    renew_delegation_token = _makes(delegation_tokens.renew_token)
    expire_delegation_token = _makes(delegation_tokens.expire_token)
