"""Tests for topology steps, run in the test driver."""

import asyncio
from datetime import timedelta

import pytest

from ottla.client import UndecodableRecord
from ottla.streams import (
    App,
    Context,
    JoinWindows,
    StateStore,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
    ValuesContext,
)

LINES = Topic("lines", value=str)
TOTALS = Topic("totals", key=str, value=int)
TOTALS_OUT = Topic("totals-out", key=str, value=int)
MINUTE = timedelta(minutes=1)


def test_words_are_counted() -> None:
    app = App("word-count")
    words = app.stream(LINES).flat_map_values(str.split, value=str)
    counts = words.group_by(str.lower, key=str).count("word-counts")
    counts.to(TOTALS)
    driver = TopologyTestDriver(app)
    driver.send(LINES, "Hello big world hello")
    assert driver.read(TOTALS) == [("hello", 1), ("big", 1), ("world", 1), ("hello", 2)]
    assert driver.query(counts)["hello"] == 2
    assert dict(driver.query(counts)) == {"big": 1, "hello": 2, "world": 1}


def test_types_are_inferred_from_function_annotations() -> None:
    def by_length(_: bytes | None, line: str) -> list[tuple[int, str]]:
        return [(len(word), word) for word in line.split()]

    app = App("lengths")
    latest = app.stream(LINES).flat_map(by_length).to_table("latest")
    driver = TopologyTestDriver(app)
    driver.send(LINES, "one three two")
    assert dict(driver.query(latest)) == {3: "two", 5: "three"}


def test_the_error_for_an_unknown_type_names_the_step() -> None:
    words = App("word-count").stream(LINES).flat_map_values(str.split)
    with pytest.raises(
        TopologyError, match=r"the values of KSTREAM-FLATMAPVALUES-0000000001 \(test_steps.py, line \d+\)"
    ):
        words.group_by(str).count("word-counts")


def test_a_failed_record_is_dead_lettered_without_changing_state() -> None:
    """The first of its words is counted before the second one fails."""
    app = App("word-count", dead_letter_topic="failed", retry_delays_ms=[])
    seen, failed = StateStore("seen", key=str, value=int), Topic("failed", value=str)

    class Words:
        def __init__(self, context: Context[str, int]) -> None:
            self.context, self.seen = context, context.store(seen)

        def process(self, key: bytes | None, line: str) -> None:
            for word in line.split():
                self.seen[word] = self.seen.get(word, 0) + 1
                self.context.forward(word, self.seen[word] // (word != "bad"))

    app.stream(LINES).process(Words, seen).to(TOTALS)
    driver = TopologyTestDriver(app)
    driver.send(LINES, "good bad")
    driver.send(LINES, "good")
    assert driver.read(TOTALS) == [("good", 1)]
    (letter,) = driver.read_records(failed)
    headers = dict(letter.headers)
    assert letter.value == "good bad"
    assert headers["__streams.errors.exception"] == b"ZeroDivisionError"
    assert headers["__streams.errors.topic"] == b"lines"
    assert headers["__streams.errors.offset"] == b"0"


def test_the_error_identifies_the_failed_record() -> None:
    app = App("numbers")
    app.stream(Topic("numbers", value=int)).map_values(lambda number: 1 // number, value=int).to(
        Topic("inverse", value=int)
    )
    with pytest.raises(ZeroDivisionError) as failed:
        TopologyTestDriver(app).send(Topic("numbers", value=int), 0)
    assert failed.value.__notes__ == ["Task 0_0 failed at numbers-0, offset 0."]


def test_a_null_that_the_topic_does_not_allow_is_reported() -> None:
    app = App("lengths")
    app.stream(LINES).map_values(len, value=int).to(Topic("lengths", value=int))
    with pytest.raises(
        UndecodableRecord, match="lines-0 at offset 0: Its key or value does not match the Topic's type"
    ):
        TopologyTestDriver(app).send(Topic("lines"), None)


def test_a_topic_cannot_be_read_as_both_a_stream_and_a_table() -> None:
    app = App("twice")
    app.stream(LINES)
    app.stream(LINES)
    with pytest.raises(TopologyError, match="The topic lines is read twice"):
        app.table(Topic("lines", key=str, value=int))


def test_joining_after_a_key_change_requires_a_named_repartition_topic() -> None:
    app = App("wards")
    wards = app.table(Topic("wards", key=str, value=str))
    with pytest.raises(TopologyError, match=r"needs a topic to repartition them. .* name='by-patient'"):
        app.stream(LINES).select_key(str.lower, key=str).join(wards, str.__add__)


def test_an_application_needs_a_topic() -> None:
    with pytest.raises(TopologyError, match="idle does not read any topics"):
        App("idle").run()


def test_a_table_from_another_application_is_rejected_by_name() -> None:
    here, other = App("here"), App("other")
    counts = other.stream(TOTALS).group_by_key().count("word-counts")
    with pytest.raises(TopologyError, match=r"word-counts belongs to another App, 'other'.*reads totals"):
        here.stream(TOTALS).join(counts, max)
    with pytest.raises(TopologyError, match="known belongs to another App"):
        here.stream(TOTALS).join(other.global_table(TOTALS_OUT, name="known"), max, on=str)


def test_a_timer_cannot_forward_a_value_without_a_key() -> None:
    class Clock:
        def __init__(self, context: ValuesContext[int]) -> None:
            context.every(MINUTE, lambda: context.forward(1))

        def process(self, key: str, value: int) -> None: ...

    app = App("clock")
    app.stream(TOTALS).process_values(Clock).to(TOTALS_OUT)
    driver = TopologyTestDriver(app)
    driver.send(TOTALS, 1, key="ana")
    with pytest.raises(ValueError, match="Use `process` instead of `process_values`"):
        driver.advance(MINUTE)


def test_only_windowed_tables_can_emit_final_results() -> None:
    counts = App("counts").stream(TOTALS).group_by_key().count("counts")
    with pytest.raises(TopologyError, match="needs a time_limit"):
        counts.suppress("final")


def test_join_windows_cannot_have_a_negative_length() -> None:
    with pytest.raises(ValueError, match="before and after have a negative sum"):
        JoinWindows(before=-2 * MINUTE, after=MINUTE)


def test_asynchronous_calls_preserve_record_order() -> None:
    """The first call takes longest, and the second one is for another key."""
    events: list[str] = []

    async def look_up(word: str) -> str:
        await asyncio.sleep(0.01 * (word == "slow"))
        events.append(word)
        return word.upper()

    app = App("look-up")
    words = app.stream(LINES).flat_map(
        lambda _, line: [(word[0], word) for word in line.split()], key=str, value=str
    )
    words.map_values_async(look_up).to(Topic("found", key=str, value=str))
    driver = TopologyTestDriver(app)
    driver.send(LINES, "slow fast soon")
    assert driver.read(Topic("found", key=str, value=str)) == [("s", "SLOW"), ("f", "FAST"), ("s", "SOON")]
    assert events == ["fast", "slow", "soon"]


def test_finished_calls_leave_no_timers() -> None:
    timer_counts = []

    async def count_timers(line: str) -> str:
        timers = vars(asyncio.get_running_loop())["_scheduled"]
        timer_counts.append(sum(not timer.cancelled() for timer in timers))
        return line

    app = App("timers")
    app.stream(LINES).map_values_async(count_timers).to(Topic("found", value=str))
    driver = TopologyTestDriver(app)
    driver.send(LINES, "first")
    driver.send(LINES, "second")
    assert timer_counts[0] == timer_counts[1]


def test_a_record_whose_asynchronous_call_fails_is_dead_lettered() -> None:
    async def invert(number: int) -> int:
        return 100 // number

    app = App("inverse", dead_letter_topic="failed", retry_delays_ms=[])
    app.stream(TOTALS).map_values_async(invert).to(TOTALS_OUT)
    driver = TopologyTestDriver(app)
    for number in (4, 0, 5):
        driver.send(TOTALS, number, key="ana")
    assert driver.read(TOTALS_OUT) == [("ana", 25), ("ana", 20)]
    assert driver.read(Topic("failed", key=str, value=int)) == [("ana", 0)]


def test_a_group_only_subtracts_values_that_it_has_counted() -> None:
    """The second value of a key is replaced before the time limit, so that its group never counts it."""
    app, wards = App("wards"), Topic("wards", key=str, value=str)
    latest = app.table(wards).suppress("latest", time_limit=MINUTE)
    patients = latest.group_by(str.upper, key=str).count("patients")
    driver = TopologyTestDriver(app)
    for minute, ward in enumerate(("north", "north", "east", "west", "west", "west")):
        driver.send(wards, ward, key="ana", timestamp_ms=40_000 * minute)
    assert {ward: count for ward, count in driver.query(patients).items() if count} == {"WEST": 1}


def test_final_results_carry_no_old_value() -> None:
    """Grouping them only calls the function with values that a window had."""
    app, seen = App("silence"), list[int]()
    counts = (
        app.stream(TOTALS)
        .group_by_key()
        .windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop")
        .count("counts")
    )

    def parity(count: int) -> int:
        seen.append(count)
        return count % 2

    counts.suppress("final").group_by(parity).count("parities")
    driver = TopologyTestDriver(app)
    for timestamp in (0, 1, 60_000):
        driver.send(TOTALS, 1, key="ana", timestamp_ms=timestamp)
    assert seen == [2]


def test_a_suppressed_result_keeps_its_record_headers() -> None:
    app = App("slow")
    app.table(TOTALS).suppress("latest", time_limit=MINUTE).to(TOTALS_OUT)
    driver = TopologyTestDriver(app)
    driver.send(TOTALS, 1, key="ana", timestamp_ms=0, headers=[("device", b"A")])
    driver.send(TOTALS, 2, key="ben", timestamp_ms=60_000, headers=[("device", b"B")])
    (record,) = driver.read_records(TOTALS_OUT)
    assert (record.key, record.headers) == ("ana", (("device", b"A"),))


def test_changes_are_emitted_on_wall_clock_time_when_a_stream_goes_idle() -> None:
    app = App("silence")
    latest = app.table(TOTALS).suppress("latest", time_limit=MINUTE, idle=MINUTE / 2)
    latest.to(TOTALS_OUT)
    driver = TopologyTestDriver(app)
    for total in (1, 2):
        driver.send(TOTALS, total, key="ana")
    for passed_on in ([], [], [("ana", 2)]):
        driver.advance(MINUTE / 2)
        assert driver.read(TOTALS_OUT) == passed_on


def test_windows_close_on_wall_clock_time_when_a_stream_goes_idle() -> None:
    app = App("silence")
    minutes = (
        app.stream(TOTALS)
        .group_by_key()
        .windowed_by(TimeWindows(timedelta(minutes=1), grace=timedelta(0)), late="drop")
    )
    counts = minutes.count("counts").suppress("final", idle=timedelta(seconds=30), late="drop")
    counts.to_stream().map(lambda window, count: (window.key, count), key=str, value=int).to(TOTALS_OUT)
    driver = TopologyTestDriver(app)
    driver.send(TOTALS, 1, key="ana", timestamp_ms=50_000)
    driver.advance(timedelta(seconds=30))
    assert driver.read(TOTALS_OUT) == []
    driver.advance(timedelta(seconds=30))
    assert driver.read(TOTALS_OUT) == [("ana", 1)]
    driver.send(TOTALS, 1, key="ana", timestamp_ms=55_000)  # too late for a final result
    driver.send(TOTALS, 1, key="ana", timestamp_ms=60_000)
    driver.send(TOTALS, 1, key="ana", timestamp_ms=120_000)
    assert driver.read(TOTALS_OUT) == [("ana", 1)]


def test_each_stream_in_a_cogroup_can_be_rekeyed() -> None:
    def count_word(total: int, _: str) -> int:
        return total + 1

    app = App("app")
    words = app.stream(LINES).group_by(str.lower, key=str)
    numbers = app.stream(TOTALS).group_by(lambda _: "icu", key=str)
    both = words.cogroup(count_word).cogroup(numbers, lambda total, number: total + number)
    both.aggregate("sums", int).to(TOTALS_OUT)
    driver = TopologyTestDriver(app)
    driver.send(LINES, "ICU")
    driver.send(TOTALS, 10, key="ana")
    assert driver.read(TOTALS_OUT) == [("icu", 1), ("icu", 11)]
    assert list(app.topology.repartition_topics) == ["sums-repartition", "sums-2-repartition"]
