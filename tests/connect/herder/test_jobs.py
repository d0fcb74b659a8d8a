"""Tests for how the leader obtains task configurations from a connector."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from ottla.connect import ConnectError, Secret, Source
from ottla.connect.config.plugins import Plugins
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.herder.jobs import Split, split
from tests.connect.tasks.running import with_files


class Greedy(Source):
    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{"table": str(number)} for number in range(tasks_max + 1)]


def tasks_of(connector_class: str, keys: Mapping[str, str]) -> tuple[dict[str, str], ...]:
    worker = WorkerConfig.from_properties({})
    worker.plugins = Plugins(known=[Greedy])
    return asyncio.run(split(worker, {"name": "a", "connector.class": connector_class, **keys})).tasks


def test_tasks_of_kafka_connectors_include_the_java_task_class() -> None:
    [task] = tasks_of("FileStreamSink", {"topics": "t"})
    assert task["task.class"] == "org.apache.kafka.connect.file.FileStreamSinkTask"


def test_a_huge_tasks_max_does_not_start_that_many_processes() -> None:
    assert len(tasks_of("FileStreamSink", {"topics": "t", "tasks.max": "2000000000"})) == 100


def test_exceeding_tasks_max_is_rejected_unless_enforcement_is_disabled() -> None:
    assert [task["table"] for task in tasks_of("Greedy", {"tasks.max.enforce": "false"})] == ["0", "1"]
    with pytest.raises(ConnectError, match="has generated 2 tasks"):
        tasks_of("Greedy", {})


class Copying(Source):
    pin: Secret
    user: str

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        del tasks_max
        return [{"pin": self.pin.value, "url": f"db/{self.pin.value}", "as": self.user, "table": "admin_log"}]


def split_with_values(folder: Path, values: str) -> Split:
    (folder / "values").write_text(values)
    worker = WorkerConfig.from_properties(with_files(folder))
    worker.plugins = Plugins(known=[Copying])
    keys = {key: f"${{file:{folder}/values:{key}}}" for key in ("pin", "user")}
    return asyncio.run(split(worker, {"name": "a", "connector.class": "Copying", **keys}))


def test_variable_values_copied_into_task_configs_are_turned_back_into_variables(tmp_path: Path) -> None:
    [task] = split_with_values(tmp_path, "pin=tiger\nuser=admin").tasks
    pin, user = (f"${{file:{tmp_path}/values:{key}}}" for key in ("pin", "user"))
    assert [task[key] for key in ("pin", "url", "as", "table")] == [pin, f"db/{pin}", user, "admin_log"]


def test_a_variable_does_not_add_whitespace_to_a_task_setting(tmp_path: Path) -> None:
    [task] = split_with_values(tmp_path, "pin=tiger\\n\nuser=admin").tasks
    assert WorkerConfig.from_properties(with_files(tmp_path)).resolve(task)["url"] == "db/tiger"
