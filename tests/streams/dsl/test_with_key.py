"""Tests that after `with_key()`, each function in the next step receives the key as its first argument."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    Stream,
    Table,
    TimeWindows,
    Topic,
    TopologyTestDriver,
)

LEFT, RIGHT = Topic("left", key=str, value=str), Topic("right", key=str, value=str)
SECOND = timedelta(seconds=1)


def results(app: App, last: Stream[Any, Any] | Table[Any, Any], *records: str) -> list[Any]:
    """Process records such as "left k x", 100 ms apart, and return the values that `last` passes on."""
    seen: list[Any] = []
    (last.to_stream() if isinstance(last, Table) else last).foreach(lambda _, value: seen.append(value))
    driver = TopologyTestDriver(app)
    for number, record in enumerate(records):
        topic, key, value = record.split()
        driver.send(LEFT if topic == "left" else RIGHT, value, key=key, timestamp_ms=5000 + 100 * number)
    return seen


def concatenate(*arguments: str | None) -> str:
    return "".join(each or "-" for each in arguments)


async def concatenate_later(key: str, value: str) -> str:
    return key + value


def is_k(key: str, value: str) -> bool:
    return key == "k"


STREAM_STEPS: dict[str, tuple[Callable[[Stream[str, str, str]], Any], list[Any]]] = {
    "filter": (lambda keyed: keyed.filter(is_k), ["x"]),
    "filter_not": (lambda keyed: keyed.filter_not(is_k), ["y"]),
    "map_values": (lambda keyed: keyed.map_values(concatenate), ["kx", "ly"]),
    "map_values_async": (lambda keyed: keyed.map_values_async(concatenate_later), ["kx", "ly"]),
    "flat_map_values": (lambda keyed: keyed.flat_map_values(lambda k, v: [k, v]), ["k", "x", "l", "y"]),
    "select_key": (lambda keyed: keyed.select_key(concatenate).map(lambda k, _: (k, k)), ["kx", "ly"]),
    "split": (lambda keyed: keyed.split(is_k)[1], ["y"]),
    "group_by": (lambda keyed: keyed.group_by(lambda k, v: len(k + v), key=int).count("counts"), [1, 2]),
}


@pytest.mark.parametrize("step", STREAM_STEPS)
def test_stream_functions_receive_the_key(step: str) -> None:
    app, (add_step, expected) = App("app"), STREAM_STEPS[step]
    assert results(app, add_step(app.stream(LEFT).with_key()), "left k x", "left l y") == expected


TABLE_STEPS: dict[str, tuple[Callable[[Table[str, str, str]], Any], list[Any]]] = {
    "filter": (lambda keyed: keyed.filter(is_k), ["x", "z"]),
    "filter_not": (lambda keyed: keyed.filter_not(is_k), ["y"]),
    "map_values": (lambda keyed: keyed.map_values(concatenate), ["kx", "ly", "kz"]),
    "group_by": (lambda keyed: keyed.group_by(lambda k, _: k, key=str).count("counts"), [1, 1, 1]),
}


@pytest.mark.parametrize("step", TABLE_STEPS)
def test_table_functions_receive_the_key(step: str) -> None:
    app, (add_step, expected) = App("app"), TABLE_STEPS[step]
    last = add_step(app.table(LEFT).with_key())
    assert results(app, last, "left k x", "left l y", "left k z") == expected


def test_functions_that_compute_values_for_a_join_receive_the_key() -> None:
    app = App("app")
    joined = app.stream(LEFT).join(app.table(RIGHT).with_key().map_values(concatenate), concatenate)
    assert results(app, joined, "right k r", "left k x") == ["xkr"]


JOINS: dict[str, Callable[[App], Any]] = {
    "stream and table": lambda app: app.stream(LEFT).with_key().join(app.table(RIGHT), concatenate),
    "stream and global table": lambda app: (
        app.stream(LEFT).with_key().join(app.global_table(RIGHT), concatenate, on=lambda key, _: key)
    ),
    "streams": lambda app: (
        app.stream(LEFT)
        .with_key()
        .join(app.stream(RIGHT), concatenate, within=SECOND, name="join", grace=timedelta(0), late="drop")
    ),
    "tables": lambda app: app.table(LEFT).with_key().join(app.table(RIGHT), concatenate),
    "foreign key": lambda app: (
        app.table(LEFT).with_key().join(app.table(RIGHT), concatenate, on=lambda key, _: key, name="join")
    ),
}


@pytest.mark.parametrize("join", JOINS)
def test_join_functions_receive_the_key(join: str) -> None:
    app = App("app")
    assert results(app, JOINS[join](app), "right k r", "left k x") == ["kxr"]


def test_an_unmatched_record_is_joined_with_its_own_key_when_its_window_closes() -> None:
    app, within = App("app"), timedelta(milliseconds=10)
    joined = (
        app.stream(LEFT)
        .with_key()
        .outer_join(
            app.stream(RIGHT), concatenate, within=within, name="join", grace=timedelta(0), late="drop"
        )
    )
    assert results(app, joined, "left k x", "right l y", "left m z") == ["kx-", "l-y"]


@pytest.mark.parametrize(
    "windows", [None, TimeWindows(SECOND, grace=timedelta(0)), SlidingWindows(SECOND, grace=timedelta(0))]
)
def test_an_aggregator_receives_the_key_without_its_window(
    windows: TimeWindows | SlidingWindows | None,
) -> None:
    app = App("app")
    grouped = app.stream(LEFT).group_by_key()
    keyed = grouped.with_key() if windows is None else grouped.windowed_by(windows, late="drop").with_key()
    totals = keyed.aggregate("totals", str, lambda key, total, value: total + key + value)
    assert results(app, totals, "left k x", "left l y", "left k z")[-1] == "kxkz"


def test_a_reducer_receives_the_key() -> None:
    app = App("app")
    totals = app.stream(LEFT).group_by_key().with_key().reduce("totals", concatenate)
    assert results(app, totals, "left k x", "left k y") == ["x", "kxy"]


def test_both_session_functions_receive_the_key() -> None:
    app = App("app")
    sessions = (
        app.stream(LEFT).group_by_key().windowed_by(SessionWindows(SECOND, grace=timedelta(0)), late="drop")
    )
    totals = sessions.with_key().aggregate("totals", str, concatenate, lambda key, a, b: f"({key}{a}{b})")
    assert results(app, totals, "left k x", "left k y") == ["k-x", "k(kk-x)y"]


def test_each_cogroup_function_receives_the_key_only_if_requested() -> None:
    app = App("app")
    left, right = app.stream(LEFT).group_by_key(), app.stream(RIGHT).group_by_key()
    first = left.cogroup(concatenate)
    sessions = (
        first.with_key()
        .cogroup(right, concatenate)
        .windowed_by(SessionWindows(SECOND, grace=timedelta(0)), late="drop")
    )
    totals = sessions.with_key().aggregate("totals", str, lambda key, a, b: f"({key}{a}{b})")
    assert results(app, totals, "left k x", "right k y", "left k z") == ["-x", "k(k-x)y", "(kk(k-x)y)z"]


def test_the_adder_and_subtractor_receive_the_group_key() -> None:
    app = App("app")
    keyed = app.table(LEFT).group_by(lambda _: "g", key=str).with_key()
    totals = keyed.aggregate("totals", str, lambda k, t, v: f"{t}+{k}{v}", lambda k, t, v: f"{t}-{k}{v}")
    assert results(app, totals, "left k x", "left k y") == ["+gx", "+gx-gx+gy"]


def test_only_the_next_step_receives_the_key() -> None:
    app = App("app")
    stream = app.stream(LEFT)
    longer = stream.with_key().map_values(concatenate).map_values(len)
    assert results(app, longer.merge(stream.map_values(len)), "left k x") == [2, 1]


def test_a_function_that_expects_the_key_is_rejected_with_a_hint() -> None:
    with pytest.raises(TypeError, match=r"`lambda value: …`\. To get the key too, call `with_key\(\)`"):
        App("app").stream(LEFT).filter(is_k)  # type: ignore[arg-type]


def test_a_function_that_does_not_take_the_key_is_rejected_after_with_key() -> None:
    keyed: Any = App("app").stream(LEFT).group_by_key().with_key()
    with pytest.raises(TypeError, match="`lambda key, total, value: …`"):
        keyed.reduce("totals", lambda total, value: total + value)
