"""Tests that mistakes in an application are rejected where they are made, with a suggested fix."""

import asyncio
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
    Windowed,
)

WORDS = Topic("words", key=str, value=str)
NUMBERS = Topic("numbers", key=str, value=int)
MINUTE = timedelta(minutes=1)
NAME: Any = "words"


@pytest.mark.parametrize(
    ("use", "message"),
    [
        (
            lambda app: app.stream(WORDS).group_by_key().count("c", ttl=5),
            "int is not a duration. Pass a timedelta",
        ),
        (lambda app: app.stream(WORDS).group_by_key().windowed_by(MINUTE, late="drop"), "Pass TimeWindows"),
        (lambda app: app.stream(WORDS).group_by_key().aggregate("c", 0, max), "0 is not a function"),
        (lambda app: app.stream(WORDS).filter(False), "False is not a function"),
        (lambda app: app.stream(WORDS).filter(lambda key, value: True), "Write it as `lambda value: "),
        (lambda app: app.stream(WORDS).map(lambda value: value), "Write it as `lambda key, value: "),
        (lambda app: TopologyTestDriver(app).send(WORDS, "a", key="b", timestamp_ms=NAME), "must be an int"),
        (lambda app: app.stream(WORDS).peek(None), "None is not a function"),
        (lambda app: app.stream(WORDS).process(object()), "Pass a function without calling it"),
        (lambda app: app.stream(WORDS).join(NUMBERS, max), "Create one with app.stream or app.table"),
        (lambda app: app.stream(WORDS).merge(app.table(NUMBERS)), "merge needs a stream"),
        (lambda app: app.stream(WORDS, NUMBERS), "words, numbers have different types"),
        (
            lambda app: app.stream(WORDS).join(
                app.stream(NUMBERS), max, within=MINUTE, grace=timedelta(0), late="drop"
            ),
            "need a `name`",
        ),
        (lambda app: TopologyTestDriver(app).query(app.stream(WORDS)), "is not a table"),
        (lambda app: app.query(NAME), "'words' is not a table"),
        (lambda app: TopologyTestDriver(app).send(NAME, "a"), "'words' has no types"),
        (lambda app: TopologyTestDriver(app).read(NAME), "'words' has no types"),
    ],
)
def test_an_argument_of_the_wrong_type_is_rejected(use: Callable[[Any], object], message: str) -> None:
    with pytest.raises(TypeError, match=message):
        use(App("words"))


@pytest.mark.parametrize(
    "use",
    [
        lambda app: TimeWindows(MINUTE, grace=-MINUTE),
        lambda app: SlidingWindows(MINUTE, grace=-MINUTE),
        lambda app: SessionWindows(MINUTE, grace=-MINUTE),
        lambda app: app.stream(WORDS).join(app.table(NUMBERS, name="n"), max, grace=-MINUTE, late="drop"),
        lambda app: app.stream(WORDS).join(
            app.stream(WORDS), max, within=MINUTE, name="j", grace=-MINUTE, late="drop"
        ),
    ],
)
def test_a_negative_grace_period_is_rejected(use: Callable[[Any], object]) -> None:
    with pytest.raises(ValueError, match="grace is -1 day, 23:59:00, but must not be negative"):
        use(App("words"))


@pytest.mark.parametrize(("application", "step"), [("my words", "counts"), ("words", "my counts")])
def test_a_name_that_is_not_a_valid_topic_name_is_rejected(application: str, step: str) -> None:
    words = App(application).stream(WORDS).group_by_key()
    with pytest.raises(TopologyError, match="Use only letters, digits"):
        words.count(step)


@pytest.mark.parametrize(
    "use",
    [
        lambda app: app.table(NUMBERS, name="latest"),
        lambda app: app.global_table(NUMBERS, name="latest"),
        lambda app: app.stream(NUMBERS).to_table("latest"),
        lambda app: app.stream(NUMBERS).group_by_key().count("latest"),
    ],
)
def test_duplicate_table_names_are_rejected(use: Callable[[App], object]) -> None:
    app = App("words")
    app.table(WORDS, name="latest")
    with pytest.raises(TopologyError, match="two stores with the name latest"):
        use(app)


def test_the_error_for_a_mistyped_result_names_the_topic() -> None:
    app = App("words")
    wrong: Any = NUMBERS
    app.stream(WORDS).to(wrong)
    with pytest.raises(
        TypeError, match="A result for the topic numbers can't be encoded: this str is not a 64-bit"
    ):
        TopologyTestDriver(app).send(WORDS, "a", key="k")


def test_querying_a_windowed_table_with_a_plain_key_suggests_a_windowed_key() -> None:
    app = App("words")
    counts = (
        app.stream(WORDS)
        .group_by_key()
        .windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop")
        .count("counts")
    )
    driver = TopologyTestDriver(app)
    driver.send(WORDS, "a", key="k")
    found: Any = driver.query(counts)
    assert found[Windowed("k", 0, 60_000)] == 1
    with pytest.raises(TypeError, match=r"use Windowed\('k', start_ms, end_ms\) as the key"):
        found["k"]
    wrong: Any = "k"
    with pytest.raises(TypeError, match=r"use Windowed\('k', start_ms, end_ms\) as the key"):
        asyncio.run(app.get(counts, wrong))


def test_printing_a_queried_table_shows_its_entries() -> None:
    app = App("words")
    latest = app.table(WORDS, name="latest")
    driver = TopologyTestDriver(app)
    driver.send(WORDS, "a", key="k")
    assert str(driver.query(latest)) == "{'k': 'a'}"


def test_a_topic_chooser_that_returns_a_name_instead_of_a_topic_is_rejected() -> None:
    app, pulses = App("ward"), Topic("pulses", key=str, value=int)
    app.stream(pulses).to(lambda _key, _value: "out")  # type: ignore[arg-type, return-value]
    with pytest.raises(TypeError, match="'out' has no types"):
        TopologyTestDriver(app).send(pulses, 72, key="ana")
