"""Tests that config topic records are interpreted as in Kafka, including after compaction."""

import pytest

from ottla.connect.core.config_state import (
    ConfigState,
    TargetState,
    connector_entry,
    fencing_entry,
    removal_entries,
    target_entry,
    task_entries,
)
from ottla.connect.core.entries import Entry
from ottla.connect.core.task_spec import TaskId

CONNECTOR = connector_entry("lab-1", {"a": "1"})
TASKS = task_entries("lab-1", [{"b": "2"}, {"b": "3"}])
FIRST = TaskId("lab-1", 0)


def state_of(*entries: Entry) -> ConfigState:
    state = ConfigState()
    for offset, (key, value) in enumerate(entries):
        state.apply(offset, key, value)
    return state


def test_a_task_config_merges_connector_and_task_settings() -> None:
    spec = state_of(CONNECTOR, *TASKS).spec(FIRST)
    assert spec is not None
    assert (spec.properties, spec.count_of_tasks) == ({"a": "1", "b": "2"}, 2)


def test_tasks_do_not_exist_before_their_commit() -> None:
    assert state_of(CONNECTOR, *TASKS[:-1]).task_ids() == []


def test_a_commit_whose_tasks_were_compacted_away_has_no_tasks() -> None:
    assert state_of(CONNECTOR, *TASKS[1:]).task_ids() == []


def test_tasks_from_an_earlier_configuration_do_not_run() -> None:
    assert state_of(CONNECTOR, *TASKS, connector_entry("lab-1", {"a": "2"})).spec(FIRST) is None


def test_a_recreated_connector_has_neither_its_old_tasks_nor_its_old_state() -> None:
    state = state_of(
        CONNECTOR, *TASKS, target_entry("lab-1", TargetState.PAUSED), *removal_entries("lab-1"), CONNECTOR
    )
    assert (state.task_ids(), state.target("lab-1")) == ([], TargetState.STARTED)


def test_the_target_state_falls_back_to_the_legacy_field() -> None:
    assert state_of((b"target-state-a", b'{"state":"PAUSED"}')).target("a") is TargetState.PAUSED
    assert state_of(target_entry("a", TargetState.STOPPED)).target("a") is TargetState.STOPPED


def test_late_fencing_by_a_former_leader_does_not_let_later_tasks_start() -> None:
    fencing = fencing_entry("lab-1", state_of(CONNECTOR, *TASKS).task_sets["lab-1"])
    assert state_of(CONNECTOR, *TASKS, fencing).is_fenced("lab-1")
    assert not state_of(CONNECTOR, *TASKS, *TASKS, fencing).is_fenced("lab-1")


def test_a_fencing_record_from_a_java_worker_is_honoured() -> None:
    assert state_of(CONNECTOR, *TASKS, (b"tasks-fencing-lab-1", b'{"task-count":2}')).is_fenced("lab-1")


@pytest.mark.parametrize("key", [b"", b"\xff", b"connector-a", b"task-a-x", b"commit-a", b"target-state-a"])
@pytest.mark.parametrize("value", [b"\xff", b"1", b"[]", b'{"properties":1,"tasks":"x","state":"ASLEEP"}'])
def test_a_malformed_record_is_rejected(key: bytes, value: bytes) -> None:
    with pytest.raises(ValueError):  # noqa: PT011
        state_of((key, value))


@pytest.mark.parametrize("place", range(3))
def test_tasks_do_not_run_if_their_connector_changed_before_their_commit(place: int) -> None:
    entries = task_entries("lab-1", [{"a": "1"}, {"a": "1"}], 0)
    assert state_of(CONNECTOR, *entries).spec(FIRST) is not None
    entries.insert(place, connector_entry("lab-1", {"a": "2"}))
    assert state_of(CONNECTOR, *entries).spec(FIRST) is None
