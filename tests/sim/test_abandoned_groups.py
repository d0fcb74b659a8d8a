"""Tests that a group which has been unused for a week becomes a hint, and that no other group does."""

import asyncio
from typing import Any

import pytest

from ottla.client.admin import Admin
from ottla.client.consumer import Consumer
from ottla.client.producer import Producer
from ottla.client.share_consumer import ShareConsumer
from ottla.console.pages import metrics
from ottla.console.watching.snapshot import Snapshot
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.explanations.questions import explain_cluster
from ottla.overview.findings import Severity
from ottla.overview.groups import fetch_groups
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_SETTINGS = {"share.coordinator.state.topic.num.partitions": "1"}
_KINDS = ["classic", "consumer", "share"]


def member(
    cluster: SmallCluster, kind: Any, *topics: str, group: str = "billing"
) -> Consumer | ShareConsumer:
    settings = {"group_id": group, **cluster.members.settings("member")}
    if kind == "share":
        return ShareConsumer(ORDERS.topic, **settings)
    return Consumer(topics or ORDERS.topic, group_protocol=kind, **settings)


async def pass_days(cluster: SmallCluster, days: float) -> None:
    for machine in cluster.members.machines:
        machine.clock_error_s += days * 86_400
    await asyncio.sleep(1)


async def restart_brokers(cluster: SmallCluster) -> None:
    for broker in cluster.members.brokers:
        await broker.stop()
        await broker.start()
        await asyncio.sleep(5)


async def abandoned(cluster: SmallCluster) -> tuple[bool, set[str]]:
    """Return what is abandoned, after checking that the console reports the lag of everything else."""
    (group,) = (await fetch_groups(cluster.client, "billing")).groups
    snapshot = Snapshot(0, await fetch_cluster(cluster.client), (), {}, {"billing": group})
    families = {family.name: family for family in metrics._families(snapshot)}
    alerting = {labels["topic"] for labels, _ in families["kafka_consumergroup_lag"].samples}

    with_lag = {name.topic for name, progress in group.partitions.items() if progress.lag is not None}
    assert alerting == (set() if group.is_abandoned else with_lag - group.abandoned_topics)
    return group.is_abandoned, set(group.abandoned_topics)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("kind", _KINDS)
def test_the_week_starts_when_the_last_member_leaves_however_old_its_last_commit_is(
    kind: str, restarts: bool
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(1)
        async with member(cluster, kind) as consumer:
            assert await consumer.poll(timeout_ms=30_000)
            await consumer.commit()
        async with member(cluster, kind) as consumer:
            assert not await consumer.poll(timeout_ms=10_000)
            await pass_days(cluster, 30)
            assert await abandoned(cluster) == (False, set())

        for days, expected in ((6.9, False), (0.2, True)):
            await pass_days(cluster, days)
            if restarts:
                await restart_brokers(cluster)
            assert await abandoned(cluster) == (expected, set())

        async with member(cluster, kind) as consumer:
            assert not await consumer.poll(timeout_ms=10_000)
            assert await abandoned(cluster) == (False, set())

    in_a_cluster(check, _SETTINGS)


def test_a_consumer_that_commits_without_joining_is_abandoned_a_week_after_its_last_commit() -> None:
    async def check(cluster: SmallCluster) -> None:
        async with Admin(**cluster.members.settings("flink")) as admin:
            for _ in range(2):
                await admin.alter_group_offsets("billing", {ORDERS: 0})
                await pass_days(cluster, 6)
                assert await abandoned(cluster) == (False, set())
        await pass_days(cluster, 2)
        assert await abandoned(cluster) == (True, set())

    in_a_cluster(check)


@pytest.mark.parametrize("kind", ["classic", "consumer"])
def test_a_topic_that_a_running_group_stopped_reading_is_abandoned_after_a_week(kind: str) -> None:
    async def check(cluster: SmallCluster) -> None:
        async with Producer(**cluster.members.settings("writer")) as producer:
            await producer.send("old", b"x")
        async with member(cluster, kind, "old") as consumer:
            assert await consumer.poll(timeout_ms=30_000)
            await consumer.commit()

        async with member(cluster, kind) as consumer:
            await consumer.poll(timeout_ms=10_000)
            await pass_days(cluster, 6)
            assert await abandoned(cluster) == (False, set())
            await pass_days(cluster, 2)
            assert await abandoned(cluster) == (False, {"old"})

    in_a_cluster(check)


@pytest.mark.parametrize(
    ("groups", "argument"), [(["billing"], "billing"), (["billing", "x"], "--abandoned")]
)
def test_status_shows_abandoned_groups_as_one_hint_with_the_command_that_deletes_them(
    groups: list[str], argument: str
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(3)
        async with Admin(**cluster.members.settings("operator")) as admin:
            for group in groups:
                await admin.alter_group_offsets(group, {ORDERS: 1})
        await pass_days(cluster, 8)

        (hint,) = await explain_cluster(cluster.client)
        assert (hint.cause, hint.severity) == ("abandoned", Severity.INFO)
        command = hint.suggestions[0].command
        assert (*command[:3], command[4]) == ("groups", "delete", "--bootstrap-server", argument)

    in_a_cluster(check)


def test_deleted_jobs_stay_a_problem_until_the_workers_move_to_another_topic() -> None:
    async def problems(cluster: SmallCluster) -> tuple[list[str], list[str]]:
        """Return the problems that `status` and the console report."""
        explained = await explain_cluster(cluster.client)
        (group,) = (await fetch_groups(cluster.client, "billing")).groups
        snapshot = Snapshot(0, await fetch_cluster(cluster.client), (), {}, {"billing": group})
        causes = [explanation.cause for explanation in explained if explanation.counts_for_cluster]
        return causes, [finding.what for finding in snapshot.findings]

    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(1)
        async with member(cluster, "share") as consumer:
            assert await consumer.poll(timeout_ms=30_000)
            await consumer.commit()
        await cluster.produce(2)
        assert await problems(cluster) == ([], [])

        async with Admin(**cluster.members.settings("operator")) as admin:
            await admin.delete_records({ORDERS: 3})
        in_console = "Jobs were deleted before the share group billing finished them."
        assert await problems(cluster) == (["records-deleted"], [in_console])

        await pass_days(cluster, 8)
        assert await problems(cluster) == (["records-deleted"], [in_console])

        async with Producer(**cluster.members.settings("writer")) as producer:
            await producer.send("other", b"x")
        async with ShareConsumer("other", **cluster.members.settings("worker"), group_id="billing") as moved:
            await moved.poll(timeout_ms=30_000)
            assert await problems(cluster) == ([], [])

    in_a_cluster(check, _SETTINGS)
