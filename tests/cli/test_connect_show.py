"""Tests for the `ottla connect` output."""

from ottla.cli.commands.connect.show import screen
from ottla.cli.terminal.output import render


def shown(**fields: object) -> str:
    """Return the screen for one running task with these fields."""
    counts = dict.fromkeys(("records_per_second", "failed_records", "duplicates", "lag"), 0)
    task = {"id": 0, "state": "RUNNING", "trace": None, "last_error": None, "is_stalled": False}
    task |= counts | fields
    connector = {"name": "lab", "type": "source", "state": "RUNNING", "trace": None, "tasks": [task]}
    return render(screen({"workers": [{"url": "http://a", "error": None}], "connectors": [connector]}))


def test_dropped_duplicates_are_shown_only_if_there_are_any() -> None:
    assert "lab, task 0: duplicates dropped: 3" in shown(duplicates=3)
    assert "duplicates" not in shown()


def test_a_stalled_task_also_shows_its_last_error() -> None:
    assert "last error: It returned 502." in shown(trace="It is stalled.", last_error="It returned 502.")


def test_a_running_task_with_a_trace_is_shown_as_stuck_only_if_stalled() -> None:
    assert "WARNING" in shown(trace="A copy may differ.")
    assert "STUCK" in shown(trace="It is stalled.", is_stalled=True)


def test_a_failed_task_shows_its_error_once() -> None:
    assert shown(state="FAILED", trace="KeyError", last_error="KeyError").count("KeyError") == 1
