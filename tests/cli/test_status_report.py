"""Tests for what `ottla status` prints about a cluster with a stopped broker."""

import pytest

from ottla.cli.commands.status.subjects import cluster_reports
from ottla.cli.terminal.output import EXIT_PROBLEMS, render
from ottla.client.core.admin.topics import create_topic
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


def test_a_stopped_broker_is_reported_once_as_the_cause() -> None:
    async def check(cluster: SmallCluster) -> None:
        for factor in (1, 2, 3):
            await cluster.client.call(create_topic(f"factor-{factor}", 3, factor))
        await cluster.coordinator("ward")
        await cluster.members.brokers[2].stop()
        report = await anext(cluster_reports(cluster.client))
        printed = render(report.screen())
        assert report.exit_code == EXIT_PROBLEMS
        assert printed.count("is fenced") == 1
        assert len(printed.splitlines()) < 20

    in_a_cluster(check)
