"""Tests for the formats in which steps store their state."""

from datetime import timedelta
from typing import Any

from ottla.client import Double, Integer
from ottla.client.schemas import Avro, JsonSchema, Protobuf
from ottla.client.serdes.serde import format_name
from ottla.streams import App, SessionWindows, SlidingWindows, TimeWindows, Topic
from ottla.streams.topology.stored_formats import STORED_NAMES, store_formats

MINUTE, HOUR = timedelta(minutes=1), timedelta(hours=1)
PULSES = Topic("pulses", key=str, value=int)
WARDS = Topic("wards", key=str, value=dict[str, int])
PATIENTS = Topic("patients", key=str, value=bytes)


def formats(app: App) -> dict[str, str]:
    found: dict[str, str] = {}
    for subtopology in app.topology.subtopologies():
        found |= store_formats(app.topology, subtopology)
    return found


def format_of(windows: Any) -> str:
    """Return the format of a count in these windows."""
    app = App("ward")
    app.stream(PULSES).group_by_key().windowed_by(windows, late="drop").count("beats")
    return formats(app)["beats"]


def test_format_names_never_change() -> None:
    """Otherwise applications could not continue with a later version of Ottla."""
    app = App("ward")
    pulses, wards = app.stream(PULSES), app.table(WARDS, name="wards")
    pulses.left_join(
        pulses, lambda pulse, _: pulse, within=MINUTE, name="joined", grace=timedelta(0), late="drop"
    )
    pulses.group_by_key().count("beats")
    pulses.group_by_key().windowed_by(SlidingWindows(MINUTE, grace=timedelta(0)), late="drop").count(
        "sliding"
    )
    pulses.group_by_key().windowed_by(SessionWindows(MINUTE, grace=timedelta(0)), late="drop").count(
        "sessions"
    )
    pulses.group_by_key().windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop").count(
        "minutes"
    ).suppress("final")
    wards.join(app.table(PATIENTS), lambda *_: "", on=str, name="by-key", value=str)
    assert formats(app) == {
        "beats": "KeyValueStore of text, integer",
        "by-key": "KeyValueStore of text, text",
        "by-key-subscription-store": "SubscriptionStore of text, text",
        "final-store": "PendingStore of windows of text, integer",
        "joined-left-shared-join-store": "UnmatchedStore of text, integer, integer",
        "joined-outer-other-join-store": "WindowStore of text, integer",
        "joined-this-join-store": "WindowStore of text, integer",
        "minutes": "TimeWindows of 60000 ms of text, integer",
        "patients-STATE-STORE": "KeyValueStore of text, bytes",
        "sessions": "SessionWindows of text, integer",
        "sliding": "SlidingWindows of 60000 ms of text, integer",
        "wards": "KeyValueStore of text, JSON",
    }


def test_the_stored_names_of_stores_windows_and_serdes_never_change() -> None:
    assert " ".join(STORED_NAMES.values()) == (
        "ClosingSessionStore ClosingWindowStore ExpiringStore KeyValueStore PairStore PendingStore "
        "RecordBuffer SessionStore SubscriptionStore UnmatchedStore VersionedStore WindowStore "
        "SessionWindows SlidingWindows TimeWindows"
    )
    serdes = (object.__new__(kind) for kind in (Integer, Double, Avro, JsonSchema, Protobuf))
    assert " ".join(map(format_name, serdes)) == "Integer Double Avro JsonSchema Protobuf"


def test_each_window_kind_and_size_has_its_own_format() -> None:
    kinds = [
        TimeWindows(MINUTE, grace=timedelta(0)),
        TimeWindows(HOUR, grace=timedelta(0)),
        SlidingWindows(MINUTE, grace=timedelta(0)),
        SessionWindows(MINUTE, grace=timedelta(0)),
    ]
    assert len(set(map(format_of, kinds))) == len(kinds)


def test_a_longer_grace_period_does_not_change_the_format() -> None:
    assert format_of(TimeWindows(MINUTE, grace=HOUR)) == format_of(TimeWindows(MINUTE, grace=timedelta(0)))
