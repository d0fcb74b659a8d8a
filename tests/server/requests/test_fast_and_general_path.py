"""Tests that the fast paths and the general path agree on random requests interleaved with random changes."""

import asyncio
import time
from contextlib import AsyncExitStack, suppress
from random import Random
from typing import Any, TypeVar

import pytest

from ottla.protocol.acls import ALL_OPERATIONS, Acl, PatternType, PermissionType
from ottla.protocol.authorization import ResourceType
from ottla.protocol.records.batch import CREATE_TIME, LOG_APPEND_TIME, set_max_timestamp
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.records import Record
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages import add_partitions_to_txn_request as add
from ottla.protocol.wire.messages import delete_records_request as delete
from ottla.protocol.wire.messages import incremental_alter_configs_request as alter
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.replication.leader import LeaderReplica
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from tests.server.requests.node_in_process import (
    Client,
    RunningNode,
    a_fetch_request,
    a_node,
    a_produce_request,
)
from tests.server.requests.transactional_producer import new_producer_id
from tests.server.requests.twin_clients import Request, Twin, without_append_times
from tests.support.seeded import blocks
from tests.support.waiting import wait_until_async

QUICK_STEPS, STEPS = 120, 500
HOUR_MS = 3_600_000
IDEMPOTENT = 1_000_000
CONFIGS = {
    "cleanup.policy": ["compact"],
    "compression.type": ["uncompressed", "gzip", "lz4"],
    "flush.messages": ["1", "3"],
    "max.message.bytes": ["100", "1000"],
    "message.timestamp.after.max.ms": ["60000"],
    "message.timestamp.before.max.ms": ["60000"],
    "message.timestamp.type": ["LogAppendTime"],
    "min.insync.replicas": ["2"],
    "segment.index.bytes": ["24"],
}
SETTINGS = {
    "group_consumer_assignment_interval_ms": "0",
    "log_cleaner_enable": "false",
    "offsets_topic_num_partitions": "1",
    "transaction_state_log_num_partitions": "1",
}
Item = TypeVar("Item")


class History:
    """Each step does the same to both twins."""

    def __init__(self, seed: int, node: RunningNode, admin: Client, stack: AsyncExitStack) -> None:
        self.random, self.node, self.admin = Random(seed), node, admin
        self.twins = [Twin(name, node, stack, repeats=name == "twin-f") for name in ("twin-f", "twin-g")]
        self.authorizer = StandardAuthorizer([], allows_without_acls=True)
        self.produce_version = self.random.choice([7, 9, 11, 12, 13])
        self.fetch_version = self.random.choice([7, 11, 12, 13, 17])
        self.acks, self.transactional_id = -1, self.random.choice(["x", "x", None])
        self.producer_id = self.epoch = self.member_epoch = 0
        self.fetch_limits = 1, 1_000_000, 0, -1

    async def run(self, steps: int) -> None:
        assert self.node.node.services is not None, "the node has started"
        self.node.node.services.authorizer = self.authorizer
        self.producer_id = await new_producer_id(self.admin)
        await self.create_topics()
        await self.load_groups()
        changes = [self.alter_config, self.deny, self.depose, self.delete_records, self.recreate_topics]
        transactions = [self.add_partitions, self.add_partitions, self.end_transaction, self.fence]
        for _ in range(steps):
            kind = self.random.choices([changes, transactions, [self.alter_config], []], [1, 2, 1, 16])[0]
            await (self.random.choice(kind)() if kind else self.send())
        self.compare_logs()

    def mostly(self, usual: Item, *others: Item) -> Item:
        return usual if self.random.random() < 0.88 else self.random.choice(others)

    def partitions(self, twin: Twin) -> list[Partition]:
        found = [each for each in partitions_of(self.node.node) if each.topic_partition.topic == twin.name]
        return sorted(found, key=lambda each: each.topic_partition)

    async def compare(self, connection: str, api: str, version: int, requests: list[Request]) -> list[Any]:
        responses = [await twin.ask(connection, api, version, requests) for twin in self.twins]
        fast, general = map(Twin.comparable, self.twins, responses)
        assert fast == general
        return responses[0]

    def compare_logs(self) -> None:
        fast, general = ([_content(each) for each in self.partitions(twin)] for twin in self.twins)
        assert fast == general

    # Requests

    async def send(self) -> None:
        await self.random.choices([self.produce, self.gather, self.fetch, self.beat], [6, 1, 3, 2])[0]()
        # With acks=0 nothing else waits for a flush.
        led = [each for twin in self.twins for each in self.partitions(twin) if each.leader]
        await wait_until_async(lambda: all(each.is_committed for each in led), interval_s=0.001)

    async def produce(self) -> None:
        self.acks = self.mostly(self.acks, -1, 1)
        acks, sequences = self.mostly(self.acks, 0, 2), dict[int, int]()
        # Only one producer, because others may overtake a batch that waits for its coordinator.
        producer_id, requests = self.random.choice([-1, IDEMPOTENT, self.producer_id]), []
        is_transactional = (producer_id == self.producer_id) != (self.random.random() < 0.05)
        for _ in range(self.random.choice([1, 2, 6]) if acks else 1):
            index = self.mostly(0, 1, 1, 2)
            batch = self.a_batch(index, producer_id, sequences, is_transactional=is_transactional)
            requests.append(self.a_produce(index, batch, acks))
        await self.compare("producer", "produce", self.produce_version, requests)

    async def gather(self) -> None:
        """Send equal batches on several connections at once. Their order is not defined."""
        batch, results = build_batch([self.a_record(0)]), []
        for twin in self.twins:
            asked = [
                twin.ask(f"producer {at}", "produce", self.produce_version, [self.a_produce(0, batch, acks)])
                for at, acks in enumerate([1, -1, -1])
            ]
            results.append(sorted(map(twin.comparable, await asyncio.gather(*asked))))
        assert results[0] == results[1]

    def a_produce(self, index: int, batch: bytearray, acks: int) -> Request:
        def build(twin: Twin) -> Any:
            request = a_produce_request(twin.topic_id, index)
            request.acks, request.transactional_id = acks, self.transactional_id
            request.topic_data[0].name = twin.name
            request.topic_data[0].partition_data[0].records = batch
            return request

        return build

    def a_record(self, offset: int) -> Record:
        timestamp = int(time.time() * 1000) + self.mostly(0, -HOUR_MS // 2, HOUR_MS // 2, 2 * HOUR_MS)
        value = self.random.randbytes(self.mostly(10, 0, 200, 2_000)) * self.mostly(1, 20, 80)
        return Record(offset, timestamp, self.mostly(b"key", None), value)

    def a_batch(
        self, index: int, producer_id: int, sequences: dict[int, int], *, is_transactional: bool
    ) -> bytearray:
        """`sequences` has the next sequences after the batches that are sent with this one."""
        records = [self.a_record(offset) for offset in range(self.random.choice([1, 1, 3]))]
        entry = self.partitions(self.twins[0])[index % 2].log.producer(producer_id)
        epoch = max(entry.epoch if entry else 0, self.epoch if producer_id == self.producer_id else 0)
        first = entry.last_sequence + 1 if entry and entry.epoch == epoch else 0
        sequence = sequences.get(index, first) + self.mostly(0, -1, -1, -3, 1)
        sequences[index] = sequence + len(records)
        batch = build_batch(
            records,
            compression=self.mostly(Codec.NONE, *Codec),
            producer_id=producer_id,
            producer_epoch=self.mostly(epoch, epoch - 1, epoch + (producer_id == IDEMPOTENT)),
            base_sequence=sequence,
            transactional=is_transactional,
            control=self.random.random() < 0.02,
        )
        return self.damaged(batch, records[0].timestamp) if self.random.random() < 0.2 else batch

    def damaged(self, batch: bytearray, timestamp: int) -> bytearray:
        match self.random.randrange(5):
            case 0:
                set_max_timestamp(batch, CREATE_TIME, timestamp + 5)
            case 1:
                set_max_timestamp(batch, LOG_APPEND_TIME, timestamp + 5)
            case 2:
                batch[self.random.randrange(24)] ^= 1 << self.random.randrange(8)
            case 3:
                del batch[self.random.randrange(len(batch)) :]
            case _:
                batch += batch[: self.random.choice([5, 30, len(batch)])]
        return batch

    async def fetch(self) -> None:
        choice, end = self.random.choice, self.partitions(self.twins[0])[0].log.log_end_offset
        other = choice([0, 1, 500]), choice([0, 300, 1_000_000]), choice([0, 1]), self.mostly(-1, 0, 1)
        self.fetch_limits = self.mostly(self.fetch_limits, other)
        offsets = [self.mostly(self.random.randint(0, end), -1, end, end + 1) for _ in range(choice([1, 3]))]
        await self.compare("consumer", "fetch", self.fetch_version, [self.a_fetch(at) for at in offsets])

    def a_fetch(self, offset: int) -> Request:
        def build(twin: Twin) -> Any:
            request = a_fetch_request(twin.topic_id, offset=offset, max_wait_ms=self.produce_version % 2)
            (topic,), (wanted,) = request.topics, request.topics[0].partitions
            request.min_bytes, wanted.partition_max_bytes, request.isolation_level, epoch = self.fetch_limits
            topic.topic, wanted.current_leader_epoch = twin.name, epoch
            return request

        return build

    async def beat(self) -> None:
        """Send heartbeats of one member. Sometimes it is fenced, leaves, or another one joins or leaves."""
        epoch = self.mostly(self.member_epoch, -1, self.member_epoch - 1, self.member_epoch + 1)
        member, epoch = self.mostly(("first", epoch), ("second", 0), ("second", -1))
        requests = [_a_heartbeat(member, epoch)] * (2 if epoch > 0 else 1)
        response = (await self.compare(member, "consumer_group_heartbeat", 1, requests))[-1]
        if member == "first":
            self.member_epoch = max(response.member_epoch, 0)

    # Changes

    async def load_groups(self) -> None:
        for twin in self.twins:
            await self.admin.ask("find_coordinator", 3, FindCoordinatorRequest(key=twin.name))
            join = _a_heartbeat("second", 0)(twin)
            while (await self.admin.ask("consumer_group_heartbeat", 1, join)).error_code:
                pass

    async def create_topics(self) -> None:
        for twin in self.twins:
            twin.topic_id = await self.node.create_topic(twin.name, 2)

    async def recreate_topics(self) -> None:
        self.compare_logs()
        topics = [DeleteTopicState(name=twin.name) for twin in self.twins]
        await self.admin.ask("delete_topics", 6, DeleteTopicsRequest(topics=topics, timeout_ms=10_000))
        await wait_until_async(lambda: not any(map(self.partitions, self.twins)), interval_s=0.001)
        await self.create_topics()

    async def alter_config(self) -> None:
        """Set one key, and give all others their defaults with some probability."""
        key = self.random.choice(list(CONFIGS))
        others = [name for name in CONFIGS if name != key and self.random.random() < 0.5]
        configs = [alter.AlterableConfig(name=name, config_operation=1) for name in others]
        retention = self.random.randrange(10**12, 10**13)  # shows when the change has arrived
        for name, value in (key, self.random.choice(CONFIGS[key])), ("retention.ms", str(retention)):
            configs.append(alter.AlterableConfig(name=name, config_operation=0, value=value))
        resources = [
            alter.AlterConfigsResource(resource_type=2, resource_name=twin.name, configs=configs)
            for twin in self.twins
        ]
        request = alter.IncrementalAlterConfigsRequest(resources=resources)
        response = await self.admin.ask("incremental_alter_configs", 1, request)
        assert not response.responses[0].error_code, response
        logs = [each.log for twin in self.twins for each in self.partitions(twin)]
        await wait_until_async(
            lambda: all(log.config.retention_ms == retention for log in logs), interval_s=0.001
        )

    async def deny(self) -> None:
        kind = self.random.choice([ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID])
        denial = Acl(kind, "*", PatternType.LITERAL, "User:*", "*", ALL_OPERATIONS, PermissionType.DENY)
        self.authorizer.update([ValueChange(ZERO, None, denial)])
        for _ in range(4):
            await self.send()
        self.authorizer.update([ValueChange(ZERO, denial, None)])

    async def depose(self) -> None:
        index = self.random.randrange(2)
        partitions = [self.partitions(twin)[index] for twin in self.twins]
        for partition in partitions:
            partition.depose(Clock().now())
        for _ in range(4):
            await self.send()
        for partition in partitions:
            assert isinstance(partition.replica, LeaderReplica)
            partition.lead(partition.replica)

    async def delete_records(self) -> None:
        offset = self.random.randint(0, self.partitions(self.twins[0])[0].log.log_end_offset)
        partitions = [delete.DeleteRecordsPartition(partition_index=0, offset=offset)]
        topics = [delete.DeleteRecordsTopic(name=twin.name, partitions=partitions) for twin in self.twins]
        await self.admin.ask("delete_records", 2, delete.DeleteRecordsRequest(topics=topics))

    async def add_partitions(self) -> None:
        request = add.AddPartitionsToTxnRequest(
            v3_and_below_transactional_id="x",
            v3_and_below_producer_id=self.producer_id,
            v3_and_below_producer_epoch=self.epoch,
            v3_and_below_topics=[
                add.AddPartitionsToTxnTopic(name=twin.name, partitions=[0]) for twin in self.twins
            ],
        )
        await self.admin.ask("add_partitions_to_txn", 3, request)

    async def end_transaction(self) -> None:
        request = EndTxnRequest(transactional_id="x", producer_id=self.producer_id, producer_epoch=self.epoch)
        request.committed = self.random.random() < 0.5
        await self.admin.ask("end_txn", 3, request)
        await self.await_markers()

    async def fence(self) -> None:
        request = InitProducerIdRequest(transactional_id="x", transaction_timeout_ms=60_000)
        while (response := await self.admin.ask("init_producer_id", 4, request)).error_code:
            pass
        self.epoch = response.producer_epoch

    async def await_markers(self) -> None:
        request = DescribeTransactionsRequest(transactional_ids=["x"])
        while True:
            (found,) = (await self.admin.ask("describe_transactions", 0, request)).transaction_states
            if not found.transaction_state.startswith("Prepare"):
                return


def _a_heartbeat(member: str, epoch: int) -> Request:
    def build(twin: Twin) -> Any:
        request = ConsumerGroupHeartbeatRequest(group_id=twin.name, member_id=member, member_epoch=epoch)
        if not epoch:
            request.rebalance_timeout_ms, request.topic_partitions = 600_000, []
            request.subscribed_topic_names = ["absent"]
        return request

    return build


def _content(partition: Partition) -> tuple[object, ...]:
    log = partition.log
    segments = [
        (each.base_offset, without_append_times(each.file.read(0, each.size))) for each in log.segments
    ]
    return segments, log.log_start_offset, partition.high_watermark, partition.last_stable_offset


@pytest.mark.parametrize("seed", blocks(12, quick=1))
def test_both_paths_produce_the_same_responses_and_logs(seed: int) -> None:
    async def run() -> None:
        async with a_node(**SETTINGS) as node, node.connection() as admin:
            stack = AsyncExitStack()
            try:
                await History(seed, node, admin, stack).run(STEPS if seed else QUICK_STEPS)
            finally:
                with suppress(ConnectionError):  # the node resets a connection after an error with acks=0
                    await stack.aclose()

    asyncio.run(run())
