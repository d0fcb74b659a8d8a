"""Cases in which disks fill up."""

import asyncio
from contextlib import suppress
from functools import partial
from itertools import count

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.admin.records import delete_records
from ottla.client.core.call import Node
from ottla.client.producer import Producer
from ottla.overview.disks import fetch_disks
from ottla.protocol import disk_reserve
from ottla.protocol.errors import ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.sim.disk import SimDisk
from ottla.sim.machine import SimMachine
from tests.sim.availability.busy_cluster import BusyCluster
from tests.sim.availability.traffic import FLOWS, read
from tests.sim.planted.planting import instead

VOLUME_BYTES = 4_000_000
_BULK = TopicPartition("bulk", 0)
_GIB = 2**30
_SEGMENT_BYTES = 2**20
_RECORD_BYTES = 100_000


async def equal_disks_fill(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3])
    seen = await cluster.observe(5)
    assert not cluster.halts
    assert not seen.unreadable
    assert seen.paused(3) == FLOWS
    assert cluster.leader.disk.used_bytes > 0.9 * VOLUME_BYTES, "the alert at 10 % comes first"
    await cluster.admin.alter_configs(_BULK.topic, {"retention.bytes": "1"})
    await cluster.wait_for_all_flows(within_s=25)
    assert not (await cluster.observe(10)).paused(1)
    assert not cluster.halts


async def all_nodes_restart_with_full_disks(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3])
    assert not cluster.halts
    for machine in cluster.machines:
        machine.kill()
    await asyncio.gather(*(machine.start() for machine in cluster.machines))
    assert not (await cluster.observe(10)).unreadable
    assert not cluster.halts


async def the_disks_of_the_followers_fill_first(cluster: BusyCluster) -> None:
    cluster.leader.disk.capacity_bytes = 2 * VOLUME_BYTES
    await fill(cluster, [1, 2, 3])
    assert not cluster.halts


async def three_disks_fill_one_after_the_other(cluster: BusyCluster) -> None:
    await _fill_unequally(cluster, [1, 2, 3])


async def two_disks_fill_one_after_the_other(cluster: BusyCluster) -> None:
    await _fill_unequally(cluster, [2, 3])


async def _fill_unequally(cluster: BusyCluster, replicas: list[int]) -> None:
    first, second, smallest = cluster.brokers
    first.disk.capacity_bytes = VOLUME_BYTES + 900_000
    second.disk.capacity_bytes = VOLUME_BYTES + 600_000
    await fill(cluster, replicas)
    assert not (await cluster.observe(10)).unreadable
    assert cluster.halts == len(smallest.halted) == 1
    await cluster.admin.alter_configs(_BULK.topic, {"retention.bytes": "1"})
    await cluster.wait_for_all_flows(within_s=25)
    smallest.disk.remove_tree(f"/data/{_BULK}")
    await smallest.start()
    await asyncio.sleep(5)
    assert cluster.halts == 1


async def only_one_disk_fills(cluster: BusyCluster) -> None:
    _enlarge(*cluster.brokers[:2])
    observing = asyncio.create_task(cluster.observe(15))
    await fill(cluster, [1, 2, 3])
    assert not (await observing).paused(2)
    assert cluster.halts == 1


async def only_one_disk_fills_after_an_empty_broker_has_left(cluster: BusyCluster) -> None:
    retired = await cluster.add_broker(4)
    await retired.stop()
    await only_one_disk_fills(cluster)


async def other_files_fill_96_percent_of_80_gib(cluster: BusyCluster) -> None:
    for broker in cluster.brokers:
        broker.disk.capacity_bytes = 80 * _GIB
        broker.disk.foreign_bytes = 77 * _GIB
    assert not (await cluster.observe(5)).paused(1)


async def all_file_systems_report_a_size_of_0(cluster: BusyCluster) -> None:
    """An unlimited tmpfs does that, and some file systems of FUSE."""
    with instead(SimDisk, "usage", lambda *_: (0, 0)):
        await _write_segments(cluster, ["0"] * 30)
        await cluster.admin.alter_configs(_BULK.topic, {"cleanup.policy": "compact"})
        assert not (await cluster.observe(20)).paused(1)
        disks = await fetch_disks(cluster_of(cluster.admin), [1])
    assert [(disk.usable_bytes, disk.is_low_on_space) for disk in disks] == [(None, False)]
    assert disks[0].sizes[_BULK] < 2 * _SEGMENT_BYTES, "the log is compacted"


async def a_second_disk_fills_while_a_node_is_stopped(cluster: BusyCluster) -> None:
    _enlarge(cluster.leader)
    await cluster.brokers[2].stop()
    await fill(cluster, [1, 2])
    assert not cluster.halts, "the quorum needs the second node"
    await cluster.admin.alter_configs(_BULK.topic, {"retention.bytes": "1"})
    await cluster.wait_for_all_flows(within_s=25)


async def compaction_copies_a_full_segment_within_the_reserve(cluster: BusyCluster) -> None:
    """One MiB stands for one GiB, the default size of a segment."""
    with instead(disk_reserve, "RESERVE_BYTES_MAX", disk_reserve.RESERVE_BYTES_MAX // 1024):
        await _write_segments(cluster, [str(min(number, 10)) for number in range(250)])
        for broker in cluster.brokers:
            _leave_free(broker, disk_reserve.reserve_bytes(250 * _RECORD_BYTES) - _RECORD_BYTES)
        await asyncio.sleep(16)
        assert (await cluster.observe(5)).paused(3) == FLOWS
        await cluster.admin.alter_configs(_BULK.topic, {"cleanup.policy": "compact"})
        await cluster.wait_for_all_flows()


async def a_producer_needs_the_room_that_compaction_could_use(cluster: BusyCluster) -> None:
    """One MiB stands for one GiB: a disk has 1.2 GiB free, and gets 10 MiB each second."""
    await _write_segments(cluster, [str(number) for number in range(11)])
    _leave_free(cluster.brokers[2], int(1.2 * _SEGMENT_BYTES))
    await cluster.admin.alter_configs(_BULK.topic, {"cleanup.policy": "compact"})
    async with Producer(bootstrap_servers=cluster.bootstrap) as producer:
        for _ in range(60):
            await producer.send(_BULK.topic, bytes(10 * 1024), key="10")
            await asyncio.sleep(1)
    assert not cluster.halts


async def transactions_end_and_groups_commit_with_full_disks(cluster: BusyCluster) -> None:
    await cluster.admin.create_topic("bills", 1, 3)
    async with Producer(bootstrap_servers=cluster.bootstrap, transactional_id="billing") as producer:
        async with producer.transaction():
            await producer.send("bills", b"bill")
            await fill(cluster, [1, 2, 3])
            assert not cluster.halts
        assert await read(cluster.bootstrap, TopicPartition("bills", 0), {b"bill"})
    async with Consumer("bills", bootstrap_servers=cluster.bootstrap, group_id="new") as consumer:
        await consumer.poll()
        await consumer.commit()


async def a_refusal_ends_between_the_first_batches_of_a_producer(cluster: BusyCluster) -> None:
    """Java's client and librdkafka have up to five batches of a partition in flight."""
    await fill(cluster, [1, 2, 3])
    for producer_id in (901, 902):
        assert await _produce(cluster, producer_id, sequence=0) is ErrorCode.KAFKA_STORAGE_ERROR
    await cluster.repair()
    assert await _produce(cluster, 901, sequence=1) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    for sequence in (0, 1):
        assert await _produce(cluster, 901, sequence=sequence) is ErrorCode.NONE
    assert await _produce(cluster, 902, sequence=0, epoch=1) is ErrorCode.NONE, "it has given up its batch"
    assert await _produce(cluster, 903, sequence=7) is ErrorCode.NONE, "it was never refused"


async def _produce(cluster: BusyCluster, producer_id: int, *, sequence: int, epoch: int = 0) -> ErrorCode:
    """Send one batch of an idempotent producer to broker 1."""
    record = Record(offset=0, timestamp=0, key=None, value=b"dose")
    batch = build_batch([record], producer_id=producer_id, producer_epoch=epoch, base_sequence=sequence)
    topic = TopicProduceData(name=_BULK.topic, partition_data=[PartitionProduceData(index=0, records=batch)])
    request = ProduceRequest(transactional_id=None, acks=-1, timeout_ms=5_000, topic_data=[topic])
    await cluster_of(cluster.admin).refresh([])  # its first view may be older than the broker
    channel = await cluster_of(cluster.admin).channel(Node(1))
    response = await channel.request(request, version=11)
    return ErrorCode(response.responses[0].partition_responses[0].error_code)


async def handlers_wait_for_full_disks_beyond_their_timeouts(cluster: BusyCluster) -> None:
    await cluster.admin.create_topic("bills", 1, 3)
    await fill(cluster, [1, 2, 3])
    bootstrap = cluster.bootstrap
    async with (
        Producer(bootstrap_servers=bootstrap) as plain,
        Producer(bootstrap_servers=bootstrap, transactional_id="t", transaction_timeout_ms=4_000) as exact,
        Consumer("single", bootstrap_servers=bootstrap, group_id="plain") as first,
        Consumer("single", bootstrap_servers=bootstrap, group_id="exact") as second,
    ):

        async def bill(producer: Producer, value: bytes, _: object) -> None:
            await producer.send("bills", value)

        services = asyncio.gather(
            first.process(partial(bill, plain, b"plain"), retry_delays_ms=[], handler_timeout_ms=4_000),
            second.process_in_transactions(partial(bill, exact, b"exact"), exact, retry_delays_ms=[]),
        )
        await asyncio.sleep(25)
        assert not services.done(), "no record has failed"
        await cluster.repair()
        await asyncio.sleep(10)
        assert len(await read(bootstrap, TopicPartition("bills", 0), {b"plain", b"exact"})) == 2
        first.stop()
        second.stop()
        await services


async def a_topic_is_deleted_from_full_disks(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3])
    assert not cluster.halts
    await cluster.admin.delete_topics([_BULK.topic])
    await cluster.wait_for_all_flows(within_s=5)


async def records_are_deleted_from_full_disks(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3])
    assert not cluster.halts
    await cluster_of(cluster.admin).call(delete_records(1, {_BULK: 30}))
    await cluster.wait_for_all_flows(within_s=25)


async def compaction_would_need_more_room_than_full_disks_have(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3])
    assert not cluster.halts
    await cluster.admin.alter_configs(_BULK.topic, {"cleanup.policy": "compact"})
    await asyncio.sleep(20)
    assert not cluster.halts


async def compaction_makes_room_on_full_disks(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3], keys=1)
    assert not cluster.halts
    await cluster.admin.alter_configs(_BULK.topic, {"cleanup.policy": "compact"})
    await cluster.wait_for_all_flows(within_s=30)


async def tiering_makes_room_on_full_disks(cluster: BusyCluster) -> None:
    await fill(cluster, [1, 2, 3])
    tiered = {"remote.storage.enable": "true", "local.retention.bytes": "1"}
    await cluster.admin.alter_configs(_BULK.topic, tiered)
    await cluster.wait_for_all_flows(within_s=40)
    assert not cluster.halts


async def other_files_fill_a_disk_at_once(cluster: BusyCluster) -> None:
    full = cluster.followers[1]
    full.disk.foreign_bytes = VOLUME_BYTES
    cluster.repairs.callback(_enlarge, full)
    assert not (await cluster.observe(8)).paused(2)
    assert cluster.halts == 1


async def fill(cluster: BusyCluster, replicas: list[int], keys: int = 1_000) -> None:
    """Start a producer that never stops. Return when it has tried to write more than `VOLUME_BYTES`."""
    configs = {"segment.bytes": str(_SEGMENT_BYTES), "min.insync.replicas": str(len(replicas) - 1)}
    await cluster.admin.create_topic(_BULK.topic, assignment={0: replicas}, configs=configs)
    producer = Producer(bootstrap_servers=cluster.bootstrap)
    await producer.start()
    for number in range(32):
        await producer.send(_BULK.topic, bytes(_RECORD_BYTES), key=str(number % keys))

    async def write_100_kb_each_second() -> None:
        for number in count(32):
            with suppress(KafkaError):
                await producer.send(_BULK.topic, bytes(50_000), key=str(number % keys))
            await asyncio.sleep(0.5)

    cluster.repairs.callback(asyncio.create_task(write_100_kb_each_second()).cancel)
    cluster.repairs.callback(_enlarge, *cluster.brokers)
    await asyncio.sleep(12)


async def _write_segments(cluster: BusyCluster, keys: list[str]) -> None:
    """Write a record for each key. Ten records fill a segment."""
    await cluster.admin.create_topic(_BULK.topic, 1, 3, configs={"segment.bytes": str(_SEGMENT_BYTES)})
    async with Producer(bootstrap_servers=cluster.bootstrap) as producer:
        for key in keys:
            await producer.send(_BULK.topic, bytes(_RECORD_BYTES), key=key)


def _leave_free(machine: SimMachine, free_bytes: int) -> None:
    machine.disk.capacity_bytes = machine.disk.used_bytes + free_bytes


def _enlarge(*machines: SimMachine) -> None:
    for machine in machines:
        machine.disk.capacity_bytes = None
