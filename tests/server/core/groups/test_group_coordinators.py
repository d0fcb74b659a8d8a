"""Tests for the group coordinator on real partitions, from election to resignation."""

import asyncio
import logging
from dataclasses import replace
from typing import Any

import pytest

from ottla.java.hash_order import partition_for_key
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import BatchHeader, batches
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record, records
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.groups.classic.leave import LeaveGroup
from ottla.server.core.groups.classic.responses import Joined, Synced
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.list_groups import ListedGroup, ListGroups
from ottla.server.core.groups.records import encode_record, group_tombstone
from ottla.server.core.groups.types.classic import Protocol
from ottla.server.core.log.partition_log import Origin
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.replay import apply
from ottla.server.core.replication.leader import Fetched
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.runtime.coordinators.loader import RECORDS_PER_STEP
from ottla.server.runtime.partitions.partition import Partition
from tests.server.core.groups.members import (
    TOPIC_ID,
    beats,
    commits,
    fetches,
    joins,
    leaves,
    subscription,
    syncs,
)
from tests.server.core.groups.offsets_partition import (
    CoordinatorHost,
    image_with,
    in_virtual_time,
    set_min_insync_replicas,
)
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile

DONE = (ErrorCode.NONE,)
PARTITION_OF_G = partition_for_key("g", 4)
LOADING = CommandRefused(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
NOT_COORDINATOR = CommandRefused(ErrorCode.NOT_COORDINATOR)
NOT_AVAILABLE = CommandRefused(ErrorCode.COORDINATOR_NOT_AVAILABLE)


async def load_partition(host: CoordinatorHost, partition: Partition | None = None) -> Partition:
    """Load the partition of the group `g`."""
    partition = partition or host.partition(PARTITION_OF_G)
    host.groups.elect(partition, LeaderEpoch(0))
    await asyncio.sleep(0.1)
    return partition


async def a_member(host: CoordinatorHost, protocols: tuple[Protocol, ...] | None = None) -> None:
    """Create a stable group with the member `m`."""
    asked: dict[str, Any] = {} if protocols is None else {"protocols": protocols}
    await host.ask(joins(fresh="m", **asked))
    await host.ask(joins("m", **asked))
    await host.ask(syncs("m", 1, {"m": b"mine"}))


def test_a_consumer_can_join_sync_heartbeat_commit_and_fetch() -> None:
    async def story(host: CoordinatorHost) -> None:
        host.elect_all()
        await asyncio.sleep(0.1)
        joined: Joined = await host.ask(joins(fresh="m"))
        assert joined == Joined(ErrorCode.MEMBER_ID_REQUIRED, "m")
        joined = await host.ask(joins("m"))
        assert (joined.generation, joined.leader) == (1, "m")
        assert (await host.ask(syncs("m", 1, {"m": b"mine"}))).assignment == b"mine"
        assert await host.ask(beats("m", 1)) is ErrorCode.NONE
        assert await host.ask(commits(7, member_id="m", generation=1)) == DONE
        assert (await host.ask(fetches()))[0].offset == 7

    in_virtual_time(story)


def test_only_the_offsets_partition_leader_coordinates_a_group() -> None:
    async def story(host: CoordinatorHost) -> None:
        assert await host.ask(commits()) == NOT_COORDINATOR
        host.elect_all()
        assert await host.ask(commits()) == LOADING
        await asyncio.sleep(0.1)
        assert await host.ask(commits()) == DONE
        host.groups.resign(PARTITION_OF_G)
        assert await host.ask(commits()) == NOT_COORDINATOR

    in_virtual_time(story)


def test_there_is_no_coordinator_without_the_offsets_topic() -> None:
    async def story(host: CoordinatorHost) -> None:
        host.groups.use_image(image_with(0))
        assert host.groups.partition_for("g") is None
        assert await host.ask(commits()) == NOT_COORDINATOR

    in_virtual_time(story)


def test_acknowledged_commits_survive_a_restart() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await a_member(host)
        for offset in range(2_500):
            assert await host.ask(commits(offset, member_id="m", generation=1, partition=offset % 7)) == DONE
        host.groups.resign(PARTITION_OF_G)
        assert partition.log.log_end_offset > 2 * RECORDS_PER_STEP
        await load_partition(host, host.lead(partition.log, high_watermark=partition.high_watermark))
        assert await host.ask(beats("m", 1)) is ErrorCode.NONE
        responses = await host.ask(fetches(every=True))
        assert [each.offset for each in responses] == [2_499 - (2_499 - index) % 7 for index in range(7)]

    in_virtual_time(story)


@pytest.mark.parametrize(
    ("partitions", "metadata"), [(2 * RECORDS_PER_STEP, ""), (1, "x" * 500)], ids=["applied", "skipped"]
)
def test_loading_does_not_block_the_event_loop(partitions: int, metadata: str) -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host, host.partition(PARTITION_OF_G, max_message_bytes=100_000))
        for offset in range(2 * RECORDS_PER_STEP):
            host.groups.submit("g", commits(offset, partition=offset % partitions, metadata=metadata))
        await asyncio.sleep(0.1)
        host.groups.resign(PARTITION_OF_G)
        host.groups.elect(host.lead(partition.log, high_watermark=partition.high_watermark), LeaderEpoch(1))
        iterations = 0
        while await host.ask(fetches()) == LOADING:
            await asyncio.sleep(0)
            iterations += 1
        assert iterations >= 2

    in_virtual_time(story)


def test_commands_from_one_event_loop_iteration_are_written_in_one_batch() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        responses = [host.groups.submit("g", commits(offset, partition=offset)) for offset in range(50)]
        for response in responses:
            assert await host.result_of(response) == DONE
        (header,) = headers(partition)
        assert header.record_count == 50

    in_virtual_time(story)


def test_records_that_do_not_fit_in_one_batch_are_split_across_several() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host, host.partition(PARTITION_OF_G, max_message_bytes=2_000))
        asked = [commits(n, partition=n, metadata="x" * 500) for n in range(20)]
        responses = [host.groups.submit("g", each) for each in asked]
        assert [await host.result_of(response) for response in responses] == [DONE] * 20
        assert len(headers(partition)) > 1
        assert len(await host.ask(fetches(every=True))) == 20

    in_virtual_time(story)


def test_only_the_command_with_an_oversized_record_is_rejected() -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host, host.partition(PARTITION_OF_G, max_message_bytes=2_000))
        large = (Protocol("range", subscription("t") + b"x" * 3_000),)
        await host.ask(joins(fresh="m", protocols=large))
        await host.ask(joins("m", protocols=large))
        refused = host.groups.submit("g", syncs("m", 1, {"m": b"mine"}))
        other = host.groups.submit("g", commits(5, group="simple"))
        assert await host.result_of(refused) == Synced(ErrorCode.UNKNOWN_SERVER_ERROR)
        assert await host.result_of(other) == DONE

    in_virtual_time(story)


def test_nothing_changes_while_there_are_too_few_replicas() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        set_min_insync_replicas(partition, 2)
        assert await host.ask(commits(5)) == NOT_AVAILABLE
        set_min_insync_replicas(partition, 1)
        assert (await host.ask(fetches()))[0].offset == -1
        assert await host.ask(commits(6)) == DONE
        assert (await host.ask(fetches()))[0].offset == 6

    in_virtual_time(story)


def test_a_deposed_leader_rejects_commands() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        partition.depose(host.clock.now())
        assert await host.ask(commits(5)) == NOT_COORDINATOR

    in_virtual_time(story)


def test_a_response_waits_until_its_records_are_committed() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host, host.partition(PARTITION_OF_G, isr=frozenset({1, 2})))
        heard: list[object] = []
        host.groups.submit("g", commits(5)).on_result(heard.append)
        await asyncio.sleep(1)
        assert heard == []
        fetched(partition, host)
        assert heard == [DONE]

    in_virtual_time(story)


def test_a_fetch_waits_until_earlier_records_are_committed() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host, host.partition(PARTITION_OF_G, isr=frozenset({1, 2})))
        host.groups.submit("g", commits(5))
        await asyncio.sleep(0)
        responses: list[object] = []
        host.groups.submit("g", fetches()).on_result(responses.append)
        await asyncio.sleep(1)
        assert responses == [], "uncommitted offsets are not shown"
        fetched(partition, host)
        assert len(responses) == 1

    in_virtual_time(story)


def test_a_commit_is_rejected_if_the_followers_are_too_slow() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host, host.partition(PARTITION_OF_G, isr=frozenset({1, 2})))
        assert await host.result_of(host.groups.submit("g", commits(5))) == NOT_AVAILABLE
        assert host.clock.mono_ms() == pytest.approx(5_100, abs=20)
        fetched(partition, host)
        assert (await host.ask(fetches()))[0].offset == 5, "the commit was late, but not lost"

    in_virtual_time(story)


def test_an_assignment_is_rejected_if_the_followers_are_too_slow() -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host, host.partition(PARTITION_OF_G, isr=frozenset({1, 2})))
        await host.ask(joins(fresh="m"))
        await host.ask(joins("m"))
        asked_ms = host.clock.mono_ms()
        refused = await host.ask(syncs("m", 1, {"m": b"mine"}))
        assert refused == Synced(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        assert host.clock.mono_ms() - asked_ms == pytest.approx(5_000, abs=20)

    in_virtual_time(story)


def test_a_new_leader_responds_after_all_loaded_records_are_committed() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await host.ask(commits(5))
        host.groups.resign(PARTITION_OF_G)
        unsure = host.lead(partition.log, isr=frozenset({1, 2}), high_watermark=0)
        await load_partition(host, unsure)
        assert await host.ask(fetches()) == LOADING
        fetched(unsure, host)
        assert (await host.ask(fetches()))[0].offset == 5

    in_virtual_time(story)


def test_a_new_leader_below_min_isr_lists_groups_but_does_not_serve_stale_offsets() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await host.ask(commits(5))
        committed_end = partition.high_watermark
        await host.ask(commits(6))
        host.groups.resign(PARTITION_OF_G)
        alone = host.lead(partition.log, high_watermark=committed_end, min_insync_replicas=2)
        await load_partition(host, alone)
        assert [each[0] for each in await host.result_of(host.groups.read("g", ListGroups()))] == ["g"]
        assert await host.result_of(host.groups.read("g", fetches())) == LOADING
        assert await host.ask(commits(7)) == LOADING

    in_virtual_time(story)


def test_a_new_leader_with_enough_in_sync_replicas_does_not_serve_stale_offsets() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await host.ask(commits(5))
        host.groups.resign(PARTITION_OF_G)
        await load_partition(host, host.lead(partition.log, isr=frozenset({1, 2})))
        assert await host.result_of(host.groups.read("g", fetches())) == LOADING

    in_virtual_time(story)


def test_reelecting_the_current_leader_changes_nothing() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await a_member(host)
        waiting = host.groups.submit("g", joins("m"))
        host.groups.elect(partition, LeaderEpoch(7))
        assert (await host.result_of(waiting)).generation == 2

    in_virtual_time(story)


def test_a_recreated_partition_is_reloaded() -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host)
        await host.ask(commits(5))
        await load_partition(host, host.partition(PARTITION_OF_G))
        assert (await host.ask(fetches()))[0].offset == -1

    in_virtual_time(story)


def test_waiting_requests_are_rejected_when_leadership_is_lost() -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host)
        await host.ask(joins(fresh="m"))
        waiting = host.groups.submit("g", joins("m"))
        await asyncio.sleep(1)
        host.groups.resign(PARTITION_OF_G)
        assert await host.result_of(waiting) == Joined(ErrorCode.NOT_COORDINATOR)
        await asyncio.sleep(1_000)  # no timer of the old shard fires

    in_virtual_time(story)


def test_loading_stops_when_leadership_is_lost() -> None:
    async def story(host: CoordinatorHost) -> None:
        host.groups.elect(host.partition(PARTITION_OF_G), LeaderEpoch(0))
        host.groups.resign(PARTITION_OF_G)
        await asyncio.sleep(1)
        assert await host.ask(fetches()) == NOT_COORDINATOR

    in_virtual_time(story)


def test_a_stopped_coordinator_is_not_available() -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host)
        host.groups.close()
        assert await host.ask(fetches()) == NOT_AVAILABLE
        assert await host.result_of(host.groups.read_all(ListGroups())) == [NOT_AVAILABLE]
        host.groups.elect(host.partition(PARTITION_OF_G), LeaderEpoch(1))
        assert await host.ask(fetches()) == NOT_AVAILABLE

    in_virtual_time(story)


def test_a_record_of_an_unknown_type_is_skipped_with_a_warning(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = host.partition(PARTITION_OF_G)
        write(partition, host, (b"\x00\x63\x00", b"\x00\x00"))
        await load_partition(host, partition)
        assert (await host.ask(fetches()))[0].offset == -1

    in_virtual_time(story)
    assert "Ignored 1 records of unknown types" in caplog.text


def test_transactional_offsets_are_pending_until_the_marker_is_read() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await host.ask(commits(5))
        host.groups.resign(PARTITION_OF_G)
        key, value = record_of(partition)
        transaction = build_batch(
            [Record(0, 0, key, value)], producer_id=9, producer_epoch=0, transactional=True, base_sequence=0
        )
        partition.append(transaction, host.clock.now(), Origin.COORDINATOR, 1)
        again = await load_partition(host, host.lead(partition.log, high_watermark=partition.high_watermark))
        assert (await host.ask(fetches(stable=True)))[0].error is ErrorCode.UNSTABLE_OFFSET_COMMIT
        host.groups.resign(PARTITION_OF_G)
        marker = build_end_transaction(
            True, producer_id=9, producer_epoch=0, coordinator_epoch=0, timestamp=0
        )
        again.append(marker, host.clock.now(), Origin.COORDINATOR, 1)
        await load_partition(host, host.lead(partition.log, high_watermark=again.high_watermark))
        assert (await host.ask(fetches(stable=True)))[0].offset == 5

    in_virtual_time(story)


def test_groups_are_listed_from_all_partitions() -> None:
    async def story(host: CoordinatorHost) -> None:
        host.elect_all()
        await asyncio.sleep(0.1)
        names = [f"g{n}" for n in range(20)]
        for name in names:
            await host.ask(commits(group=name), name)
        responses = await host.result_of(host.groups.read_all(ListGroups()))
        assert len(responses) == 4
        listed = [group for of_shard in responses for group in of_shard]
        assert sorted(listed) == sorted(ListedGroup(name, "", "Empty", "classic") for name in names)

    in_virtual_time(story)


def test_offsets_of_a_deleted_topic_are_deleted_in_all_partitions() -> None:
    async def story(host: CoordinatorHost) -> None:
        host.elect_all()
        await asyncio.sleep(0.1)
        for name in ("g1", "g2", "g3"):
            await host.ask(commits(5, group=name), name)
        before = apply(host.image, TopicRecord(name="t", topic_id=Uuid(TOPIC_ID)))
        after = apply(before, RemoveTopicRecord(topic_id=Uuid(TOPIC_ID)))
        host.groups.on_metadata_changed(MetadataDelta(before, after, {"topics": {Uuid(TOPIC_ID)}}))
        await asyncio.sleep(0.1)
        for name in ("g1", "g2", "g3"):
            assert (await host.ask(fetches(group=name), name))[0].offset == -1

    in_virtual_time(story)


def test_member_sessions_time_out() -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host)
        await a_member(host)
        await asyncio.sleep(9.9)
        assert await host.ask(beats("m", 1)) is ErrorCode.NONE
        await asyncio.sleep(10.1)
        assert await host.ask(beats("m", 1)) is ErrorCode.UNKNOWN_MEMBER_ID

    in_virtual_time(story)


class WornDisk(MemoryDisk):
    """Fails after `writes` more writes to a log."""

    writes = 1_000_000

    def file(self, path: str) -> MemoryFile:
        return WornFile(self, path)


class WornFile(MemoryFile):
    def write(self, position: int, data: Buffer) -> None:
        disk = self._disk
        assert isinstance(disk, WornDisk)
        if self.path.endswith(".log"):
            if not disk.writes:
                raise OSError(5, "Input/output error")
            disk.writes -= 1
        super().write(position, data)


def test_nothing_changes_if_the_disk_fails() -> None:
    async def story(host: CoordinatorHost) -> None:
        disk = WornDisk()
        await load_partition(host, host.partition(PARTITION_OF_G, disk=disk))
        disk.writes = 0
        assert await host.ask(commits(5)) == NOT_COORDINATOR
        assert (await host.ask(fetches()))[0].offset == -1

    in_virtual_time(story)


def test_a_partition_is_reloaded_after_a_partial_append() -> None:
    async def story(host: CoordinatorHost) -> None:
        disk = WornDisk()
        partition = await load_partition(
            host, host.partition(PARTITION_OF_G, disk=disk, max_message_bytes=2_000)
        )
        disk.writes = 1
        asked = [commits(n, partition=n, metadata="x" * 500) for n in range(10)]
        responses = [host.groups.submit("g", each) for each in asked]
        assert {await host.result_of(response) for response in responses} == {NOT_COORDINATOR}
        disk.writes = 1_000
        await asyncio.sleep(0.1)
        responses = await host.ask(fetches(every=True))
        assert 0 < len(responses) == partition.log.log_end_offset < 10

    in_virtual_time(story)


def test_an_internal_error_fails_one_command_and_reloads_the_partition(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host)
        await a_member(host)
        await host.ask(commits(5, member_id="m", generation=1))
        with monkeypatch.context() as patch:
            patch.setattr(LeaveGroup, "decide", broken)
            assert await host.ask(leaves("m")) == CommandRefused(ErrorCode.UNKNOWN_SERVER_ERROR)
        await asyncio.sleep(0.1)
        assert await host.ask(beats("m", 1)) is ErrorCode.NONE
        assert (await host.ask(fetches()))[0].offset == 5

    in_virtual_time(story)
    assert "A coordinator invariant was violated" in caplog.text


def test_rebalances_are_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def story(host: CoordinatorHost) -> None:
        await load_partition(host)
        await a_member(host)

    caplog.set_level(logging.INFO)
    in_virtual_time(story)
    assert "Stabilized group g generation 1 with 1 members." in caplog.text


@pytest.mark.parametrize("codec", range(5))
def test_records_may_be_compressed(codec: int) -> None:
    async def story(host: CoordinatorHost) -> None:
        host.coordinators(replace(GroupsConfig(), offsets_topic_compression_codec=codec))
        partition = await load_partition(host)
        await host.ask(commits(5))
        assert [header.compression for header in headers(partition)] == [codec]
        host.groups.resign(PARTITION_OF_G)
        await load_partition(host, host.lead(partition.log, high_watermark=partition.high_watermark))
        assert (await host.ask(fetches()))[0].offset == 5

    in_virtual_time(story)


def test_a_log_that_ends_with_an_offset_gap_is_loaded() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = host.partition(PARTITION_OF_G)
        write(partition, host, encode_record(group_tombstone("x")), last_offset=40)
        assert partition.log.log_end_offset == 41
        await load_partition(host, partition)
        assert await host.ask(commits(5)) == DONE
        assert (await host.ask(fetches()))[0].offset == 5

    in_virtual_time(story)


def broken(*arguments: object) -> None:
    raise AssertionError("planted")


def headers(partition: Partition) -> list[BatchHeader]:
    return [header for _, header in batches(content(partition))]


def content(partition: Partition) -> bytes:
    log = partition.log
    found = log.read(Offset(0), 1 << 20, end_offset=log.log_end_offset, min_one_message=True)
    return found.file.read(found.position, found.length)


def record_of(partition: Partition) -> tuple[bytes, bytes | None]:
    """Return key and value of the last record."""
    data = content(partition)
    position, header = list(batches(data))[-1]
    *_, last = records(data, position, header)
    assert last.key is not None
    return last.key, last.value


def write(
    partition: Partition,
    host: CoordinatorHost,
    record: tuple[bytes, bytes | None],
    last_offset: int | None = None,
) -> None:
    batch = build_batch([Record(0, 0, *record)], last_offset=last_offset)
    partition.append(batch, host.clock.now(), Origin.COORDINATOR, 1)


def fetched(partition: Partition, host: CoordinatorHost) -> None:
    """Let the follower fetch everything."""
    partition.step(Fetched(2, -1, partition.log.log_end_offset, 0), host.clock.now())


def test_loading_stops_when_the_log_directory_fails() -> None:
    async def story(host: CoordinatorHost) -> None:
        host.elect_all()[PARTITION_OF_G].take_offline(host.clock.now())
        await asyncio.sleep(0.1)
        assert await host.ask(commits()) == NOT_COORDINATOR

    in_virtual_time(story)
