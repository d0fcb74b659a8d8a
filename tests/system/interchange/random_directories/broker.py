"""Requests that librdkafka can't send at all, or can't send for all partitions at once."""

from collections.abc import Iterable, Mapping
from typing import Any

from ottla.client.core.admin.transactions import TRANSACTION
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.incremental_alter_configs_request import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest, OffsetFetchRequestGroup
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection

TOPIC, BROKER, CLIENT_METRICS, GROUP = 2, 4, 16, 32
"""Resource types."""
EARLIEST, LATEST, LARGEST_TIMESTAMP = -2, -1, -3
"""Timestamps that ListOffsets knows."""
_SET, _DELETE = 0, 1
_EVERY_SHARD = [f"none-{index}" for index in range(20)]
"""Unused names that hash to every partition of __consumer_offsets and __transaction_state."""
_LOADING_S = 60


class Broker:
    """Requests to one broker."""

    def __init__(self, port: int) -> None:
        self.port, self._connection = port, Connection(port)

    def ask(self, api: str, version: int, request: Message) -> Any:
        self._connection.send(api, version, request)
        return self._connection.receive(api, version)

    def offsets(
        self, timestamps: Mapping[tuple[str, int], int], isolation_level: int = 0
    ) -> dict[tuple[str, int], tuple[int, int, int, int]]:
        """Look up a timestamp in each partition: error, offset, timestamp and leader epoch."""
        topics: dict[str, ListOffsetsTopic] = {}
        for (name, index), timestamp in timestamps.items():
            topic = topics.setdefault(name, ListOffsetsTopic(name=name))
            topic.partitions.append(
                ListOffsetsPartition(partition_index=index, current_leader_epoch=-1, timestamp=timestamp)
            )
        request = ListOffsetsRequest(
            replica_id=-1, isolation_level=isolation_level, topics=list(topics.values()), timeout_ms=10_000
        )
        response = self.ask("list_offsets", 10, request)
        return {
            (topic.name, each.partition_index): (
                each.error_code,
                each.offset,
                each.timestamp,
                each.leader_epoch,
            )
            for topic in response.topics
            for each in topic.partitions
        }

    def delete_records(self, name: str, index: int, before: int) -> int:
        """Return the error code."""
        partition = DeleteRecordsPartition(partition_index=index, offset=before)
        topic = DeleteRecordsTopic(name=name, partitions=[partition])
        response = self.ask("delete_records", 2, DeleteRecordsRequest(topics=[topic], timeout_ms=10_000))
        code: int = response.topics[0].partitions[0].error_code
        return code

    def alter(self, resource_type: int, name: str, key: str, value: str | None) -> None:
        """Set a configuration, or delete it with None."""
        config = AlterableConfig(name=key, config_operation=_DELETE if value is None else _SET, value=value)
        resource = AlterConfigsResource(resource_type=resource_type, resource_name=name, configs=[config])
        response = self.ask(
            "incremental_alter_configs", 1, IncrementalAlterConfigsRequest(resources=[resource])
        )
        assert response.responses[0].error_code == 0, response

    def has_ended_transactions(self) -> bool:
        """Whether all transactions that were committed or aborted have their markers."""
        return not self.transactional_ids("PrepareCommit", "PrepareAbort")

    def transactional_ids(self, *states: str) -> list[str]:
        """Return the transactional ids in these states, or all. Waits until the broker has loaded them."""
        wait_until(self._has_loaded_transactions, "the transactions to load", timeout_s=_LOADING_S)
        response = self._list("list_transactions", 1, ListTransactionsRequest(state_filters=list(states)))
        return [each.transactional_id for each in response.transaction_states]

    def groups(self) -> Any:
        """Return all groups of a cluster with one broker. Waits until the broker has loaded them."""
        wait_until(self._has_loaded_groups, "the groups to load", timeout_s=_LOADING_S)
        return self._list("list_groups", 5, ListGroupsRequest()).groups

    def topic_id(self, name: str) -> bytes:
        response = self.ask("metadata", 12, MetadataRequest(topics=[MetadataRequestTopic(name=name)]))
        topic_id: bytes = response.topics[0].topic_id
        return topic_id

    def committed(self, groups: Iterable[str]) -> Any:
        """Return all committed offsets of each group."""
        asked = [OffsetFetchRequestGroup(group_id=each, topics=None, member_epoch=-1) for each in groups]
        return self.ask("offset_fetch", 9, OffsetFetchRequest(groups=asked)).groups

    def close(self) -> None:
        self._connection.close()

    def _list(self, api: str, version: int, request: Message) -> Any:
        """Return the first response without an error. Those with an error have an empty list."""

        def listed() -> Any:
            response = self.ask(api, version, request)
            assert response.error_code in (ErrorCode.NONE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS), response
            return None if response.error_code else response

        return wait_until(listed, f"the coordinator to answer {api}", timeout_s=_LOADING_S)

    def _has_loaded_groups(self) -> bool:
        return all(group.error_code == 0 for group in self.committed(_EVERY_SHARD))

    def _has_loaded_transactions(self) -> bool:
        """Ask each shard of this broker, as a list has no error for shards that have not begun to load."""
        metadata = self.ask("metadata", 12, MetadataRequest(topics=None))
        if all(topic.name != "__transaction_state" for topic in metadata.topics):
            return True  # FindCoordinator would create it
        find = FindCoordinatorRequest(key_type=TRANSACTION, coordinator_keys=_EVERY_SHARD)
        coordinators = self.ask("find_coordinator", 4, find).coordinators
        own = [each.key for each in coordinators if each.port == self.port]
        described = self.ask("describe_transactions", 0, DescribeTransactionsRequest(transactional_ids=own))
        return all(each.error_code == 0 for each in coordinators) and all(
            each.error_code == ErrorCode.TRANSACTIONAL_ID_NOT_FOUND for each in described.transaction_states
        )
