"""Applications whose results depend on the order of records after a repartition. None has a grace period."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

from ottla.streams import (
    App,
    Context,
    SessionWindows,
    SlidingWindows,
    StateStore,
    Stream,
    Table,
    TimeWindows,
    Topic,
)
from tests.streams.simulated_ward import RESULTS

DOSES, ORDERS, BEDS = (Topic(name, key=str, value=int) for name in ("doses", "orders", "beds"))
WARDS = 4
IDLE = timedelta(seconds=10)
_SECOND = timedelta(seconds=1)
_WINDOWS = TimeWindows(_SECOND, grace=timedelta(0))
_HASHES = StateStore("hashes", key=str, value=int)

Doses = Stream[str, int]


def ward_of(number: int) -> str:
    return f"ward-{number % WARDS}"


def _hash(total: int, number: int) -> int:
    """An aggregate that differs for another order of the numbers."""
    return (31 * total + number + 1) % 1_000_003


def _write(windows: Table[Any, int]) -> None:
    windows.to_stream().map(lambda window, total: (repr(window), total), key=str, value=int).to(RESULTS)


def tumbling_windows(_: App, doses: Doses) -> None:
    _write(
        doses.group_by(ward_of).windowed_by(_WINDOWS, late="drop").aggregate("hashes", int, _hash, value=int)
    )


def session_windows(_: App, doses: Doses) -> None:
    _write(
        doses.group_by(ward_of)
        .windowed_by(SessionWindows(_SECOND / 5, grace=timedelta(0)), late="drop")
        .reduce("hashes", _hash)
    )


def sliding_windows(_: App, doses: Doses) -> None:
    _write(
        doses.group_by(ward_of)
        .windowed_by(SlidingWindows(_SECOND / 5, grace=timedelta(0)), late="drop")
        .reduce("hashes", _hash)
    )


def suppress(_: App, doses: Doses) -> None:
    _write(
        doses.group_by(ward_of).windowed_by(_WINDOWS, late="drop").reduce("hashes", _hash).suppress("final")
    )


def left_join(app: App, doses: Doses) -> None:
    orders = app.stream(ORDERS).select_key(ward_of)
    pairs = doses.select_key(ward_of).left_join(
        orders,
        lambda dose, order: f"{dose}/{order}",
        within=_SECOND / 5,
        name="pairs",
        value=str,
        grace=timedelta(0),
        late="drop",
    )
    pairs.map(lambda _, pair: (pair, 1), key=str, value=int).to(RESULTS)


def table_join(app: App, doses: Doses) -> None:
    pairs = doses.select_key(ward_of).join(
        app.table(BEDS), lambda dose, bed: f"{dose}/{bed}", name="pairs", value=str
    )
    pairs.map(lambda _, pair: (pair, 1), key=str, value=int).to(RESULTS)


def chain(_: App, doses: Doses) -> None:
    hashes = doses.group_by(ward_of).reduce("first", _hash).to_stream()
    _write(hashes.group_by(ward_of).windowed_by(_WINDOWS, late="drop").reduce("second", _hash))


class _Reporter:
    def __init__(self, context: Context[str, int]) -> None:
        self._context = context
        self._hashes = context.store(_HASHES)
        context.every(_SECOND, self._report, clock="stream")

    def process(self, ward: str, number: int) -> None:
        self._hashes[ward] = _hash(self._hashes.get(ward, 0), number)

    def _report(self) -> None:
        for ward, total in self._hashes.items():
            self._context.forward(f"{ward} at {self._context.timestamp}", total)


def stream_time_timer(_: App, doses: Doses) -> None:
    # Each task has its own stream time, and the test driver has one task.
    doses.select_key(ward_of).repartition("wards", partitions=1).process(_Reporter, _HASHES).to(RESULTS)


def _wards_that_go_quiet(doses: Doses) -> Doses:
    return doses.filter(lambda number: number < 300 * (1 + number % WARDS))


def _write_totals(seconds: Table[Any, int]) -> None:
    everywhere = seconds.to_stream().group_by(lambda _: "all", key=str)
    _write(
        everywhere.windowed_by(
            TimeWindows(3 * _SECOND, grace=timedelta(0)), emit="close", idle=IDLE / 5, late="drop"
        ).sum("totals")
    )


def totals_of_closed_windows(_: App, doses: Doses) -> None:
    seconds = (
        _wards_that_go_quiet(doses)
        .group_by(ward_of)
        .windowed_by(_WINDOWS, emit="close", idle=IDLE, late="drop")
    )
    _write_totals(seconds.reduce("hashes", _hash))


def totals_of_suppressed_windows(_: App, doses: Doses) -> None:
    seconds = _wards_that_go_quiet(doses).group_by(ward_of).windowed_by(_WINDOWS, late="drop")
    _write_totals(seconds.reduce("hashes", _hash).suppress("final", idle=IDLE, late="drop"))


def totals_until_all_go_quiet(_: App, doses: Doses) -> None:
    wards = doses.filter(lambda number: number < 1_000).group_by(ward_of)
    _write_totals(wards.windowed_by(_WINDOWS, emit="close", idle=IDLE, late="drop").reduce("hashes", _hash))


Build = Callable[[App, Doses], None]
IDLE_TOPOLOGIES: list[Build] = [
    totals_of_closed_windows,
    totals_of_suppressed_windows,
    totals_until_all_go_quiet,
]
"""Their last results appear only after a time without records."""
TOPOLOGIES: list[Build] = [
    tumbling_windows,
    session_windows,
    sliding_windows,
    suppress,
    left_join,
    table_join,
    chain,
    stream_time_timer,
]
