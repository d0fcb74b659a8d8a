"""Tests that processors can store windows and sessions, and can be tested without an application."""

from datetime import timedelta

import pytest

from ottla.streams import (
    App,
    Context,
    DuplicateWindowStateStore,
    MockContext,
    MockValuesContext,
    SessionStateStore,
    StateStore,
    Topic,
    VersionedStateStore,
    Windowed,
    WindowStateStore,
)
from ottla.testing.streams import SimulatedTestDriver

SECOND = timedelta(seconds=1)
WINDOWS = WindowStateStore("windows", key=str, value=int, size=SECOND, retention=3 * SECOND)
SESSIONS = SessionStateStore("sessions", key=str, value=int, retention=3 * SECOND)


class Recent:
    """Passes on how many windows and sessions of a key are stored."""

    def __init__(self, context: Context[str, int]) -> None:
        self.context = context

    def process(self, key: str, value: int) -> None:
        now_ms = self.context.timestamp
        for store in (self.context.store(WINDOWS), self.context.store(SESSIONS)):
            store[Windowed(key, now_ms, now_ms + 1000)] = value
            self.context.forward(key, len(store.fetch(key, 0, now_ms)))


@pytest.mark.slow
def test_windows_and_sessions_survive_restarts_until_their_retention_ends() -> None:
    numbers, counts = Topic("numbers", key=str, value=int), Topic("counts", key=str, value=int)
    app = App("app")
    app.stream(numbers).process(Recent, WINDOWS, SESSIONS).to(counts)
    with SimulatedTestDriver(app) as driver:
        for second in range(5):
            driver.send(numbers, 1, key="a", timestamp_ms=1000 * second)
        assert [count for _, count in driver.read(counts)] == [1, 1, 2, 2, 3, 3, 3, 3, 3, 3]


def test_windows_are_fetched_by_start_time_and_sessions_by_overlap() -> None:
    context, window = MockContext[str, int](WINDOWS, SESSIONS), Windowed("a", 0, 1000)
    windows, sessions = context.store(WINDOWS), context.store(SESSIONS)
    windows[window] = sessions[window] = 7
    assert windows.fetch("a", 0, 0) == sessions.fetch("a", 500, 600) == [(window, 7)]
    assert windows.fetch("a", 500, 600) == sessions.fetch("b", 500, 600) == []
    del windows[window], sessions[window]
    assert dict(windows) == dict(sessions) == {}


def test_a_window_that_does_not_fit_its_store_is_rejected() -> None:
    context = MockContext[str, int](WINDOWS, SESSIONS)
    with pytest.raises(ValueError, match="does not match this store's window size"):
        context.store(WINDOWS)[Windowed("a", 0, 5)] = 1
    with pytest.raises(ValueError, match="ends before it starts"):
        context.store(SESSIONS)[Windowed("a", 5, 0)] = 1


def test_duplicates_keep_their_insertion_order() -> None:
    store = DuplicateWindowStateStore("all", key=str, value=int, size=SECOND, retention=SECOND)
    duplicates, window = MockContext[str, int](store).store(store), Windowed("a", 0, 1000)
    for value in (7, 3, 7):
        duplicates.add(window, value)
    assert duplicates.fetch("a", 0, 0) == duplicates.items() == [(window, 7), (window, 3), (window, 7)]


def test_a_versioned_store_acts_as_a_dictionary_of_its_latest_values() -> None:
    store = VersionedStateStore("beds", key=str, value=int, history=SECOND)
    context = MockContext[str, int](store)
    beds = context.store(store)
    beds["ana"] = 1
    beds.put("bob", 2, 1500)
    context.advance(SECOND)
    beds.clear()
    assert dict(beds) == {"bob": 2}
    assert beds.version("ana", 999) == (1, 0, 1000)


def test_a_mock_context_expires_keys_and_calls_timers() -> None:
    seen = StateStore("seen", key=str, value=int, ttl=2 * SECOND)
    context = MockContext[str, int](seen)
    context.every(SECOND, lambda: context.forward("keys", len(context.store(seen))))
    context.store(seen)["a"] = 1
    context.advance(SECOND)
    context.advance(SECOND)
    assert context.forwarded == [("keys", 1, 1000), ("keys", 0, 2000)]


def test_a_mock_value_context_uses_the_key_and_headers_set_by_the_test() -> None:
    context = MockValuesContext[int](headers=[("ward", b"3")])
    context.key = "a"
    context.forward(len(context.headers))
    assert context.forwarded == [("a", 1, 0)]
