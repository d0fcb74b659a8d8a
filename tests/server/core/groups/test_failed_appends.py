"""Failed appends: the earlier state is restored, and the commands are refused."""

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


def test_earlier_requests_still_wait_after_a_failed_append() -> None:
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


def test_requests_that_started_to_wait_are_refused_after_a_failed_append() -> None:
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


def test_a_member_whose_removal_could_not_be_written_is_removed_a_little_later() -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = await load_partition(host)
        await a_member(host)
        set_min_insync_replicas(partition, 2)
        await asyncio.sleep(12)
        set_min_insync_replicas(partition, 1)
        await asyncio.sleep(1)
        assert await host.ask(beats("m", 1)) is ErrorCode.UNKNOWN_MEMBER_ID

    in_virtual_time(story)
