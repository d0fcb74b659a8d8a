"""Tests for rare tiered partition histories that few seeds would reach."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from random import Random

import pytest

from ottla.client import Consumer, Producer
from ottla.client.core.admin.acls import create_acls
from ottla.client.core.admin.records import delete_records
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.host.ports import StoreUnavailable
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.findings import findings
from ottla.overview.tier_findings import fetch_tier_findings
from ottla.overview.tiering.copies import RemoteCopies
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.core.controller.topics import delete_topics as topic_deletion
from ottla.server.node.monitoring import tiering
from ottla.server.node.monitoring.slices import Slices
from ottla.server.runtime.tiering import abandoned_copies
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld
from tests.sim.scenarios.tiering.store import SimObjects
from tests.sim.small_cluster import ORDERS, SmallCluster, replica_at

pytestmark = pytest.mark.integration

_ROUND_S = 5
_SETTINGS = {
    "ottla.remote.log.storage.url": "/store",
    "remote.log.manager.task.interval.ms": str(1000 * _ROUND_S),
    "broker.session.timeout.ms": "3000",
    "unclean.leader.election.enable": "true",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
_TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "3000"}


class GatedObjects(SimObjects):
    """A store that fails only when the test says so."""

    def __init__(self) -> None:
        super().__init__(Random(1), ())
        self.manifests_wait = False
        """Whether the next upload stops before its last object, until `resume` is set."""
        self.resume = asyncio.Event()
        self.failing_deletions = 0

    async def _travel(self) -> None:
        await asyncio.sleep(0.01)

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        if self.manifests_wait and key.endswith("manifest"):
            self.manifests_wait = False
            await self.resume.wait()
        await super().put(key, parts)

    async def delete(self, keys: Sequence[str]) -> None:
        if self.failing_deletions:
            self.failing_deletions -= 1
            raise StoreUnavailable("The test denies it.")
        await super().delete(keys)


@dataclass(frozen=True)
class Tiered(SmallCluster):
    """`ORDERS` is on the first two brokers, and the list of its copies on the third."""

    store: GatedObjects

    async def write(self, name: str, count: int) -> list[bytes]:
        """Write records, of which two fill a segment."""
        values = [f"{name} {number}".encode().ljust(1_200) for number in range(count)]
        async with Producer(**self.members.settings("writer")) as producer:
            for value in values:
                await producer.send(ORDERS.topic, value)
        return values

    async def read(self) -> list[bytes | None]:
        consumer = Consumer((), auto_offset_reset="earliest", **self.members.settings("reader"))
        await consumer.start()
        consumer.assign([ORDERS])
        values = []
        while records := await consumer.poll(timeout_ms=5_000):
            values += [record.value for record in records]
        await consumer.close()
        return values

    async def findings(self) -> str:
        state = await fetch_cluster(self.client)
        of_tiers = await fetch_tier_findings(self.client, state, RemoteCopies())
        return " ".join(finding.what for finding in findings(replace(state, tier_findings=of_tiers)))


def in_a_tiered_cluster(check: Callable[[Tiered], Awaitable[None]]) -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, 3, _SETTINGS)
    store = GatedObjects()
    for broker in members.brokers:
        broker.object_store = store

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = Tiered(world, members, members.connect("client"), store)
        await cluster.client.call(create_topic(REMOTE_LOG_METADATA_TOPIC, assignment={0: [4]}))
        await cluster.client.call(create_topic(ORDERS.topic, assignment={0: [2, 3]}, configs=_TIERED))
        await asyncio.sleep(1)
        await check(cluster)
        await cluster.client.close()
        for machine in members.machines:
            machine.kill()

    world.run(live())


async def rounds(count: int) -> None:
    await asyncio.sleep(count * _ROUND_S)


def test_records_lost_in_an_unclean_election_are_not_served_from_remote_storage() -> None:
    async def check(cluster: Tiered) -> None:
        leader, follower, _ = cluster.members.brokers
        kept = await cluster.write("kept", 3)
        await follower.stop()
        await cluster.write("lost", 10)
        await rounds(2)
        assert replica_at(leader).log.local_start_offset > 10
        await leader.stop()
        await follower.start()
        new = await cluster.write("new", 8)
        await rounds(2)
        assert await cluster.read() == kept + new
        await leader.start()
        await rounds(2)
        await follower.stop()
        assert await cluster.read() == kept + new

    in_a_tiered_cluster(check)


def test_a_corrupt_segment_does_not_replace_the_valid_one_on_a_follower() -> None:
    async def check(cluster: Tiered) -> None:
        leader = cluster.members.brokers[0]
        values = await cluster.write("valid", 2)
        await asyncio.sleep(1)
        leader.disk.flip(replica_at(leader).log.segments.first.file.path, HEADER_SIZE + 100, 0)
        values += await cluster.write("later", 4)
        await rounds(3)
        await leader.stop()
        assert await cluster.read() == values

    in_a_tiered_cluster(check)


def test_a_damaged_transaction_index_does_not_replace_the_valid_one_on_a_follower() -> None:
    async def check(cluster: Tiered) -> None:
        leader = cluster.members.brokers[0]
        async with Producer(transactional_id="billing", **cluster.members.settings("billing")) as producer:
            with suppress(LookupError):
                async with producer.transaction():
                    await producer.send(ORDERS.topic, b"aborted")
                    await producer.flush()
                    raise LookupError
        await rounds(1)
        leader.disk.flip(replica_at(leader).log.segments.first.transactions.path, 9, 0)  # in the producer id
        values = await cluster.write("later", 6)
        await rounds(3)
        await leader.stop()
        assert await cluster.read() == values

    in_a_tiered_cluster(check)


def test_a_damaged_remote_batch_is_withheld_and_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    async def check(cluster: Tiered) -> None:
        leader = cluster.members.brokers[0]
        await cluster.write("old", 7)
        await rounds(3)
        first = min(key for key in cluster.store.objects if key.endswith(".log"))
        damaged = bytearray(cluster.store.objects[first])
        damaged[HEADER_SIZE + 100] ^= 1
        cluster.store.objects[first] = bytes(damaged)

        asked = [FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=10_000)]
        topics = [FetchTopic(topic=ORDERS.topic, topic_id=replica_at(leader).topic_id, partitions=asked)]
        for _ in range(3):
            response = await cluster.ask(leader, FetchRequest(max_wait_ms=2_000, min_bytes=1, topics=topics))
            assert response.responses[0].partitions[0].error_code == ErrorCode.CORRUPT_MESSAGE

    in_a_tiered_cluster(check)
    assert caplog.text.count("Error processing fetch at offset 0") == 1


def test_a_follower_keeps_the_segments_that_its_leader_has_copied_to_another_store(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def check(cluster: Tiered) -> None:
        leader, follower, _ = cluster.members.brokers
        await follower.stop()
        follower.object_store = own_store = GatedObjects()
        await follower.start()
        values = await cluster.write("misplaced", 7)
        await rounds(3)
        await leader.stop()
        assert await cluster.read() == values
        assert "All brokers need the same store" in caplog.text

        own_store.objects |= cluster.store.objects
        await rounds(2)
        assert replica_at(follower).log.local_start_offset == 6

    in_a_tiered_cluster(check)


@pytest.mark.parametrize("allowed", [Operation.READ, Operation.WRITE])
def test_a_leader_logs_a_missing_permission_for_the_remote_log_metadata(
    allowed: Operation, caplog: pytest.LogCaptureFixture
) -> None:
    async def check(cluster: Tiered) -> None:
        rule = ResourceType.TOPIC, REMOTE_LOG_METADATA_TOPIC, PatternType.LITERAL, "User:*", "*"
        await cluster.client.call(create_acls([Acl(*rule, allowed, PermissionType.ALLOW)]))
        await cluster.write("waiting", 3)
        await rounds(6)
        assert "needs the permissions Read and Write" in caplog.text

    in_a_tiered_cluster(check)


def test_a_stale_replica_does_not_report_expired_remote_segments_as_corrupt() -> None:
    async def check(cluster: Tiered) -> None:
        leader, follower, _ = cluster.members.brokers
        await cluster.write("old", 7)
        await rounds(3)
        cluster.world.network.cut([(follower.host, leader.host), (leader.host, follower.host)])
        deletion = asyncio.ensure_future(cluster.client.call(delete_records(2, {ORDERS: 4})))
        while any("/00000000000000000000-" in key for key in cluster.store.objects):
            await asyncio.sleep(0.01)
        deletion.cancel()
        assert replica_at(follower).log.log_start_offset == 0
        asked = [FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=10_000)]
        topics = [FetchTopic(topic=ORDERS.topic, topic_id=replica_at(follower).topic_id, partitions=asked)]
        response = await cluster.ask(follower, FetchRequest(max_wait_ms=2_000, min_bytes=1, topics=topics))
        assert response.responses[0].partitions[0].error_code == ErrorCode.OFFSET_OUT_OF_RANGE

    in_a_tiered_cluster(check)


def test_a_late_upload_for_a_deleted_topic_is_removed_even_if_the_store_fails_at_first() -> None:
    async def check(cluster: Tiered) -> None:
        cluster.store.manifests_wait = True
        await cluster.write("old", 3)
        await rounds(2)
        assert cluster.store.objects
        await cluster.client.call(delete_topics([ORDERS.topic]))
        await rounds(3)
        assert not cluster.store.objects
        cluster.store.failing_deletions = 2
        cluster.store.resume.set()
        await rounds(5)
        assert not cluster.store.objects

    in_a_tiered_cluster(check)


def test_a_former_leader_removes_a_late_upload_whose_metadata_record_is_gone() -> None:
    async def check(cluster: Tiered) -> None:
        leader, _, lister = cluster.members.brokers
        network = cluster.world.network
        cluster.store.manifests_wait = True
        await cluster.write("old", 3)
        await rounds(2)
        routes = [(leader.host, other.host) for other in (lister, *cluster.members.controllers)]
        network.cut(routes)
        await rounds(4)
        objects = set(cluster.store.objects)
        cluster.store.resume.set()
        await rounds(8)
        network.restore(routes)
        await rounds(8)
        assert set(cluster.store.objects) == objects

    in_a_tiered_cluster(check)


def test_a_late_upload_is_removed_even_if_the_former_leader_is_killed_before_noticing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(abandoned_copies, "_LATE_UPLOAD_MS", 1000 * 8 * _ROUND_S)

    async def check(cluster: Tiered) -> None:
        leader, _, lister = cluster.members.brokers
        cluster.store.manifests_wait = True
        values = await cluster.write("old", 3)
        await rounds(2)
        cluster.world.network.cut(
            [(leader.host, other.host) for other in (lister, *cluster.members.controllers)]
        )
        await rounds(4)
        objects = set(cluster.store.objects)
        cluster.store.resume.set()
        await asyncio.sleep(1)
        leader.kill()
        assert set(cluster.store.objects) > objects
        await rounds(8)
        assert set(cluster.store.objects) == objects
        assert await cluster.read() == values

    in_a_tiered_cluster(check)


def test_a_log_reports_missing_remote_segment_metadata_and_keeps_its_epochs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """So it is if another `remote.log.metadata.manager.class.name` has listed the copies."""

    async def check(cluster: Tiered) -> None:
        leader = cluster.members.brokers[0]
        await cluster.write("old", 7)
        await rounds(3)
        objects = set(cluster.store.objects)
        monkeypatch.setattr(topic_deletion, "_has_tiered_topic", lambda _: False)  # as in Apache Kafka
        await cluster.client.call(delete_topics([REMOTE_LOG_METADATA_TOPIC]))
        await rounds(4)
        assert "unreadable for orders-0" in await cluster.findings()
        log = replica_at(leader).log
        assert log.log_start_offset == log.epochs.entries()[0].start_offset == 0 < log.local_start_offset
        assert set(cluster.store.objects) == objects
        asked = [FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=10_000)]
        topics = [FetchTopic(topic=ORDERS.topic, topic_id=replica_at(leader).topic_id, partitions=asked)]
        response = await cluster.ask(leader, FetchRequest(max_wait_ms=2_000, min_bytes=1, topics=topics))
        assert response.responses[0].partitions[0].error_code == ErrorCode.CORRUPT_MESSAGE

    in_a_tiered_cluster(check)


def test_expired_remote_segments_count_as_lag_until_the_store_has_deleted_them() -> None:
    async def check(cluster: Tiered) -> None:
        node = cluster.members.brokers[0].running
        manager = broker_of(node).tiering
        assert manager is not None

        async def lag() -> list[object]:
            found = await tiering.families(manager, 0, Slices(node.platform.clock))
            return [next(iter(family.samples))[1] for family in found if "deletelag" in family.name]

        await cluster.write("old", 7)
        await rounds(3)
        first = min(key for key in cluster.store.objects if key.endswith(".log"))
        cluster.store.failing_deletions = 100
        await cluster.client.call(delete_records(2, {ORDERS: 2}))
        await rounds(2)
        assert await lag() == [len(cluster.store.objects[first]), 1]
        cluster.store.failing_deletions = 0
        await rounds(2)
        assert await lag() == [0, 0]

    in_a_tiered_cluster(check)


@pytest.mark.parametrize("suffix", [".log", ".indexes", ".rsm-manifest"])
def test_a_lost_object_is_reported_until_it_is_restored_even_with_no_readers(suffix: str) -> None:
    async def check(cluster: Tiered) -> None:
        await cluster.write("old", 7)
        await rounds(3)
        middle = sorted(key for key in cluster.store.objects if key.endswith(suffix))[1]
        content = cluster.store.objects.pop(middle)
        for count in (4, 1):
            await rounds(count)
            assert "unreadable for orders-0" in await cluster.findings()
        cluster.store.objects[middle] = content
        await rounds(2)
        assert "unreadable" not in await cluster.findings()

    in_a_tiered_cluster(check)


def test_unreplicated_remote_log_metadata_is_reported_in_a_three_broker_cluster() -> None:
    async def check(cluster: Tiered) -> None:
        assert "__remote_log_metadata has too few replicas" in await cluster.findings()

    in_a_tiered_cluster(check)
