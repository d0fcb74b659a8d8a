"""A check that times out makes `ottla status` exit with code 1, although all brokers seem healthy."""

import asyncio
from collections.abc import Callable

import pytest

from ottla.cli.commands.status.report import Report
from ottla.cli.commands.status.subjects import cluster_reports, group_reports, topic_reports
from ottla.cli.terminal.output import EXIT_UNKNOWN, render
from ottla.client.administering.groups import alter_offsets
from ottla.client.producer import Producer
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_offsets_request import ListOffsetsRequest
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest
from ottla.sim.loop import current_host
from ottla.sim.pipe import SimPipe
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

Matcher = Callable[[bytes], bool]


def requests_of(api_key: int) -> Matcher:
    return lambda frame: int.from_bytes(frame[4:6]) == api_key


def delay(cluster: SmallCluster, matches: Matcher) -> None:
    """Hold the matching requests from this machine, as a busy broker would."""
    host = current_host()

    def hold(pipe: SimPipe, frame: bytes) -> None:
        if pipe.host == host and pipe.peer is not None and matches(frame):
            pipe.peer.pause_reading()

    cluster.world.network.on_write = hold


async def with_groups(cluster: SmallCluster) -> None:
    await cluster.produce(1)
    for number in range(30):
        await alter_offsets(cluster.client, f"group-{number}", {ORDERS: 1})


def assert_is_unknown(report: Report, reason: str) -> None:
    printed = " ".join(render(report.screen()).split())
    assert report.exit_code == EXIT_UNKNOWN
    assert reason in printed
    assert "no problems" not in printed.lower()
    assert len(report.explanations) <= 2


def test_a_cluster_that_answers_everything_has_no_problems() -> None:
    async def check(cluster: SmallCluster) -> None:
        await with_groups(cluster)
        report = await anext(cluster_reports(cluster.client))
        assert report.exit_code == 0
        assert "No problems found." in render(report.screen())
        assert (await anext(group_reports(cluster.client, "group-0"))).exit_code == 0
        assert (await anext(topic_reports(cluster.client, ORDERS.topic))).exit_code == 0

    in_a_cluster(check)


@pytest.mark.parametrize(
    ("matches", "reason"),
    [
        (requests_of(ListGroupsRequest.KEY), "can't list their groups"),
        (requests_of(OffsetFetchRequest.KEY), "did not describe 30 groups in time"),
        (lambda frame: b"process.roles" in frame, "did not report its settings in time"),
    ],
    ids=["group list", "group offsets", "broker settings"],
)
def test_a_check_that_times_out_is_unknown(matches: Matcher, reason: str) -> None:
    async def check(cluster: SmallCluster) -> None:
        await with_groups(cluster)
        delay(cluster, matches)
        assert_is_unknown(await anext(cluster_reports(cluster.client)), reason)

    in_a_cluster(check)


def committed_offset_lookups(frame: bytes) -> bool:
    """Match the consumers' ListOffsets requests with `read_committed`."""
    return requests_of(ListOffsetsRequest.KEY)(frame) and b"\x00\xff\xff\xff\xff\x01" in frame[:64]


def test_transactions_that_could_not_be_checked_are_unknown() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(1)
        delay(cluster, committed_offset_lookups)
        for reports in (cluster_reports(cluster.client), topic_reports(cluster.client, ORDERS.topic)):
            report = await anext(reports)
            assert_is_unknown(report, "stable offset of orders-0")
            assert "No open transaction" not in render(report.screen())

    in_a_cluster(check)


def test_a_group_whose_lag_could_not_be_read_is_unknown() -> None:
    async def check(cluster: SmallCluster) -> None:
        await with_groups(cluster)
        delay(cluster, requests_of(ListOffsetsRequest.KEY))
        assert_is_unknown(await anext(group_reports(cluster.client, "group-0")), "The cause is unknown")

    in_a_cluster(check)


def test_a_backup_status_that_could_not_be_read_is_unknown() -> None:
    async def check(cluster: SmallCluster) -> None:
        async with Producer(**cluster.members.settings("writer")) as producer:
            await producer.send("_backup-status", "no status")
        await asyncio.sleep(1)
        assert_is_unknown(await anext(cluster_reports(cluster.client)), "The age of the backup is unknown")

    in_a_cluster(check)
