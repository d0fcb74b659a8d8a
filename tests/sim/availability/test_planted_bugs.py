"""Tests that the availability cases catch oversimplified, harmful versions of the rules."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

import pytest

from ottla.client.connecting.failure_detector import FailureDetector
from ottla.protocol import disk_reserve
from ottla.protocol.uuid import LOST_DIRECTORY
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.replication.disk_space import DirectorySpace, DiskSpace, LowSpace
from ottla.server.core.replication.election_guard import must_withhold
from ottla.server.core.replication.leader import LeaderReplica
from ottla.server.runtime.partitions.cleaning import Cleaner
from ottla.server.runtime.peers import directory_assignments
from ottla.server.runtime.peers.directory_assignments import DirectoryAssignments
from ottla.server.runtime.peers.disk_space_watch import DiskSpaceWatch
from ottla.server.runtime.peers.fencing_watch import FencingWatch
from tests.sim.availability import damaged_replicas, full_disks, hanging_disks, lost_nodes, silent_brokers
from tests.sim.availability.cases import CASES
from tests.sim.planted.planting import Plant, all_of, instead

pytestmark = pytest.mark.integration
_slow = partial(pytest.param, marks=pytest.mark.slow)


def a_leader_steps_down_although_no_follower_is_ahead() -> Plant:
    return instead(LeaderReplica, "followers_are_ahead", lambda *_: True)


def a_broker_takes_silence_for_a_response() -> Plant:
    listed_by = FencingWatch._listed_by

    async def guess(self: FencingWatch, broker_id: int) -> set[int]:
        return await listed_by(self, broker_id) or {broker_id}

    return instead(FencingWatch, "_listed_by", guess)


def the_reserve_is_a_share_of_the_volume() -> Plant:
    def update(self: DiskSpace, broker: int, directories: Sequence[DirectorySpace]) -> None:
        (space,) = directories
        reserve = 80 * 2**30 // 20
        if full_disks.VOLUME_BYTES < space.free_bytes < reserve:  # the case has enlarged the volume
            self.low_space[broker] = {space.path: LowSpace(space, reserve)}

    return instead(DiskSpace, "update", update)


def a_leader_looks_only_at_its_own_disk() -> Plant:
    async def ask(*_: object) -> None:
        return None

    return instead(DiskSpaceWatch, "_ask", ask)


def the_cleaner_ignores_the_free_space() -> Plant:
    async def measure_room(self: Cleaner, _: object) -> None:
        self._room_bytes = 2**40

    return instead(Cleaner, "_measure_room", measure_room)


def the_reserve_is_at_most_1_gib() -> Plant:
    return instead(disk_reserve, "RESERVE_BYTES_MAX", 2**30)


def the_cleaner_uses_nine_tenths_of_a_smaller_reserve() -> Plant:
    measure_half = Cleaner._measure_room

    async def measure_room(self: Cleaner, log: PartitionLog) -> None:
        await measure_half(self, log)
        self._room_bytes = 2 * self._room_bytes * 9 // 10

    return all_of(the_reserve_is_at_most_1_gib(), instead(Cleaner, "_measure_room", measure_room))


def a_broker_is_spared_whenever_another_is_in_sync() -> Plant:
    return instead(
        DiskSpace, "_can_spare_one", lambda self, leader: len(self.low_space) == 1 and len(leader.isr) > 1
    )


def reports_are_slower_than_heartbeats() -> Plant:
    send = DirectoryAssignments._send

    async def send_later(self: DirectoryAssignments) -> None:
        await asyncio.sleep(0.5)
        await send(self)

    return instead(DirectoryAssignments, "_send", send_later)


def a_shortened_replica_is_reported_after_the_unfencing() -> Plant:
    return all_of(
        reports_are_slower_than_heartbeats(),
        instead(DirectoryAssignments, "wait_until_withheld", lambda _: asyncio.sleep(0)),
    )


def a_replica_is_released_if_all_are_withheld() -> Plant:
    def withhold(broker: int, partition: PartitionRegistration, brokers: BrokersImage, **facts: bool) -> bool:
        are_all_withheld = set(partition.directories) == {LOST_DIRECTORY}
        return not are_all_withheld and must_withhold(broker, partition, brokers, **facts)

    return instead(directory_assignments, "must_withhold", withhold)


def a_client_aborts_without_asking() -> Plant:
    return instead(FailureDetector, "add", lambda self, node, _: self._leave({node.id}))


@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("bug", "story"),
    [
        (a_leader_steps_down_although_no_follower_is_ahead, hanging_disks.the_disks_of_all_brokers_hang),
        (a_broker_takes_silence_for_a_response, lost_nodes.the_quorum_is_lost),
        (the_reserve_is_a_share_of_the_volume, full_disks.other_files_fill_96_percent_of_80_gib),
        (a_leader_looks_only_at_its_own_disk, full_disks.the_disks_of_the_followers_fill_first),
        (the_cleaner_ignores_the_free_space, full_disks.compaction_would_need_more_room_than_full_disks_have),
        (
            a_shortened_replica_is_reported_after_the_unfencing,
            damaged_replicas.a_bit_flips_in_the_last_leader,
        ),
        (a_client_aborts_without_asking, silent_brokers.a_broker_is_slow),
        _slow(the_reserve_is_at_most_1_gib, full_disks.compaction_copies_a_full_segment_within_the_reserve),
        _slow(
            the_cleaner_uses_nine_tenths_of_a_smaller_reserve,
            full_disks.a_producer_needs_the_room_that_compaction_could_use,
        ),
        _slow(
            a_broker_is_spared_whenever_another_is_in_sync,
            full_disks.a_second_disk_fills_while_a_node_is_stopped,
        ),
        _slow(
            a_replica_is_released_if_all_are_withheld,
            damaged_replicas.an_empty_replica_is_the_last_to_be_withheld,
        ),
    ],
)
def test_a_case_catches_a_planted_bug(
    bug: Callable[[], Plant], story: Callable[[Any], Awaitable[None]]
) -> None:
    *_, case = (case for case in CASES if case.story is story)

    def judge_with_eight_seeds() -> None:
        for seed in range(1, 9):
            case.judge(seed)

    with bug(), pytest.raises(AssertionError):
        judge_with_eight_seeds()


def test_a_slow_report_of_a_shortened_replica_is_harmless() -> None:
    (case,) = (case for case in CASES if case.story is damaged_replicas.a_bit_flips_in_the_last_leader)
    with reports_are_slower_than_heartbeats():
        case.judge(seed=1)
