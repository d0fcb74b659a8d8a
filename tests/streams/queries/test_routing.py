"""Tests that queries find keys in any partition and in standby replicas."""

import asyncio
import os
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import product
from urllib.error import HTTPError
from uuid import uuid4

import pytest

from ottla.client import Admin, Producer, RecordMetadata
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.murmur2 import partition_for_key
from ottla.streams import App, QueryFailed, Table, Topic
from ottla.streams.group.tasks import TaskId
from ottla.streams.runtime.restoring import StateCopy
from ottla.streams.state.backends.task_state import MemoryState
from tests.client.running import run
from tests.streams.queries.test_queries import get
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

_PARTITIONS = 4
_PATIENTS = frozenset({"ana", *"abcdefghij"})
"""Each partition has some of them."""
Instance = tuple[App, Table[str, int], Table[str, int]]


def other_partition(key: str, _value: int = 0) -> int:
    """A partitioner that never agrees with the default one."""
    return (partition_for_key(key.encode(), _PARTITIONS) + 1) % _PARTITIONS


class Ward:
    """An application with a table of its input, and a count behind a repartition topic."""

    def __init__(self, bootstrap: str, id_: str | None = None) -> None:
        self.bootstrap, self.id = bootstrap, id_ or f"ward-{uuid4().hex}"
        self.pulses = Topic(f"{self.id}-in", key=str, value=int)

    def app(self, port: int | str | None = None) -> Instance:
        server = None if port is None else f"localhost:{port}"
        app = App(self.id, bootstrap_servers=self.bootstrap, application_server=server, state_store="memory")
        latest = app.table(self.pulses, name="latest")
        latest.to_stream().group_by_key().count("beats")  # only tasks with a changelog topic get standbys
        moved = latest.to_stream().repartition("moved", partitioner=other_partition)
        return app, latest, moved.group_by_key().count("counts")

    async def create(self, *, standbys: int = 0) -> None:
        """Create the input, with a record for each patient. Processes that fail keep their tasks."""
        settings = {"streams.num.standby.replicas": str(standbys), "streams.session.timeout.ms": "60000"}
        async with Admin(bootstrap_servers=self.bootstrap) as admin:
            await admin.create_topic(self.pulses.name, _PARTITIONS)
            await admin.alter_configs(ConfigResource(ConfigResourceType.GROUP, self.id), settings, [])
        async with Producer(bootstrap_servers=self.bootstrap) as producer:
            for patient in _PATIENTS:
                await producer.send(self.pulses, 70, key=patient, partition=other_partition(patient))

    @asynccontextmanager
    async def process(self, port: int) -> AsyncIterator[int]:
        """Run the application in another process, and yield its pid."""
        arguments = "-m", __name__, self.bootstrap, self.id, str(port)
        process = await asyncio.create_subprocess_exec(sys.executable, *arguments)
        try:
            yield process.pid
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()


def test_a_key_is_found_even_if_it_is_not_in_its_hash_partition(ottla_servers: str) -> None:
    async def work() -> None:
        ward, ports = Ward(ottla_servers), free_ports(2)
        await ward.create()
        instances = [ward.app(port) for port in ports]
        async with AsyncExitStack() as stack:
            for app, _, _ in instances:
                await stack.enter_async_context(app)
            await wait_until_async(
                lambda: all(app.query(latest) or app.query(counts) for app, latest, counts in instances),
                interval_s=0.05,
            )
            for app, latest, counts in (*instances, ward.app()):
                for patient in _PATIENTS:
                    while await app.get(counts, patient) is None:
                        await asyncio.sleep(0.05)
                    assert await app.get(latest, patient) == 70
                assert await app.get(latest, "unknown") is None
            for port in ports:
                assert await asyncio.to_thread(get, port, "counts/ana") == "1\n"

    run(work)


def test_a_query_reads_only_the_given_partition_and_returns_its_position(ottla_servers: str) -> None:
    async def work() -> None:
        ward, (port,), partition = Ward(ottla_servers), free_ports(1), other_partition("zoe")
        await ward.create()
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            sent = await producer.send(ward.pulses, 80, key="zoe", partition=partition)
        running = ward.app(port)
        async with running[0]:
            for app, latest, _ in (running, ward.app()):
                found = await app.get_with_position(latest, "zoe", partition=partition, after=sent)
                assert found == (80, [sent])
                assert isinstance(found[1][0], RecordMetadata)
                assert await app.get(latest, "zoe", after=found[1]) == 80
                assert await app.get(latest, "zoe", partition=(partition + 1) % _PARTITIONS) is None
                with pytest.raises((ValueError, QueryFailed), match="latest has no partition 4"):
                    await app.get(latest, "zoe", partition=4)
            text = await asyncio.to_thread(get, port, f"latest/zoe?partition={partition}&with_position=true")
            assert text == f'{{"value":80,"position":"{sent.topic}:{partition}:{sent.offset}"}}\n'
            for wrong in ("partition=-1", "allow_stale=1", "local=true", "from_ms=0"):
                with pytest.raises(HTTPError, match="Bad Request"):
                    await asyncio.to_thread(get, port, f"latest/zoe?{wrong}")

    run(work)


@pytest.mark.parametrize("fault", [signal.SIGKILL, pytest.param(signal.SIGSTOP, marks=pytest.mark.slow)])
def test_standbys_answer_stale_queries_while_an_owner_is_down(bootstrap: str, fault: signal.Signals) -> None:
    async def work() -> None:
        ward, (failing_port, *ports) = Ward(bootstrap), free_ports(3)
        await ward.create(standbys=1)
        instances = [ward.app(port) for port in ports]
        async with ward.process(failing_port) as pid, instances[0][0], instances[1][0]:
            while not (
                await is_stable(ward, members=3)
                and (lost := missing_keys(instances, allow_stale=False))
                and not missing_keys(instances, allow_stale=True)
            ):
                await asyncio.sleep(0.05)
            os.kill(pid, fault)
            index, key = min(lost)
            for app, *tables in (*instances, ward.app()):
                assert await app.get(tables[index], key, allow_stale=True) == (70, 1)[index]
                assert await app.get(tables[index], "unknown", allow_stale=True) is None
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(app.get(tables[index], key), 0.2)
            assert await asyncio.to_thread(get, ports[0], "latest/ana?allow_stale=true") == "70\n"

    run(work)


def test_a_state_copy_answers_no_queries_until_it_has_read_its_changelog_backlog() -> None:
    topology = Ward("localhost:1").app()[0].topology
    copy = StateCopy(topology, topology.subtopologies()[1], TaskId(1, 0), MemoryState())
    (changelog,) = copy.stores
    assert copy.replica("counts") is None
    copy.first_ends = {changelog: 5}
    copy.state.commit({changelog: 4})
    assert copy.replica("counts") is None
    copy.state.commit({changelog: 5})
    assert copy.replica("counts") is not None


def missing_keys(instances: list[Instance], *, allow_stale: bool) -> set[tuple[int, str]]:
    """Return the keys that none of the instances has, each with the index of its table."""
    return set(product((0, 1), _PATIENTS)) - {
        (index, key)
        for app, *tables in instances
        for index, table in enumerate(tables)
        for key in app.query(table, allow_stale=allow_stale)
    }


async def is_stable(ward: Ward, members: int) -> bool:
    async with Admin(bootstrap_servers=ward.bootstrap) as admin:
        group = await cluster_of(admin).call(describe_streams_group(ward.id))
    return group.state.value == "Stable" and len(group.members) == members


if __name__ == "__main__":
    Ward(*sys.argv[1:3]).app(sys.argv[3])[0].run()
