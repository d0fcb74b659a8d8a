"""Tests that a process with a `group_instance_id` regains its tasks after a restart without a rebalance
(KIP-345)."""

import asyncio
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.client.running import run
from tests.streams.counting import counting
from tests.support.waiting import wait_until_async

_PARTITIONS = 4
_SESSION_MS = 45_000
"""Longer than the test, so that other members never get the tasks of one that has stopped."""


@pytest.mark.integration
@pytest.mark.parametrize("is_killed", [False, True], ids=["stopped", "killed"])
def test_a_restarted_static_member_continues_without_a_rebalance(
    bootstrap: str, tmp_path: Path, *, is_killed: bool
) -> None:
    """A killed process finds its member id in the state directory, so that it can join with the same name."""
    id_ = f"static-{uuid4().hex}"
    source, state_dir = f"{id_}-in", str(tmp_path) if is_killed else ""

    @contextmanager
    def running() -> Iterator[None]:
        arguments = [bootstrap, id_, source, state_dir, "first"]
        process = subprocess.Popen([sys.executable, "-m", "tests.streams.counting", *arguments])
        try:
            yield
        finally:
            process.send_signal(signal.SIGKILL if is_killed else signal.SIGTERM)
            process.wait()

    async def count_each_partition(producer: Producer, consumer: Consumer[str, int], expected: int) -> None:
        for partition in range(_PARTITIONS):
            await producer.send(source, f"patient {partition}", partition=partition)
        found: list[int] = []
        while len(found) < _PARTITIONS:
            found += [record.value for record in await consumer.poll()]
        assert found == [expected] * _PARTITIONS

    async def work() -> None:
        second, counts = counting(bootstrap, id_, source, instance_id="second")
        async with (
            Admin(bootstrap_servers=bootstrap) as admin,
            Producer(bootstrap_servers=bootstrap) as producer,
            Consumer(
                counts,
                bootstrap_servers=bootstrap,
                auto_offset_reset="earliest",
                isolation_level="read_committed",
            ) as consumer,
        ):

            async def epoch() -> int:
                return (await cluster_of(admin).call(describe_streams_group(id_))).epoch

            await admin.create_topic(source, _PARTITIONS)
            group = ConfigResource(ConfigResourceType.GROUP, id_)
            await admin.alter_configs(group, {"streams.session.timeout.ms": str(_SESSION_MS)}, [])
            async with second:
                with running():
                    while len((await cluster_of(admin).call(describe_streams_group(id_))).members) < 2:
                        pass
                    await count_each_partition(producer, consumer, 1)
                    before = await epoch()
                with running():
                    await count_each_partition(producer, consumer, 2)
                assert await epoch() == before

    run(work)


def test_a_second_process_with_the_same_instance_id_waits_for_the_first(
    bootstrap: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        id_ = f"twins-{uuid4().hex}"
        first, second = (counting(bootstrap, id_, f"{id_}-in", instance_id="twin")[0] for _ in range(2))

        async def run_second() -> None:
            async with second:
                pass

        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(f"{id_}-in", 1)
        async with first:
            waiting = asyncio.create_task(run_second())
            await wait_until_async(lambda: "has the same group_instance_id" in caplog.text)
            assert not waiting.done()
        await waiting

    run(work)
