"""Tests that a record that can't be decoded, processed or written either stops the application or is
skipped."""

from datetime import timedelta
from pathlib import Path
from typing import Any, Literal

import pytest

from ottla.streams import (
    App,
    Context,
    Failure,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
    log_and_continue,
)
from ottla.testing.streams import SimulatedTestDriver

NUMBERS, RAW_NUMBERS = Topic("numbers", key=str, value=int), Topic("numbers", key=str, value=bytes)
TEXTS, FAILED = Topic("texts", key=str, value=str), Topic("failed", key=str)
TOO_LARGE = 2_000_000


def app_with_dead_letters(**settings: Any) -> App:
    return App("app", dead_letter_topic=FAILED.name, retry_delays_ms=[], **settings)


def text_of(length: int) -> str:
    if length < 0:
        raise ValueError("negative")
    return "x" * length


def test_a_source_table_keeps_its_decodable_records_across_restarts() -> None:
    app = app_with_dead_letters(state_store="memory", topology_optimization="reuse.ktable.source.topics")
    table = app.table(NUMBERS, name="latest")
    table.map_values(text_of).to(TEXTS)
    with SimulatedTestDriver(app) as simulated:
        for driver in (simulated, TopologyTestDriver(app)):
            driver.send(NUMBERS, 1, key="undecodable")
            driver.send(RAW_NUMBERS, b"bad", key="undecodable")
            driver.send(NUMBERS, -1, key="refused")
            for number in range(-1, 6):
                driver.send(NUMBERS, number, key="corrected")
            assert dict(driver.query(table)) == {"undecodable": 1, "refused": -1, "corrected": 5}
            assert [key for key, _ in driver.read(FAILED)] == ["undecodable", "refused", "corrected"]


@pytest.mark.integration
def test_a_global_table_skips_an_undecodable_record_without_a_dead_letter() -> None:
    app = app_with_dead_letters()
    table = app.global_table(NUMBERS)
    app.stream(TEXTS)
    with SimulatedTestDriver(app) as simulated:
        for driver in (simulated, TopologyTestDriver(app)):
            driver.send(RAW_NUMBERS, b"bad", key="a")
            driver.send(NUMBERS, 1, key="b")
            assert dict(driver.query(table)) == {"b": 1}
            assert driver.read(FAILED) == []


@pytest.mark.integration
@pytest.mark.parametrize("is_stored", [False, True])
def test_a_record_whose_result_is_too_large_is_dead_lettered(*, is_stored: bool) -> None:
    app = app_with_dead_letters()
    texts = app.stream(NUMBERS).map_values(text_of)
    (texts.to_table("latest").map_values(lambda text: text[0]) if is_stored else texts).to(TEXTS)
    with SimulatedTestDriver(app) as driver:
        driver.send(NUMBERS, TOO_LARGE, key="a")
        driver.send(NUMBERS, 1, key="b")
        assert driver.read(TEXTS) == [("b", "x")]
        assert driver.read(FAILED) == [("a", TOO_LARGE.to_bytes(8))]


def test_an_oversized_dead_letter_contains_only_a_reference_to_its_record() -> None:
    app = app_with_dead_letters()
    app.stream(TEXTS).map_values({"known": 1}.__getitem__)
    driver = TopologyTestDriver(app)
    driver.send(TEXTS, text_of(1_047_000), key="a")
    (letter,) = driver.read_records(Topic(FAILED.name))
    assert letter.value is None
    assert dict(letter.headers)["__streams.errors.offset"] == b"0"
    assert len(repr(letter)) < 100_000


def test_the_handler_decides_the_outcome_for_every_kind_of_failure() -> None:
    kinds = []

    def handle(failure: Failure) -> Literal["continue", "fail"]:
        kinds.append(failure.kind)
        return "fail" if failure.record and failure.record.key == b"important" else "continue"

    app = app_with_dead_letters(error_handler=handle)
    app.stream(NUMBERS).map_values(text_of).to(TEXTS)
    driver = TopologyTestDriver(app)
    driver.send(RAW_NUMBERS, b"bad", key="a")
    driver.send(NUMBERS, -1, key="b")
    driver.send(NUMBERS, TOO_LARGE, key="c")
    assert kinds == ["deserialization", "processing", "production"]
    with pytest.raises(ValueError, match="negative"):
        driver.send(NUMBERS, -1, key="important")
    assert [key for key, _ in driver.read(FAILED)] == ["a", "b", "c"]


@pytest.mark.integration
def test_a_skipped_record_is_logged_and_rolled_back_if_there_is_no_dead_letter_topic(
    caplog: pytest.LogCaptureFixture,
) -> None:
    app = App("app", error_handler=log_and_continue, retry_delays_ms=[])
    app.stream(NUMBERS).group_by_key().reduce("sums", int.__add__).map_values(text_of).to(TEXTS)
    with SimulatedTestDriver(app) as driver:
        for number in (1, -5, 1):
            driver.send(NUMBERS, number, key="a")
        assert driver.read(TEXTS) == [("a", "x"), ("a", "xx")]
    assert "Skipped numbers-0, offset 1" in caplog.text


def test_a_handler_must_be_a_callable_that_returns_continue_or_fail() -> None:
    with pytest.raises(TypeError, match="error_handler must be Callable"):
        app_with_dead_letters(error_handler="continue")
    app = app_with_dead_letters(error_handler=print)
    app.stream(NUMBERS)
    with pytest.raises(TypeError, match="must return 'continue' or 'fail'"):
        TopologyTestDriver(app).send(RAW_NUMBERS, b"bad", key="a")


def test_a_skipped_record_does_not_close_windows() -> None:
    app = app_with_dead_letters()
    windows = (
        app.stream(NUMBERS).group_by_key().windowed_by(TimeWindows(timedelta(seconds=1), grace=timedelta(0)))
    )
    sums = windows.reduce("sums", int.__add__)
    sums.map_values(text_of)
    driver = TopologyTestDriver(app)
    for number, timestamp_ms in ((1, 0), (-1, 1_000_000), (2, 1)):
        driver.send(NUMBERS, number, key="a", timestamp_ms=timestamp_ms)
    assert list(driver.query(sums).values()) == [3]


def test_keys_expire_even_if_a_record_with_a_later_timestamp_was_skipped() -> None:
    app = app_with_dead_letters()
    table = app.stream(NUMBERS).map_values(text_of).to_table("texts", ttl=timedelta(seconds=10))
    driver = TopologyTestDriver(app)
    for key, number, time_ms in [("old", 1, 0), ("refused", -1, 1_000_000), ("new", 1, 500_000)]:
        driver.send(NUMBERS, number, key=key, timestamp_ms=time_ms)
    assert list(driver.query(table)) == ["new"]


def test_a_record_with_several_failed_calls_produces_one_dead_letter(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def call(length: int) -> str:
        return text_of(length)

    app = app_with_dead_letters()
    app.stream(NUMBERS).flat_map_values(lambda number: [number, number]).map_values_async(call).to(TEXTS)
    driver = TopologyTestDriver(app)
    driver.send(NUMBERS, -1, key="ana")
    assert len(driver.read(FAILED)) == 1
    [warning] = caplog.messages
    assert warning.startswith("Skipped numbers-0, offset 0, because of ValueError. See the topic failed.")
    assert "\n  File " in warning


def test_a_driver_refuses_to_read_a_topic_that_the_application_does_not_use() -> None:
    app = App("app")
    app.stream(NUMBERS).map_values(text_of).to(TEXTS)
    with pytest.raises(ValueError, match="no topic textz"):
        TopologyTestDriver(app).read(Topic("textz"))


@pytest.mark.parametrize("name", [FAILED, "bad name"])
def test_the_dead_letter_topic_must_have_a_valid_name(name: Any) -> None:
    with pytest.raises((TypeError, ValueError), match=r"dead_letter_topic .*must be"):
        App("app", dead_letter_topic=name)


def test_an_application_cannot_read_its_own_dead_letter_topic() -> None:
    app = app_with_dead_letters()
    app.stream(FAILED)
    with pytest.raises(TopologyError, match="reads its own dead-letter topic"):
        TopologyTestDriver(app)


@pytest.mark.parametrize("timestamp", [-1, 1.5])
def test_a_record_fails_if_its_processor_forwards_an_invalid_timestamp(timestamp: Any) -> None:
    class Forward:
        def __init__(self, context: Context[str, str]) -> None:
            self.context = context

        def process(self, key: str, _: int) -> None:
            self.context.forward(key, "text", timestamp_ms=timestamp)

    app = app_with_dead_letters()
    app.stream(NUMBERS).process(Forward).to(TEXTS)
    driver = TopologyTestDriver(app)
    driver.send(NUMBERS, 1, key="ana")
    assert (len(driver.read(FAILED)), driver.read(TEXTS)) == (1, [])


class Unprintable(Exception):
    def __str__(self) -> str:
        raise AttributeError("no text")


def test_an_unprintable_error_still_produces_a_dead_letter() -> None:
    def fail(_: int) -> str:
        raise Unprintable

    app = app_with_dead_letters()
    app.stream(NUMBERS).map_values(fail).to(TEXTS)
    driver = TopologyTestDriver(app)
    driver.send(NUMBERS, 1, key="a")
    (letter,) = driver.written[FAILED.name]
    assert ("__streams.errors.exception", b"Unprintable") in letter.headers


def test_the_dead_letter_topic_can_be_set_with_the_kafka_property() -> None:
    app = App("app", properties={"errors.dead.letter.queue.topic.name": "failed", "retry.delays.ms": ""})
    assert app.settings.dead_letter_topic == "failed"


@pytest.mark.parametrize(
    "settings",
    [
        {"dead_letter_topic": "failed"},
        {"error_handler": log_and_continue},
        {"properties": {"errors.dead.letter.queue.topic.name": "failed"}},
    ],
)
def test_an_application_that_can_skip_records_requires_retry_delays(settings: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=r"(?s)retry_delays_ms=\[\].*\[100, 1000, 10000\].*permanent_errors"):
        App("app", **settings)


def test_an_application_that_cannot_skip_records_retries_by_default() -> None:
    assert App("app").settings.failure_policy.decide(ValueError()).delay_ms == 100


@pytest.mark.parametrize(("text", "delays_ms"), [("100,1000", [100, 1000]), ("5 , 0 ", [5, 0]), ("", [])])
def test_retry_delays_can_be_set_in_a_properties_file(
    text: str, delays_ms: list[int], tmp_path: Path
) -> None:
    file = tmp_path / "app.properties"
    file.write_text(f"retry.delays.ms={text}\n")
    assert App("app", properties=file, dead_letter_topic="failed").settings.retry_delays_ms == delays_ms


@pytest.mark.parametrize("text", ["1s", "100,,1000", "-1", "[100]"])
def test_invalid_retry_delays_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"retry[._]delays[._]ms"):
        App("app", properties={"retry.delays.ms": text})
