"""Tests that versioned tables keep earlier values."""

import asyncio
from datetime import timedelta
from itertools import zip_longest
from uuid import uuid4

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.client import Admin, Producer, nullable
from ottla.client.serdes.serde import serde_for
from ottla.streams import App, Table, Topic, TopologyError, TopologyTestDriver, Version
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.key_value import ChangelogWriter, log_nothing
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.versions import VersionedStore
from tests.client.running import run
from tests.streams.queries.test_queries import get
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

HOUR = timedelta(hours=1)
HISTORY_MS = 100_000
TIMES = st.integers(0, 5 * HISTORY_MS)
WARDS = Topic("wards", key=str, value=nullable(str))
PULSES = Topic("pulses", key=str, value=int)
LABELS = Topic("labels", key=str, value=str)


def test_a_record_is_joined_with_the_value_valid_at_its_timestamp() -> None:
    app = App("ward")
    wards = app.table(WARDS, name="wards", history=HOUR, late="drop")
    app.stream(PULSES).join(wards, "{} {}".format, value=str, late="drop").to(LABELS)
    driver = TopologyTestDriver(app)
    driver.send(WARDS, "north", key="ana", timestamp_ms=10)
    driver.send(WARDS, "east", key="ana", timestamp_ms=30)
    for timestamp in (40, 20, 5):
        driver.send(PULSES, timestamp, key="ana", timestamp_ms=timestamp)
    assert driver.read(LABELS) == [("ana", "40 east"), ("ana", "20 north")]


def test_a_table_can_be_queried_as_of_an_earlier_time() -> None:
    app = App("ward")
    wards = app.table(WARDS, name="wards", history=HOUR, late="drop")
    driver = TopologyTestDriver(app)
    for patient, ward, timestamp in (("ana", "north", 10), ("ben", "east", 20), ("ana", None, 30)):
        driver.send(WARDS, ward, key=patient, timestamp_ms=timestamp)
    assert dict(driver.query(wards, as_of_ms=9)) == {}
    assert dict(driver.query(wards, as_of_ms=29)) == {"ana": "north", "ben": "east"}
    assert dict(driver.query(wards)) == dict(driver.query(wards, as_of_ms=30)) == {"ben": "east"}


def test_a_repeated_deletion_keeps_the_earlier_values() -> None:
    app = App("ward")
    wards = app.table(WARDS, name="wards", history=HOUR, late="drop")
    driver = TopologyTestDriver(app)
    for ward, timestamp in (("north", 10), (None, 30), (None, 30)):
        driver.send(WARDS, ward, key="ana", timestamp_ms=timestamp)
    assert dict(driver.query(wards, as_of_ms=29)) == {"ana": "north"}


def test_a_join_with_a_grace_period_waits_for_late_table_values() -> None:
    """Each keeps its own headers."""
    app = App("ward")
    wards = app.table(WARDS, name="wards", history=HOUR, late="drop")
    app.stream(PULSES).join(wards, "{} {}".format, value=str, name="late", grace=HOUR, late="drop").to(LABELS)
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 72, key="ana", timestamp_ms=10, headers=[("device", b"A")])
    driver.send(WARDS, "north", key="ana", timestamp_ms=5)
    assert driver.read(LABELS) == []
    driver.send(PULSES, 73, key="ana", timestamp_ms=3_600_010, headers=[("device", b"B")])
    (label,) = driver.read_records(LABELS)
    assert (label.value, label.timestamp, label.headers) == ("72 north", 10, (("device", b"A"),))


def test_a_join_grace_period_requires_a_versioned_table() -> None:
    app = App("ward")
    wards = app.table(WARDS, name="wards")
    with pytest.raises(TopologyError, match="its table needs a history of at least 1:00:00"):
        app.stream(PULSES).join(wards, "{} {}".format, value=str, name="late", grace=HOUR, late="drop")


@given(
    st.lists(
        st.tuples(TIMES, st.none() | st.integers(0, 3)), max_size=30, unique_by=lambda change: change[0]
    ),
    TIMES,
)
def test_each_value_is_valid_until_the_next_one(changes: list[tuple[int, int | None]], as_of_ms: int) -> None:
    """Compare a store with a dictionary of all values by time. Values of a longer key have no effect."""
    store = VersionedStore[str, int](
        serde_for(str), serde_for(int), MemoryStorage(), lambda *_: None, HISTORY_MS
    )
    expected: dict[int, int | None] = {}
    now_ms = 0
    for timestamp, value in changes:
        store.put("longer", 7, timestamp)
        store.put("k", value, timestamp)
        now_ms = max(now_ms, timestamp)
        if timestamp >= now_ms - HISTORY_MS:
            expected[timestamp] = value
    latest_ms = max(expected, default=0)
    past = [timestamp for timestamp in expected if timestamp <= as_of_ms]
    is_known = past and (as_of_ms >= min(latest_ms, now_ms - HISTORY_MS))
    found, latest = store.get("k", as_of_ms), store.get("k")
    assert (found and found.value) == (expected[max(past)] if is_known else None)
    assert (latest and latest.value) == expected.get(latest_ms)
    times = sorted(expected)
    versions = [
        (expected[start], start, end)
        for start, end in zip_longest(times, times[1:])
        if expected[start] is not None and (end is None or end > now_ms - HISTORY_MS)
    ]
    assert list(store.versions("k", 0, TIME_MAX)) == versions
    assert [each[:2] for each in store.versions("k", as_of_ms, as_of_ms)] == ([found] if found else [])


def test_an_unversioned_table_cannot_be_queried_as_of_an_earlier_time() -> None:
    app = App("ward")
    wards = app.table(WARDS, name="wards")
    with pytest.raises(ValueError, match="Pass a history to the step that creates it"):
        TopologyTestDriver(app).query(wards, as_of_ms=10)


def test_a_versioned_table_cannot_be_suppressed() -> None:
    with pytest.raises(TopologyError, match="needs a table without a history"):
        App("ward").table(WARDS, name="wards", history=HOUR, late="drop").suppress("latest", time_limit=HOUR)


def test_earlier_values_can_be_queried_from_any_process(bootstrap: str) -> None:
    async def work() -> None:
        id_, (port,) = f"wards-{uuid4().hex}", free_ports(1)
        topic = Topic(f"{id_}-in", key=str, value=str)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(topic.name, 1)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            for ward, timestamp in (("north", 10), ("east", 30)):
                await producer.send(topic, ward, key="ana", timestamp_ms=timestamp)

        def create(server: str | None) -> tuple[App, Table[str, str]]:
            app = App(id_, bootstrap_servers=bootstrap, application_server=server)
            return app, app.stream(topic).to_table("latest", history=HOUR, late="drop")

        app, wards = create(f"localhost:{port}")
        async with app:
            await wait_until_async(lambda: app.get(wards, "ana"), equals="east")
            for each, table in ((app, wards), create(None)):
                assert await each.get(table, "ana", as_of_ms=20) == "north"
                assert await each.get(table, "ana", as_of_ms=5) is None
                versions = await each.get_versions(table, "ana", from_ms=29)
                assert versions == [Version("north", 10, 30), Version("east", 30, None)]
                assert await each.get_versions(table, "ana", to_ms=9) == []
            text = await asyncio.to_thread(get, port, "latest/ana?to_ms=10")
            assert text == '[{"value":"north","valid_from_ms":10,"valid_to_ms":30}]\n'

    run(work)


@given(st.lists(st.tuples(st.sampled_from("ab"), st.none() | st.integers(0, 9), TIMES), max_size=12))
def test_a_compacted_changelog_restores_the_latest_values(records: list[tuple[str, int | None, int]]) -> None:
    logged: list[tuple[bytes, bytes | None, int]] = []

    def create(log: ChangelogWriter) -> VersionedStore[str, int]:
        return VersionedStore(serde_for(str), serde_for(int), MemoryStorage(), log, HISTORY_MS)

    store, from_compacted, from_all = (
        create(lambda *change: logged.append(change)),
        create(log_nothing),
        create(log_nothing),
    )
    for record in records:
        store.put(*record)
    for at, change in enumerate(logged):
        from_all.restore(*change)
        if all(later[0] != change[0] for later in logged[at + 1 :]):
            from_compacted.restore(*change)
    for key in "ab":
        assert from_compacted.get(key) == store.get(key)
        assert list(from_all.versions(key, 0, TIME_MAX)) == list(store.versions(key, 0, TIME_MAX))
