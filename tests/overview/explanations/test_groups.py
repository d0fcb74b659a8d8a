"""Tests for explaining why a group isn't making progress and why it rebalanced."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from ottla.client.administering.groups import alter_offsets
from ottla.client.administering.offsets import delete_before
from ottla.client.consumer import Consumer
from ottla.client.core.admin.topics import create_partitions, create_topic
from ottla.client.producer import Producer
from ottla.client.runtime.ports import wall_ms
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.questions import explain_cluster, explain_group, explain_topic
from ottla.overview.findings import Severity
from ottla.protocol.wire.messages import streams_group_heartbeat_request as streams
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from tests.overview.explanations.situations import Verify, committed, explained, member, open_transaction
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


async def write_old(cluster: SmallCluster, count: int, partition: int = 0) -> None:
    """Write records that are an hour old, which is cheaper than waiting."""
    async with Producer(**cluster.members.settings("writer")) as producer:
        old_ms = wall_ms() - 3_600_000
        sends = [
            producer.send(ORDERS.topic, b"x", partition=partition, timestamp_ms=old_ms) for _ in range(count)
        ]
        await asyncio.gather(*sends)


@pytest.mark.parametrize(
    ("offset", "deleted", "cause"),
    [(5, 0, "caught-up"), (2, 0, "no-members"), (2, 4, "records-deleted"), (9, 0, "offset-beyond-end")],
)
def test_the_explanation_for_an_empty_group_depends_on_its_offset(
    commands_work: Verify, offset: int, deleted: int, cause: str
) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=5, offset=offset)
        await delete_before(cluster.client, {ORDERS: deleted})
        return await explain_group(cluster.client, "ward")

    commands_work(explained(situation, cause))


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_member_that_commits_nothing_is_named_with_its_next_record(
    commands_work: Verify, protocol: str
) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await write_old(cluster, 5)
        await alter_offsets(cluster.client, "ward", {ORDERS: 2})
        await stack.enter_async_context(member(cluster, group_protocol=protocol))
        return await explain_cluster(cluster.client)

    found = explained(situation, "member-stuck")
    assert found.answer.startswith("The member reader on ")
    assert found.suggestions[0].command[-4:] == ("--offset", "2", "--max-messages", "1")
    commands_work(found)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("leaves", [True, False])
def test_a_service_in_a_crash_loop_is_consistently_reported_as_stalled(protocol: str, leaves: bool) -> None:
    async def crash_loop(cluster: SmallCluster, stop: asyncio.Event) -> None:
        while not stop.is_set():
            async with member(cluster, group_protocol=protocol) as consumer:
                await asyncio.sleep(1.5)
                await consumer.close(leave=leaves)
            await asyncio.sleep(1.5)

    async def check(cluster: SmallCluster) -> None:
        await write_old(cluster, 5)
        await alter_offsets(cluster.client, "ward", {ORDERS: 2})
        stop = asyncio.Event()
        service = asyncio.create_task(crash_loop(cluster, stop))
        for _ in range(3):
            await asyncio.sleep(1)
            worst, *_others = await explain_group(cluster.client, "ward")
            assert (worst.question, worst.severity) == (
                "Why is the group ward not advancing?",
                Severity.WARNING,
            )
        stop.set()
        await service

    in_a_cluster(check)


def test_a_stopped_static_member_is_not_mistaken_for_a_rebalance(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=5, offset=2)
        async with member(cluster, group_instance_id="ward-1"):
            pass
        return await explain_group(cluster.client, "ward")

    found = explained(situation, "member-stopped")
    assert found.answer.startswith("Static members have shut down: ward-1.")
    commands_work(found)


def test_groups_without_members_share_one_explanation(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=5, offset=2)
        await alter_offsets(cluster.client, "x-ray", {ORDERS: 4})
        return await explain_cluster(cluster.client)

    found = explained(situation, "no-members")
    assert found.question == "Why are the groups ward, x-ray not advancing?"
    assert found.evidence[1] == "x-ray: It has no members, and 1 record is waiting."
    commands_work(found)


def test_recent_uncommitted_records_are_not_a_problem() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=5, offset=2)
        await stack.enter_async_context(member(cluster))
        return await explain_group(cluster.client, "ward")

    assert explained(situation, "waiting").severity is None


def test_a_group_that_never_commits_has_an_unknown_lag() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await cluster.produce(1)
        await stack.enter_async_context(member(cluster))
        return await explain_group(cluster.client, "ward")

    assert explained(situation, "no-commits").severity is None


@pytest.mark.parametrize(("has_offset", "severity"), [(False, Severity.UNKNOWN), (True, Severity.INFO)])
def test_restarts_have_unknown_severity_if_the_group_has_never_committed(
    *, has_offset: bool, severity: Severity
) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await (committed(cluster, records=1, offset=1) if has_offset else cluster.produce(1))
        for _restart in range(3):
            async with member(cluster):
                pass
        return await explain_group(cluster.client, "ward")

    assert explained(situation, "member-left").severity is severity


@pytest.mark.parametrize(("written", "cause"), [(0, "advancing"), (5, "too-slow")])
def test_read_and_write_rates_are_compared(written: int, cause: str) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await write_old(cluster, 5)
        await alter_offsets(cluster.client, "ward", {ORDERS: 1})
        consumer = await stack.enter_async_context(member(cluster))
        explaining = asyncio.ensure_future(explain_group(cluster.client, "ward"))
        await asyncio.sleep(0.5)
        await cluster.produce(written)
        await consumer.commit({ORDERS: 3})
        return await explaining

    assert f"processed 2 records, and {written} were written" in explained(situation, cause).evidence[0]


def test_an_unassigned_new_partition_is_explained(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await stack.enter_async_context(member(cluster, group_protocol="classic"))
        await cluster.client.call(create_partitions({ORDERS.topic: 2}))
        await write_old(cluster, 1, partition=1)
        return await explain_topic(cluster.client, ORDERS.topic)

    found = explained(situation, "no-owner")
    assert found.answer.startswith("No member reads orders-1.")
    commands_work(found)


@pytest.mark.parametrize(("exists", "cause"), [(False, "topic-missing"), (True, "topic-abandoned")])
def test_a_member_subscribed_to_another_topic_is_explained(
    commands_work: Verify, exists: bool, cause: str
) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=5, offset=2)
        if exists:
            await cluster.client.call(create_topic("oders", 1, 3))
        consumer = Consumer("oders", group_id="ward", **cluster.members.settings("reader"))
        await (await stack.enter_async_context(consumer)).poll(timeout_ms=2_000)
        return await explain_group(cluster.client, "ward")

    commands_work(explained(situation, cause, auto_create_topics_enable="false"))


def test_a_group_blocked_by_an_open_transaction_is_explained() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=2, offset=2)
        await stack.enter_async_context(open_transaction(cluster))
        await stack.enter_async_context(member(cluster, isolation_level="read_committed"))
        await asyncio.sleep(5)
        return await explain_group(cluster.client, "ward")

    assert (
        "The producer billing has had a transaction open" in explained(situation, "transaction-open").answer
    )


def test_a_group_blocked_by_an_offline_partition_is_explained(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_topic("single", assignment={0: [4]}))
        await alter_offsets(cluster.client, "ward", {ORDERS._replace(topic="single"): 0})
        await cluster.members.brokers[2].stop()
        await asyncio.sleep(1)
        return await explain_group(cluster.client, "ward")

    assert explained(situation, "partition-offline").suggestions[0].command[:3] == (
        "status",
        "topic",
        "single",
    )


def test_a_group_has_no_coordinator_while_its_offsets_partition_is_offline(
    commands_work: Verify,
) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await committed(cluster, records=1, offset=0)
        await (await cluster.coordinator("ward")).stop()
        assert "groups-missing" in [each.cause for each in await explain_cluster(cluster.client)]
        return await explain_group(cluster.client, "ward")

    commands_work(explained(situation, "no-coordinator", offsets_topic_replication_factor="1"))


def test_a_group_cannot_commit_while_the_offsets_topic_lacks_replicas() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await stack.enter_async_context(member(cluster))
        coordinator = await cluster.coordinator("ward")
        follower = next(each for each in cluster.brokers if each is not coordinator)
        await follower.stop()
        stack.push_async_callback(follower.start)
        return await explain_group(cluster.client, "ward")

    assert explained(situation, "commits-refused", min_insync_replicas="3").severity is Severity.CRITICAL


def test_the_explanation_names_the_member_that_is_holding_up_a_rebalance() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_partitions({ORDERS.topic: 2}))
        vanished = await stack.enter_async_context(member(cluster, group_protocol="consumer"))
        await vanished.close(leave=False)
        await stack.enter_async_context(member(cluster, group_protocol="consumer"))
        return await explain_group(cluster.client, "ward")

    assert "has yet to release orders-" in explained(situation, "rebalancing").evidence[0]


@pytest.mark.parametrize(("times", "severity"), [(1, None), (3, Severity.WARNING)])
def test_slow_processing_is_still_reported_as_the_cause_after_the_member_rejoins(
    commands_work: Verify, times: int, severity: Severity | None
) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await cluster.produce(1)
        slow = member(
            cluster, group_protocol="classic", max_poll_interval_ms=1_000, heartbeat_interval_ms=500
        )
        consumer = await stack.enter_async_context(slow)
        for _ in range(times):
            await asyncio.sleep(2)
            assert await consumer.poll(timeout_ms=2_000)
        return await explain_group(cluster.client, "ward")

    found = explained(situation, "slow-processing")
    assert found.severity is severity
    assert len(found.evidence) == 2 * times + 1
    commands_work(found)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.slow
@pytest.mark.parametrize(("leaves", "cause"), [(True, "member-left"), (False, "session-expired")])
def test_a_member_that_left_is_distinguished_from_one_that_vanished(
    protocol: str, leaves: bool, cause: str
) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        timeout = {"session_timeout_ms": 6_000} if protocol == "classic" else {}
        consumer = await stack.enter_async_context(member(cluster, group_protocol=protocol, **timeout))
        await consumer.close(leave=leaves)
        await asyncio.sleep(0 if leaves else 7)
        return await explain_group(cluster.client, "ward")

    explained(
        situation,
        cause,
        group_consumer_min_session_timeout_ms="6000",
        group_consumer_session_timeout_ms="6000",
    )


@pytest.mark.parametrize(("grows", "cause"), [(False, "member-joined"), (True, "topics-changed")])
def test_a_rebalance_without_a_failure_is_not_a_problem(grows: bool, cause: str) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await stack.enter_async_context(member(cluster, group_protocol="consumer"))
        if grows:
            await cluster.client.call(create_partitions({ORDERS.topic: 2}))
            await asyncio.sleep(6)
        return await explain_group(cluster.client, "ward")

    assert explained(situation, cause).severity is None


def test_a_subscription_change_is_reported_as_the_rebalance_cause() -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_topic("bills", 1, 3))
        coordinator = await cluster.coordinator("ward")
        beat = ConsumerGroupHeartbeatRequest(
            group_id="ward",
            member_id="m",
            rebalance_timeout_ms=1_000,
            subscribed_topic_names=[ORDERS.topic],
            topic_partitions=[],
        )
        beat.member_epoch = (await cluster.ask(coordinator, beat)).member_epoch
        beat.subscribed_topic_names = ["bills"]
        await cluster.ask(coordinator, beat)
        return await explain_group(cluster.client, "ward")

    explained(situation, "subscription-changed")


def test_holding_a_partition_too_long_is_reported_as_the_rebalance_cause() -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_partitions({ORDERS.topic: 2}))
        coordinator, epochs = await cluster.coordinator("ward"), []
        for name in ("slow", "new"):
            join = ConsumerGroupHeartbeatRequest(
                group_id="ward",
                member_id=name,
                rebalance_timeout_ms=1_000,
                subscribed_topic_names=[ORDERS.topic],
                topic_partitions=[],
            )
            epochs.append((await cluster.ask(coordinator, join)).member_epoch)
            await asyncio.sleep(1.5)
        beat = ConsumerGroupHeartbeatRequest(group_id="ward", member_id="slow", member_epoch=epochs[0])
        await cluster.ask(coordinator, beat)
        await asyncio.sleep(2)
        return await explain_group(cluster.client, "ward")

    explained(situation, "rebalance-timeout")


def test_an_application_joining_topics_with_different_partition_counts_is_not_ready(
    commands_work: Verify,
) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_topic("bills", 2, 3))
        joined = streams.Subtopology(
            subtopology_id="0",
            source_topics=["bills", ORDERS.topic],
            copartition_groups=[streams.CopartitionGroup(source_topics=[0, 1])],
        )
        join = streams.StreamsGroupHeartbeatRequest(
            group_id="ward",
            member_id="m",
            process_id="p",
            rebalance_timeout_ms=1_000,
            topology=streams.Topology(subtopologies=[joined]),
            active_tasks=[],
            standby_tasks=[],
            warmup_tasks=[],
        )
        assert not (await cluster.ask(await cluster.coordinator("ward"), join)).error_code
        return await explain_group(cluster.client, "ward")

    commands_work(explained(situation, "topics-not-ready"))
