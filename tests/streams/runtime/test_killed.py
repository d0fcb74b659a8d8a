"""Tests that an application counts each record exactly once, even if its processes or brokers are killed."""

import asyncio
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.client.connecting.cluster import cluster_of
from tests.streams.conftest import SETTINGS
from tests.streams.counting_under_load import CountingUnderLoad, counting_under_load
from tests.support.nodes.our_cluster import OurCluster, our_cluster

pytestmark = pytest.mark.integration
_BROKERS, _CONTROLLER, _PROCESSES = {1, 2, 3}, 101, 3
_COMMIT_INTERVAL_S = 0.1
_PROPERTIES = {
    **{name.replace("_", "."): value for name, value in SETTINGS.items()},
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.min.isr": "2",
    "transaction.state.log.num.partitions": "3",
    "broker.heartbeat.interval.ms": "500",
    "group.streams.heartbeat.interval.ms": "500",
    "group.streams.session.timeout.ms": "6000",
}


@pytest.mark.parametrize(
    "is_on_disk", [pytest.param(False, marks=pytest.mark.slow), True], ids=["memory", "disk"]
)
def test_a_killed_application_counts_each_record_once(
    bootstrap: str, tmp_path: Path, *, is_on_disk: bool
) -> None:
    # Without a state directory, each new process waits until the last transaction has timed out.
    state_dir, kills = (tmp_path / "state", 6) if is_on_disk else (None, 2)

    async def work() -> None:
        async with counting_under_load(bootstrap, tmp_path) as app:
            for kill in range(kills):
                process = app.start_process(state_dir)
                await app.wait_for_progress(f"after {kill} kills")
                await asyncio.sleep(_COMMIT_INTERVAL_S * kill / kills)  # to another point of the transaction
                process.kill()
            app.start_process(state_dir)
            await app.expect_exact_counts()

    asyncio.run(work())


@pytest.mark.slow
def test_a_frozen_process_commits_nothing_that_others_have_processed(bootstrap: str, tmp_path: Path) -> None:
    """The first process continues when it has lost its tasks, the second when the other one has run them."""

    async def work() -> None:
        async with counting_under_load(bootstrap, tmp_path) as app:
            first, second = app.start_process(), app.start_process()
            await app.wait_for_members(2)
            await app.wait_for_progress("after the start")
            for process in (first, second):
                process.popen.send_signal(signal.SIGSTOP)
                await app.wait_for_members(1)
                if process is second:
                    await app.wait_for_progress("while a process is frozen")
                process.popen.send_signal(signal.SIGCONT)
                await app.wait_for_members(2)
                await app.wait_for_progress("after a process was frozen")
            await app.expect_exact_counts()

    asyncio.run(work())


@pytest.fixture(
    params=["ottla", pytest.param("apache", marks=[pytest.mark.needs("kafka"), pytest.mark.slow])]
)
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[OurCluster]:
    """Three brokers that the test may kill, and a controller. With four JVMs, the test takes minutes."""
    apache = {*_BROKERS, _CONTROLLER} if request.param == "apache" else ()
    with our_cluster(
        tmp_path,
        controllers=1,
        brokers=3,
        apache=apache,
        properties=_PROPERTIES,
    ) as running:
        yield running


@pytest.mark.slow
def test_counts_stay_exact_when_processes_state_and_brokers_are_lost(
    cluster: OurCluster, tmp_path: Path
) -> None:
    """Each broker is killed once, so that all leaders and coordinators change.

    A broker is only killed when all replicas are in sync. If a partition had no leader, Apache Kafka would
    skip its transaction markers (KAFKA-20734), and counts would be wrong or tasks would never start.
    """

    async def work() -> None:
        async with counting_under_load(cluster.bootstrap, tmp_path) as app:
            for number in range(_PROCESSES):
                app.start_process(tmp_path / f"state-{number}")
            for broker in sorted(_BROKERS):
                await asyncio.to_thread(cluster.start_stopped)
                await app.wait_for_members(_PROCESSES)
                await app.wait_for_progress(f"before broker {broker} is killed")
                await _wait_for_isr(app, _BROKERS)
                cluster.nodes[broker].kill()
                _replace_process(app, loses_state=broker != 2)
                await _wait_for_isr(app, _BROKERS - {broker})
                await app.wait_for_progress(f"without broker {broker}")
                await app.wait_for_members(_PROCESSES)
                _replace_process(app, loses_state=broker == 2)
            await app.wait_for_progress("after the last loss")
            await app.expect_exact_counts()

    asyncio.run(work())


def _replace_process(app: CountingUnderLoad, *, loses_state: bool) -> None:
    """Kill the oldest process that has state, and start another one with the same state directory."""
    victim = next(each for each in app.running if any(id_.startswith("1_") for id_ in each.started_tasks()))
    victim.kill()
    if loses_state:
        assert victim.state_dir is not None, "all processes have one"
        shutil.rmtree(victim.state_dir)
    app.start_process(victim.state_dir)


async def _wait_for_isr(app: CountingUnderLoad, brokers: set[int]) -> None:
    async def has_isr() -> bool:
        topics = (await cluster_of(app.admin).refresh(None)).topics.values()
        return all(set(each.isr) == brokers for topic in topics for each in topic.partitions.values())

    await app.expect(has_isr, f"the ISR {brokers} in all partitions")
