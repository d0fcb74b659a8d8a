"""Tests that a joining process restores state before it is assigned the tasks."""

from uuid import uuid4

import pytest

from ottla.client import Admin, Producer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams import App, Table, Topic
from ottla.streams.group.progress_reports import ProgressReports
from ottla.streams.group.tasks import ChangelogProgress, TaskId
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

_PARTITIONS = 2
_TASK = TaskId(0, 0)


@pytest.mark.parametrize("source", ["changelog", "input"])
def test_a_task_moves_only_after_its_state_is_restored(
    ottla_servers: str, caplog: pytest.LogCaptureFixture, source: str
) -> None:
    caplog.set_level("INFO", "ottla.streams")
    id_ = f"warm-{uuid4().hex}"
    pulses = Topic(f"{id_}-in", key=str, value=int)
    settings = {
        "streams.acceptable.recovery.lag": "0",
        "streams.task.offset.interval.ms": "3600000",
        "streams.session.timeout.ms": "60000",
    }

    def create() -> tuple[App, Table[str, int]]:
        app = App(id_, bootstrap_servers=ottla_servers, topology_optimization="reuse.ktable.source.topics")
        if source == "input":
            return app, app.table(pulses, name="last")
        return app, app.stream(pulses).group_by_key().count("beats")

    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(pulses.name, _PARTITIONS)
            await admin.alter_configs(ConfigResource(ConfigResourceType.GROUP, id_), settings, [])
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for partition in range(_PARTITIONS):
                await producer.send(pulses, 70, key=str(partition), partition=partition)
        app, table = create()
        async with app:
            await wait_for_keys(app, table, _PARTITIONS)
        # After a restart, all state is committed.
        (first, in_first), (second, in_second) = create(), create()
        async with first:
            await wait_for_keys(first, in_first, _PARTITIONS)
            caplog.clear()
            async with second:
                await wait_for_keys(second, in_second, 1)
                assert "changelog records" not in caplog.text

    run(work)


async def wait_for_keys(app: App, table: Table[str, int], count: int) -> None:
    await wait_until_async(lambda: len(dict(app.query(table))) >= count)


def test_progress_is_reported_once_per_interval_and_when_a_task_has_caught_up() -> None:
    reports = ProgressReports()
    reports.configure(interval_ms=60_000, acceptable_lag=10)
    offsets_by_second = {0: 0, 59: 50, 60: 60, 61: 89, 62: 90, 63: 100}
    reported = [
        now_s
        for now_s, offset in offsets_by_second.items()
        if reports.next_report({_TASK: ChangelogProgress(offset, 100)}, now_s)
    ]
    assert reported == [0, 60, 62]
    reports.reset()
    assert reports.next_report({_TASK: ChangelogProgress(100, 100)}, 64)
