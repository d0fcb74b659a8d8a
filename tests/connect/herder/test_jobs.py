"""The leader asks a connector for its tasks."""

import asyncio
from collections.abc import Mapping, Sequence

import pytest

from ottla.connect import ConnectError, Source
from ottla.connect.config.plugins import Plugins
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.herder.jobs import split


class Greedy(Source):
    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{"table": str(number)} for number in range(tasks_max + 1)]


def tasks_of(connector_class: str, keys: Mapping[str, str]) -> tuple[dict[str, str], ...]:
    worker = WorkerConfig.configured({})
    worker.plugins = Plugins(known=[Greedy])
    return asyncio.run(split(worker, {"name": "a", "connector.class": connector_class, **keys})).tasks


def test_the_tasks_of_kafkas_connectors_name_the_class_that_java_needs() -> None:
    [task] = tasks_of("FileStreamSink", {"topics": "t"})
    assert task["task.class"] == "org.apache.kafka.connect.file.FileStreamSinkTask"


def test_a_huge_tasks_max_does_not_start_so_many_processes() -> None:
    assert len(tasks_of("FileStreamSink", {"topics": "t", "tasks.max": "2000000000"})) == 100


def test_more_tasks_than_tasks_max_are_refused_unless_that_is_turned_off() -> None:
    assert [task["table"] for task in tasks_of("Greedy", {"tasks.max.enforce": "false"})] == ["0", "1"]
    with pytest.raises(ConnectError, match="has generated 2 tasks"):
        tasks_of("Greedy", {})
