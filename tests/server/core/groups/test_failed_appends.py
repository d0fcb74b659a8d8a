"""When an append fails, the coordinator restores its earlier state and rejects the commands."""

import asyncio

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import Joined
from tests.server.core.groups.members import beats, commits, joins
from tests.server.core.groups.offsets_partition import (
    CoordinatorHost,
    in_virtual_time,
    set_min_insync_replicas,
)
from tests.server.core.groups.test_group_coordinators import NOT_AVAILABLE, a_member, load_partition


def test_earlier_requests_keep_waiting_after_a_failed_append() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await host.ask(joins(fresh="m"))
        waiting = host.groups.submit("g", joins("m"))
        await asyncio.sleep(0.1)
        set_min_insync_replicas(partition, 2)
        assert await host.ask(commits(5, group="other")) == NOT_AVAILABLE
        set_min_insync_replicas(partition, 1)
        assert (await host.result_of(waiting)).generation == 1

    in_virtual_time(story)


def test_newly_waiting_requests_are_rejected_after_a_failed_append() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await host.ask(joins(fresh="m"))
        set_min_insync_replicas(partition, 2)
        host.groups.submit("g", commits(5, group="other"))
        waiting = host.groups.submit("g", joins("m"))
        refused = await asyncio.wait_for(host.result_of(waiting), 1)
        assert refused == Joined(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        set_min_insync_replicas(partition, 1)
        again: Joined = await host.ask(joins("m"))
        assert again.generation == 1

    in_virtual_time(story)


def test_a_member_removal_is_retried_after_a_failed_append() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await a_member(host)
        set_min_insync_replicas(partition, 2)
        await asyncio.sleep(12)
        set_min_insync_replicas(partition, 1)
        await asyncio.sleep(1)
        assert await host.ask(beats("m", 1)) is ErrorCode.UNKNOWN_MEMBER_ID

    in_virtual_time(story)
