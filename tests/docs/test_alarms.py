"""The alarm recipes in docs/streams/applications.md report what the page promises."""

import runpy
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from ottla.streams import App, Topic, TopologyTestDriver
from tests.docs.page import blocks
from tests.support.paths import ROOT

MINUTE = timedelta(minutes=1)
CHECK_INTERVAL = timedelta(seconds=10)
LIMIT_MS = 30 * 60_000


def load_recipe(processor: str, directory: Path) -> SimpleNamespace:
    """Run the example that defines this processor class, and return its variables."""
    page = blocks(ROOT / "docs/streams/applications.md")
    [source] = [block.text for block in page if f"class {processor}:" in block.text]
    path = directory / "recipe.py"
    path.write_text(source)
    return SimpleNamespace(**runpy.run_path(str(path)))


def advance(driver: TopologyTestDriver, interval: timedelta, *, times: int) -> None:
    for _ in range(times):
        driver.advance(interval)


@pytest.mark.parametrize("is_dose_first", [False, True])
@pytest.mark.parametrize(("delay_ms", "alerts"), [(LIMIT_MS, []), (LIMIT_MS + 1, [("a", "late dose")])])
def test_a_dose_in_a_backlog_is_reported_once_if_it_was_late(
    tmp_path: Path, is_dose_first: bool, delay_ms: int, alerts: list[tuple[str, str]]
) -> None:
    recipe = load_recipe("MissingDose", tmp_path)
    driver = TopologyTestDriver(recipe.app, start_ms=4 * LIMIT_MS)
    events = [(recipe.orders, 0), (recipe.doses, delay_ms)]
    if is_dose_first:
        events.reverse()
    for topic, timestamp_ms in events * 2:
        driver.send(topic, "heparin", key="a", timestamp_ms=timestamp_ms)
    advance(driver, MINUTE, times=31)
    assert driver.read(recipe.alerts) == alerts
    assert "a" not in driver.query(recipe.recent_orders)


def test_a_second_dose_does_not_make_an_on_time_order_late(tmp_path: Path) -> None:
    recipe = load_recipe("MissingDose", tmp_path)
    driver = TopologyTestDriver(recipe.app, start_ms=4 * LIMIT_MS)
    driver.send(recipe.doses, "heparin", key="a", timestamp_ms=1)
    driver.send(recipe.doses, "heparin", key="a", timestamp_ms=2 * LIMIT_MS)
    driver.send(recipe.orders, "heparin", key="a", timestamp_ms=0)
    advance(driver, MINUTE, times=31)
    assert driver.read(recipe.alerts) == []


def test_downtime_does_not_delay_the_alarm_for_a_missing_dose(tmp_path: Path) -> None:
    recipe = load_recipe("MissingDose", tmp_path)
    driver = TopologyTestDriver(recipe.app)
    driver.send(recipe.orders, "heparin", key="a")
    driver.advance(timedelta(hours=2))
    assert driver.read(recipe.alerts) == [("a", "no dose")]


def test_a_dose_after_the_alarm_does_not_cause_a_second_alarm(tmp_path: Path) -> None:
    recipe = load_recipe("MissingDose", tmp_path)
    driver = TopologyTestDriver(recipe.app)
    for topic in (recipe.orders, recipe.doses):
        driver.send(topic, "heparin", key="a")
        advance(driver, MINUTE, times=31)
    assert driver.read(recipe.alerts) == [("a", "no dose")]


def test_a_discharge_cancels_the_silence_alarm_even_if_another_pulse_follows(tmp_path: Path) -> None:
    recipe = load_recipe("Silence", tmp_path)
    driver = TopologyTestDriver(recipe.app)
    driver.send(recipe.admissions, 3, key="ana")
    driver.send(recipe.pulses, 72, key="ana")
    advance(driver, CHECK_INTERVAL, times=7)
    assert driver.read(recipe.alerts) == [("ana", "silent")]

    driver.send(recipe.admissions, None, key="ana")
    driver.send(recipe.pulses, 72, key="ana")
    advance(driver, CHECK_INTERVAL, times=14)
    assert driver.read(recipe.alerts) == []
    assert "ana" not in driver.query(recipe.silent_checks)


@pytest.mark.parametrize(("uses_topic", "expected"), [(False, []), (True, [("ana", "Dr. Ruiz")])])
def test_other_alarms_survive_a_failed_lookup_only_if_they_go_through_a_topic(
    tmp_path: Path, uses_topic: bool, expected: list[tuple[str, str]]
) -> None:
    recipe = load_recipe("Silence", tmp_path)
    doctors = {"ana": "Dr. Ruiz"}
    calls = Topic("calls", key=str, value=str)
    app = App("silence", dead_letter_topic="failed", retry_delays_ms=[])
    beds = app.table(recipe.admissions, name="beds")
    alerts = app.stream(recipe.pulses).process(recipe.Silence, recipe.silent_checks, beds, key=str, value=str)
    if uses_topic:
        alerts.to(recipe.alerts)
        alerts = app.stream(recipe.alerts)
    alerts.map(lambda patient, _: (patient, doctors[patient]), key=str, value=str).to(calls)

    driver = TopologyTestDriver(app)
    for bed, patient in enumerate(["ana", "luis"]):
        driver.send(recipe.admissions, bed, key=patient)
        driver.send(recipe.pulses, 72, key=patient)
    advance(driver, CHECK_INTERVAL, times=7)
    assert driver.read(calls) == expected
