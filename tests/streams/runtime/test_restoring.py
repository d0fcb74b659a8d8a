"""Tests that state is fully restored before its task starts."""

import asyncio
from uuid import uuid4

from ottla.client import Admin, Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.streams import App, Topic
from ottla.streams.group.tasks import TaskId
from ottla.streams.runtime.metrics import StreamsMetrics
from ottla.streams.runtime.restoring import Restorer, StateCopy
from ottla.streams.state.backends.task_state import MemoryState
from ottla.streams.topics.start_offsets import StartOffsets
from tests.client.running import run

_RECORDS = 100


def test_a_task_does_not_start_until_fetched_changelog_records_are_applied(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"restored-{uuid4().hex}"
        app = App(id_, bootstrap_servers=bootstrap)
        app.stream(Topic(f"{id_}-in", key=str, value=str)).group_by_key().count("beats")
        changelog = app.topology.changelog("beats")
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(changelog, 1)
            await admin.create_topic(f"{id_}-in", 1)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            for number in range(_RECORDS):
                await producer.enqueue(changelog, number.to_bytes(8), key=str(number).encode())
        (subtopology,) = app.topology.subtopologies()
        copy = StateCopy(app.topology, subtopology, TaskId(0, 0), MemoryState())
        async with Consumer((), bootstrap_servers=bootstrap, isolation_level="read_committed") as consumer:
            restorer = Restorer(
                consumer,
                cluster_of(consumer),
                StartOffsets(cluster_of(consumer), app.topology, "earliest", {}),
                StreamsMetrics(app.topology, waiting_records=tuple),
            )
            restoring = asyncio.create_task(restorer.run())
            restorer.add(copy, becomes_active=True)
            while not restorer.pop_restored():
                await asyncio.sleep(0)
            (store,) = copy.stores.values()
            assert len(list(store.items())) == _RECORDS
            restoring.cancel()

    run(work)
