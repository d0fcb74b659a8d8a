"""Tests for `ottla groups delete --abandoned`."""

import asyncio
import json
from base64 import b64encode

import pytest

from ottla.cli.commands.groups.changes import delete_abandoned
from ottla.cli.main import run
from ottla.cli.targets.addresses import resolve_target
from ottla.cli.workflows.confirmation import Confirmation
from ottla.client import Topic
from ottla.client.admin import Admin
from ottla.client.administering.groups import alter_offsets
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.topics import create_topic
from ottla.overview.abandoned_groups import delete_abandoned_groups, find_abandoned_groups
from ottla.overview.groups import fetch_groups
from ottla.sim.streams.process import SimProcess
from ottla.streams import App
from ottla.streams.topology.offset_metadata import OffsetMetadata
from ottla.testing import broker
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster
from tests.sim.test_abandoned_groups import member, pass_days

pytestmark = pytest.mark.integration

_SETTINGS = {"share.coordinator.state.topic.num.partitions": "1", "offsets.topic.num.partitions": "3"}


async def existing(cluster: SmallCluster) -> list[str]:
    return [group.listing.id for group in (await fetch_groups(cluster.client, None)).groups]


def confirmation(*, dry_run: bool = False, as_json: bool = False) -> Confirmation:
    target = resolve_target({"bootstrap_server": "node-1:9092"})
    return Confirmation(target, dry_run=dry_run, yes=True, as_json=as_json)


def test_only_groups_that_were_unused_for_a_week_are_deleted_and_a_preview_deletes_none(
    capsys: pytest.CaptureFixture[str],
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(1)
        for kind in ("classic", "consumer", "share"):
            async with member(cluster, kind, group=kind) as consumer:
                assert await consumer.poll(timeout_ms=30_000)
                await consumer.commit()
        await alter_offsets(cluster.client, "franz", {ORDERS: CommittedOffset(1, metadata="kgo-5f0c-4a1e")})
        await pass_days(cluster, 8)
        await alter_offsets(cluster.client, "recent", {ORDERS: 1})

        assert await delete_abandoned(confirmation(dry_run=True, as_json=True), cluster.client) == 0
        assert json.loads(capsys.readouterr().out)["groups"] == ["classic", "consumer", "franz", "share"]
        assert len(await existing(cluster)) == 5

        assert await delete_abandoned(confirmation(), cluster.client) == 0
        assert "Groups deleted: 4." in capsys.readouterr().out
        assert await existing(cluster) == ["recent"]

    in_a_cluster(check, _SETTINGS)


def test_the_groups_of_connectors_and_streams_applications_are_kept() -> None:
    commits = {
        "connect-lab": "",
        "java-streams": b64encode(b"\x02" + bytes(12)).decode(),
        "old-java-streams": b64encode(b"\x01" + bytes(8)).decode(),
        "ottla-streams": OffsetMetadata().encode()[0],
        "reset-streams": "",
    }

    async def check(cluster: SmallCluster) -> None:
        await cluster.client.call(create_topic("reset-streams-beds-changelog", 1, 1))
        async with Admin(**cluster.members.settings("operator")) as admin:
            for group, metadata in commits.items():
                await admin.alter_group_offsets(group, {ORDERS: CommittedOffset(0, metadata=metadata)})
        await pass_days(cluster, 8)
        assert await find_abandoned_groups(cluster.client) == ({}, list(commits))

    in_a_cluster(check, _SETTINGS)


def test_the_group_of_a_stateless_streams_application_is_kept() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.client.call(create_topic("copies", 1, 3))
        await cluster.produce(1)
        app = App("copy", **cluster.members.settings("application"))
        app.stream(Topic(ORDERS.topic, value=str)).to(Topic("copies", value=str))
        process = SimProcess(cluster.world, "application", app.topology, app.settings, cluster.world.wall_s)
        await asyncio.sleep(10)
        await process.stop()
        await asyncio.sleep(60)  # for its session to end
        await pass_days(cluster, 8)
        assert await find_abandoned_groups(cluster.client) == ({}, ["copy"])

    in_a_cluster(check, _SETTINGS)


def test_a_group_that_ran_after_the_preview_is_not_deleted() -> None:
    async def check(cluster: SmallCluster) -> None:
        for group in ("gone", "monthly"):
            await alter_offsets(cluster.client, group, {ORDERS: 0})
        await pass_days(cluster, 8)
        previewed = (await find_abandoned_groups(cluster.client)).deletable
        await alter_offsets(cluster.client, "monthly", {ORDERS: 0})

        failures = await delete_abandoned_groups(cluster.client, previewed)
        assert failures == {"monthly": "It is no longer abandoned."}
        assert await existing(cluster) == ["monthly"]

    in_a_cluster(check, _SETTINGS)


def test_more_groups_than_fit_in_one_request_are_deleted() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.coordinator("first")
        await asyncio.gather(*(alter_offsets(cluster.client, f"g{n}", {ORDERS: 0}) for n in range(250)))
        await pass_days(cluster, 8)
        assert await delete_abandoned(confirmation(), cluster.client) == 0
        assert await existing(cluster) == []

    in_a_cluster(check, {"offsets.topic.num.partitions": "1"})


def test_the_command_takes_either_a_group_or_the_option(capsys: pytest.CaptureFixture[str]) -> None:
    with broker() as kafka:
        assert run(["groups", "delete", "--abandoned", kafka.bootstrap]) == 0
        assert "Groups deleted: 0." in capsys.readouterr().out
        assert run(["groups", "delete", "ward", "--abandoned", kafka.bootstrap]) == 2
        assert run(["groups", "delete", "--bootstrap-server", kafka.bootstrap]) == 2
