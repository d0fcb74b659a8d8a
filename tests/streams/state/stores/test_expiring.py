"""Tests that keys are deleted when their time to live expires."""

from datetime import timedelta

import pytest

from ottla.client import nullable
from ottla.streams import App, Context, StateStore, TimeWindows, Topic, TopologyError, TopologyTestDriver
from ottla.streams.state.backends.storage import MemoryStorage
from tests.streams.comparison.inputs import inputs

HOUR = timedelta(hours=1)
HOUR_MS = 3_600_000
WARDS = Topic("wards", key=str, value=str)
PULSES = Topic("pulses", key=str, value=int)
RESULTS = Topic("results", key=str, value=nullable(int))
LABELS = Topic("labels", key=str, value=str)


def test_an_expired_count_starts_over() -> None:
    app = App("ward")
    app.stream(PULSES).group_by_key().count("beats", ttl=HOUR).to(RESULTS)
    driver = TopologyTestDriver(app)
    for timestamp in (0, 10, HOUR_MS + 9, 2 * HOUR_MS + 9):
        driver.send(PULSES, 72, key="ana", timestamp_ms=timestamp)
    assert [(each.value, each.timestamp) for each in driver.read_records(RESULTS)] == [
        (1, 0),
        (2, 10),
        (3, HOUR_MS + 9),
        (None, 2 * HOUR_MS + 9),
        (1, 2 * HOUR_MS + 9),
    ]


def test_expired_values_are_removed_from_their_group() -> None:
    app = App("ward")
    patients = app.table(WARDS, name="patients", ttl=HOUR).group_by(str.upper, key=str).count("by-ward")
    driver = TopologyTestDriver(app)
    driver.send(WARDS, "north", key="ana", timestamp_ms=0)
    driver.send(WARDS, "north", key="ben", timestamp_ms=1)
    driver.send(WARDS, "east", key="eva", timestamp_ms=HOUR_MS)
    assert dict(driver.query(patients)) == {"EAST": 1, "NORTH": 1}


def test_an_expired_value_is_not_joined() -> None:
    """The timestamps of the other topic also count."""
    app = App("ward")
    wards = app.stream(WARDS).to_table("latest", ttl=HOUR)
    app.stream(PULSES).join(wards, "{} {}".format, value=str).to(LABELS)
    driver = TopologyTestDriver(app)
    driver.send(WARDS, "north", key="ana", timestamp_ms=0)
    driver.send(PULSES, 72, key="ana", timestamp_ms=HOUR_MS - 1)
    driver.send(PULSES, 73, key="ana", timestamp_ms=HOUR_MS)
    assert driver.read(LABELS) == [("ana", "72 north")]


def test_keys_in_a_processor_store_expire() -> None:
    last = StateStore("last", key=str, value=int, ttl=HOUR)

    class Changes:
        def __init__(self, context: Context[str, int | None]) -> None:
            self.context, self.last = context, context.store(last)

        def process(self, patient: str, pulse: int) -> None:
            self.context.forward(patient, self.last.get(patient))
            self.last[patient] = pulse

    app = App("ward")
    app.stream(PULSES).process(Changes, last).to(RESULTS)
    driver = TopologyTestDriver(app)
    for pulse, timestamp in ((71, 0), (72, HOUR_MS - 1), (73, 2 * HOUR_MS)):
        driver.send(PULSES, pulse, key="ana", timestamp_ms=timestamp)
    assert driver.read(RESULTS) == [("ana", None), ("ana", 71), ("ana", None)]


def test_the_changelog_restores_the_same_state() -> None:
    app, letters = App("ward"), Topic("left", key=nullable(str), value=nullable(str))
    counts = app.stream(letters).group_by_key().count("counts", ttl=timedelta(milliseconds=40))
    driver = TopologyTestDriver(app)
    restored = app.topology.stores["counts"].create(MemoryStorage(), lambda *_: None)
    expired = 0
    for record in inputs(seed=4, count=200):
        driver.send(letters, record.value, key=record.key, timestamp_ms=record.timestamp)
        written = driver.written["ward-counts-changelog"]
        for change in written:
            restored.restore(change.key, change.value, change.timestamp)
            expired += change.value is None
        written.clear()
        assert dict(restored.items()) == dict(driver.query(counts))
    assert expired > 10


def test_windowed_tables_do_not_support_a_time_to_live() -> None:
    minutes = (
        App("ward")
        .stream(PULSES)
        .group_by_key()
        .windowed_by(TimeWindows(HOUR, grace=timedelta(0)), late="drop")
    )
    with pytest.raises(TopologyError, match="Remove ttl"):
        minutes.count("beats", ttl=HOUR)


def test_a_table_with_a_time_to_live_needs_a_name() -> None:
    with pytest.raises(TopologyError, match="needs a name"):
        App("ward").table(WARDS, ttl=HOUR)
