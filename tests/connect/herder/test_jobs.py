"""The leader asks a connector for its tasks."""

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


def test_the_tasks_of_kafkas_connectors_name_the_class_that_java_needs() -> None:
    [task] = tasks_of("FileStreamSink", {"topics": "t"})
    assert task["task.class"] == "org.apache.kafka.connect.file.FileStreamSinkTask"


def test_a_huge_tasks_max_does_not_start_so_many_processes() -> None:
    assert len(tasks_of("FileStreamSink", {"topics": "t", "tasks.max": "2000000000"})) == 100


def test_more_tasks_than_tasks_max_are_refused_unless_that_is_turned_off() -> None:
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


def test_tasks_have_the_variables_whose_values_the_connector_has_copied(tmp_path: Path) -> None:
    [task] = split_with_values(tmp_path, "pin=tiger\nuser=admin").tasks
    pin, user = (f"${{file:{tmp_path}/values:{key}}}" for key in ("pin", "user"))
    assert [task[key] for key in ("pin", "url", "as", "table")] == [pin, f"db/{pin}", user, "admin_log"]


def test_a_variable_does_not_add_white_space_to_the_key_of_a_task(tmp_path: Path) -> None:
    [task] = split_with_values(tmp_path, "pin=tiger\\n\nuser=admin").tasks
    assert WorkerConfig.from_properties(with_files(tmp_path)).resolve(task)["url"] == "db/tiger"
