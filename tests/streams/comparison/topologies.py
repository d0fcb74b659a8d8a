"""Python versions of the topologies in Topologies.java."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Final, Literal

from ottla.client import nullable
from ottla.streams import (
    App,
    Context,
    DuplicateWindowStateStore,
    JoinWindows,
    SessionWindows,
    SlidingWindows,
    StateStore,
    Table,
    TimeWindows,
    Topic,
    ValuesContext,
    VersionedStateStore,
    Windowed,
    windowed,
)
from ottla.streams.dsl import CogroupedStream, GroupedStream

Text = str | None
LEFT = Topic("left", key=nullable(str), value=nullable(str))
OUT = Topic("out", key=nullable(str), value=nullable(str))
COUNTS = Topic("out", key=nullable(str), value=nullable(int))
RIGHT = Topic("right", key=nullable(str), value=nullable(str))
TOPOLOGIES: Final[dict[str, Callable[[App], None]]] = {}


def topology(build: Callable[[App], None]) -> Callable[[App], None]:
    TOPOLOGIES[build.__name__] = build
    return build


def text(value: object) -> str:
    return "null" if value is None else str(value)


def both(one: Text, other: Text) -> str:
    return f"{text(one)}+{text(other)}"


def is_vowel(value: Text) -> bool:
    return value is not None and value[0] in "aeiou"


def identity(value: Text) -> Text:
    return value


def exclaim(value: Text) -> str:
    return f"{text(value)}!"


def ms(count: int) -> timedelta:
    return timedelta(milliseconds=count)


def write_windows(table: Table[Windowed[Text], Any], topic: Topic[Text, Any]) -> None:
    def name(window: Windowed[Text], total: Any) -> tuple[str, Any]:
        return f"{window.key}@{window.start_ms}-{window.end_ms}", total

    table.to_stream(deletions=True).map(name).to(topic)


@topology
def map_values(app: App) -> None:
    app.stream(LEFT).map_values(exclaim).to(OUT)


@topology
def filter(app: App) -> None:  # noqa: A001  # named after the step
    app.stream(LEFT).filter(is_vowel).to(OUT)


@topology
def filter_not(app: App) -> None:
    app.stream(LEFT).filter_not(is_vowel).to(OUT)


@topology
def map(app: App) -> None:  # noqa: A001
    app.stream(LEFT).map(lambda key, value: (value, key)).to(OUT)


@topology
def flat_map(app: App) -> None:
    app.stream(LEFT).flat_map(lambda key, value: [(key, f"1{text(value)}"), (value, f"2{text(key)}")]).to(OUT)


@topology
def flat_map_values(app: App) -> None:
    app.stream(LEFT).flat_map_values(lambda value: [value, value + value] if value else []).to(OUT)


@topology
def peek(app: App) -> None:
    app.stream(LEFT).peek(lambda key, value: None).to(OUT)


@topology
def merge(app: App) -> None:
    app.stream(LEFT).merge(app.stream(RIGHT)).to(OUT)


@topology
def split(app: App) -> None:
    nothing, vowels, others = app.stream(LEFT).split(lambda value: value is None, is_vowel)
    nothing.map_values(lambda _: "nothing").to(OUT)
    vowels.map_values(lambda value: f"vowel {value}").to(OUT)
    others.map_values(lambda value: f"other {value}").to(OUT)


@topology
def to_chosen(app: App) -> None:
    def choose(key: Text, value: Text) -> Topic[Text, Text]:
        return Topic("vowels" if is_vowel(value) else text(key), key=nullable(str), value=nullable(str))

    app.stream(LEFT).to(choose)


@topology
def repartition(app: App) -> None:
    app.stream(LEFT).select_key(identity).repartition("by-value").to(OUT)


@topology
def count(app: App) -> None:
    app.stream(LEFT).group_by_key().count("counts").to(COUNTS)


@topology
def count_by_value(app: App) -> None:
    app.stream(LEFT).group_by(identity).count("counts").to(COUNTS)


@topology
def reduce(app: App) -> None:
    app.stream(LEFT).group_by_key().reduce("sums", both).to(OUT)


@topology
def aggregate(app: App) -> None:
    app.stream(LEFT).group_by_key().aggregate("all", str, lambda all_, value: all_ + text(value)).to(OUT)


@topology
def aggregate_to_null(app: App) -> None:
    def add(before: Text, value: Text) -> Text:
        return None if is_vowel(value) else text(before) + text(value)

    app.stream(LEFT).group_by_key().aggregate("all", empty, add).to(OUT)


def empty() -> Text:
    return ""


@topology
def count_merged(app: App) -> None:
    both_streams = app.stream(LEFT).merge(app.stream(RIGHT).select_key(identity))
    both_streams.group_by_key().count("counts").to(COUNTS)


def cogrouped(left: GroupedStream[Text, Text], app: App) -> CogroupedStream[Text, str]:
    right = app.stream(RIGHT).group_by_key()
    return left.cogroup(lambda all_, value: f"{all_}<{text(value)}").cogroup(
        right, lambda all_, value: f"{all_}>{text(value)}"
    )


@topology
def cogroup(app: App) -> None:
    cogrouped(app.stream(LEFT).group_by_key(), app).aggregate("all", str).to(OUT)


@topology
def cogroup_by_value(app: App) -> None:
    cogrouped(app.stream(LEFT).group_by(identity), app).aggregate("all", str).to(OUT)


@topology
def cogroup_hopping(app: App) -> None:
    windows = TimeWindows(ms(100), advance=ms(40), grace=ms(50))
    windowed = cogrouped(app.stream(LEFT).group_by_key(), app).windowed_by(windows, late="drop")
    write_windows(windowed.aggregate("all", str), OUT)


@topology
def cogroup_sliding(app: App) -> None:
    windows = SlidingWindows(ms(60), grace=ms(50))
    windowed = cogrouped(app.stream(LEFT).group_by_key(), app).windowed_by(windows, late="drop")
    write_windows(windowed.aggregate("all", str), OUT)


@topology
def cogroup_sessions(app: App) -> None:
    windows = SessionWindows(ms(80), grace=ms(100))
    windowed = cogrouped(app.stream(LEFT).group_by_key(), app).windowed_by(windows, late="drop")
    write_windows(windowed.aggregate("all", str, lambda one, other: f"({one}{other})"), OUT)


@topology
def cogroup_final_results(app: App) -> None:
    windows = TimeWindows(ms(100), grace=ms(50))
    windowed = cogrouped(app.stream(LEFT).group_by_key(), app).windowed_by(windows, late="drop")
    write_windows(windowed.aggregate("all", str).suppress("final"), OUT)


@topology
def table(app: App) -> None:
    app.table(LEFT).to(OUT)


@topology
def table_with_store(app: App) -> None:
    app.table(LEFT, name="latest").to(OUT)


@topology
def table_filter(app: App) -> None:
    app.table(LEFT).filter(is_vowel).to(OUT)


@topology
def table_filter_with_store(app: App) -> None:
    app.table(LEFT).filter(is_vowel, name="vowels").to(OUT)


@topology
def table_filter_not(app: App) -> None:
    app.table(LEFT).filter_not(is_vowel).to(OUT)


@topology
def table_map_values_with_store(app: App) -> None:
    app.table(LEFT).map_values(exclaim, name="loud").filter(lambda value: value != "a!").to(OUT)


@topology
def table_map_values(app: App) -> None:
    app.table(LEFT).map_values(exclaim).to(OUT)


@topology
def to_table(app: App) -> None:
    app.stream(LEFT).to_table("latest").to(OUT)


@topology
def to_table_by_value(app: App) -> None:
    app.stream(LEFT).select_key(identity).to_table("latest").to(OUT)


@topology
def table_count_by_value(app: App) -> None:
    app.table(LEFT).group_by(identity).count("counts").to(COUNTS)


@topology
def table_aggregate(app: App) -> None:
    groups = app.table(LEFT).group_by(lambda value: "vowels" if is_vowel(value) else "others", key=str)
    totals = groups.aggregate(
        "all", str, lambda all_, value: f"{all_}+{value}", lambda all_, value: f"{all_}-{value}"
    )
    totals.to(OUT)


@topology
def table_reduce(app: App) -> None:
    groups = app.table(LEFT).group_by(lambda value: "vowels" if is_vowel(value) else "others", key=str)
    groups.reduce("all", both, lambda all_, value: f"{all_}-{value}").to(OUT)


@topology
def stream_table_join(app: App) -> None:
    table = app.table(RIGHT)
    app.stream(LEFT).join(table, both).to(OUT)


@topology
def stream_table_left_join(app: App) -> None:
    table = app.table(RIGHT)
    app.stream(LEFT).left_join(table, both).to(OUT)


@topology
def stream_table_join_by_value(app: App) -> None:
    table = app.table(RIGHT)
    app.stream(LEFT).select_key(identity).join(table, both, name="by-value").to(OUT)


@topology
def stream_table_left_join_by_value(app: App) -> None:
    table = app.table(RIGHT)
    app.stream(LEFT).select_key(identity).left_join(table, both, name="by-value").to(OUT)


@topology
def stream_filtered_table_join(app: App) -> None:
    table = app.table(RIGHT).filter(is_vowel).map_values(exclaim)
    app.stream(LEFT).join(table, both).to(OUT)


def versions(app: App, topic: Topic[Text, Text]) -> Table[Text, Text]:
    return app.table(topic, name=f"{topic.name}-history", history=ms(300), late="drop")


@topology
def versions_of_table(app: App) -> None:
    versions(app, LEFT).to(OUT)


@topology
def versions_with_changelog(app: App) -> None:
    app.stream(LEFT).to_table("latest", history=ms(300), late="drop").to(OUT)


@topology
def versions_filtered(app: App) -> None:
    versions(app, LEFT).filter(is_vowel).map_values(exclaim).to(OUT)


@topology
def versions_filtered_with_store(app: App) -> None:
    versions(app, LEFT).filter(is_vowel, name="vowels").group_by(identity).count("counts").to(COUNTS)


@topology
def versions_grouped(app: App) -> None:
    versions(app, LEFT).map_values(exclaim).group_by(identity).count("counts").to(COUNTS)


@topology
def versions_outer_join(app: App) -> None:
    versions(app, LEFT).outer_join(versions(app, RIGHT), both).to(OUT)


@topology
def versions_foreign_key_join(app: App) -> None:
    versions(app, LEFT).left_join(versions(app, RIGHT), both, on=identity, name="owner").to(OUT)


@topology
def stream_versions_join(app: App) -> None:
    table = versions(app, RIGHT)
    app.stream(LEFT).join(table, both, late="drop").to(OUT)


@topology
def stream_filtered_versions_left_join(app: App) -> None:
    table = versions(app, RIGHT).filter(is_vowel).map_values(exclaim)
    app.stream(LEFT).left_join(table, both, late="drop").to(OUT)


@topology
def stream_versions_join_with_grace(app: App) -> None:
    table = versions(app, RIGHT)
    app.stream(LEFT).join(table, both, name="late", grace=ms(100), late="drop").to(OUT)


@topology
def stream_versions_left_join_with_grace(app: App) -> None:
    """Java fails if a key is null."""
    table = versions(app, RIGHT).map_values(exclaim)
    app.stream(LEFT).select_key(text, key=nullable(str)).left_join(
        table, both, name="late", grace=ms(100), late="drop"
    ).to(OUT)


@topology
def table_join(app: App) -> None:
    app.table(LEFT).join(app.table(RIGHT), both).to(OUT)


@topology
def table_left_join(app: App) -> None:
    app.table(LEFT).left_join(app.table(RIGHT), both).to(OUT)


@topology
def table_outer_join(app: App) -> None:
    app.table(LEFT).outer_join(app.table(RIGHT), both).to(OUT)


@topology
def table_join_with_store(app: App) -> None:
    app.table(LEFT).join(app.table(RIGHT), both, name="joined").to(OUT)


@topology
def table_join_of_counts(app: App) -> None:
    left = app.stream(LEFT).group_by_key().count("left-counts")
    right = app.stream(RIGHT).group_by_key().count("right-counts")
    left.join(right, "{}:{}".format, value=str).to(OUT)


@topology
def table_join_grouped(app: App) -> None:
    """The old values of joined and filtered tables are removed from their groups."""
    left, right = app.table(LEFT).filter(is_vowel), app.table(RIGHT).map_values(exclaim)
    left.left_join(right, both).group_by(identity).count("counts").to(COUNTS)


@topology
def table_join_filtered(app: App) -> None:
    app.table(LEFT).join(app.table(RIGHT), both).filter_not(is_vowel).to(OUT)


@topology
def count_filtered(app: App) -> None:
    """A count that the filter has never passed on is not deleted."""
    app.stream(LEFT).group_by_key().count("counts").filter(lambda count: count % 3 == 0).to(COUNTS)


@topology
def table_outer_join_grouped(app: App) -> None:
    joined = app.table(LEFT).outer_join(app.table(RIGHT), both)
    joined.group_by(identity).count("counts").to(COUNTS)


@topology
def tumbling(app: App) -> None:
    windows = TimeWindows(ms(100), grace=ms(50))
    write_windows(app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").count("counts"), COUNTS)


@topology
def hopping(app: App) -> None:
    windows = TimeWindows(ms(100), advance=ms(40), grace=ms(50))
    write_windows(app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").reduce("sums", both), OUT)


@topology
def sliding(app: App) -> None:
    windowed = app.stream(LEFT).group_by_key().windowed_by(SlidingWindows(ms(60), grace=ms(50)), late="drop")
    write_windows(windowed.aggregate("all", str, lambda all_, value: all_ + text(value)), OUT)


@topology
def session(app: App) -> None:
    windowed = app.stream(LEFT).group_by_key().windowed_by(SessionWindows(ms(30), grace=ms(50)), late="drop")
    write_windows(windowed.count("counts"), COUNTS)


@topology
def tumbling_on_close(app: App) -> None:
    windowed = (
        app.stream(LEFT)
        .group_by_key()
        .windowed_by(TimeWindows(ms(100), grace=timedelta(0)), emit="close", late="drop")
    )
    write_windows(windowed.count("counts"), COUNTS)


@topology
def hopping_on_close(app: App) -> None:
    windows = TimeWindows(ms(100), advance=ms(40), grace=ms(50))
    write_windows(
        app.stream(LEFT).group_by_key().windowed_by(windows, emit="close", late="drop").reduce("all", both),
        OUT,
    )


@topology
def sliding_on_close(app: App) -> None:
    windows = SlidingWindows(ms(60), grace=ms(50))
    write_windows(
        app.stream(LEFT).group_by_key().windowed_by(windows, emit="close", late="drop").count("counts"),
        COUNTS,
    )


@topology
def session_on_close(app: App) -> None:
    windows = SessionWindows(ms(30), grace=ms(50))
    write_windows(
        app.stream(LEFT).group_by_key().windowed_by(windows, emit="close", late="drop").count("counts"),
        COUNTS,
    )


@topology
def join_on_close(app: App) -> None:
    """The windows of the right table close later. Those of the left table must still be there."""

    def counts(topic: Topic[Text, Text], grace: timedelta) -> Table[Windowed[Text], Any]:
        windowed = (
            app.stream(topic)
            .group_by_key()
            .windowed_by(TimeWindows(ms(100), grace=grace), emit="close", late="drop")
        )
        return windowed.count(f"{topic.name}-counts")

    write_windows(counts(LEFT, ms(0)).outer_join(counts(RIGHT, ms(200)), both), OUT)


@topology
def session_reduce(app: App) -> None:
    windowed = (
        app.stream(LEFT).group_by_key().windowed_by(SessionWindows(ms(150), grace=ms(400)), late="drop")
    )
    write_windows(windowed.reduce("all", both), OUT)


@topology
def session_aggregate(app: App) -> None:
    windowed = (
        app.stream(LEFT).group_by_key().windowed_by(SessionWindows(ms(150), grace=ms(400)), late="drop")
    )
    totals = windowed.aggregate(
        "all", str, lambda all_, value: all_ + text(value), lambda one, other: f"({one}{other})"
    )
    write_windows(totals, OUT)


@topology
def windows_grouped(app: App) -> None:
    """The old count of a window is removed from its group."""
    windows = TimeWindows(ms(100), grace=ms(50))
    counts = app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").count("counts")
    counts.group_by(str, key=str).count("windows").to(COUNTS)


@topology
def suppress(app: App) -> None:
    windows = TimeWindows(ms(100), grace=ms(50))
    write_windows(
        app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").count("counts").suppress("final"),
        COUNTS,
    )


@topology
def suppress_sessions(app: App) -> None:
    windows = SessionWindows(ms(30), grace=ms(50))
    write_windows(
        app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").count("counts").suppress("final"),
        COUNTS,
    )


def slow(table: Table[Text, Text]) -> Table[Text, Text]:
    return table.suppress("final", time_limit=ms(120))


@topology
def suppress_until_time_limit(app: App) -> None:
    slow(app.table(LEFT)).to(OUT)


@topology
def suppress_until_full(app: App) -> None:
    app.table(LEFT).suppress("final", time_limit=ms(400), max_records=2, when_full="emit").to(OUT)


@topology
def suppress_until_time_limit_and_join(app: App) -> None:
    table = slow(app.table(RIGHT)).map_values(exclaim)
    app.stream(LEFT).left_join(table, both).to(OUT)


@topology
def suppress_windows_until_time_limit(app: App) -> None:
    windows = TimeWindows(ms(100), grace=ms(50))
    counts = app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").count("counts")
    write_windows(counts.suppress("final", time_limit=ms(60)), COUNTS)


@topology
def windowed_output(app: App) -> None:
    windows = TimeWindows(ms(100), grace=ms(50))
    counts = app.stream(LEFT).group_by_key().windowed_by(windows, late="drop").count("counts")
    counts.to(Topic("out", key=windowed(nullable(str), ms(100)), value=int))


_SEEN = StateStore("seen", key=str, value=str)


class Seen:
    """Collects the values of each key, and passes them on by a timer."""

    clock: Literal["wall", "stream"]
    interval: timedelta

    def __init__(self, context: Context[Text, Text]) -> None:
        self._context, self._seen = context, context.store(_SEEN)
        context.every(self.interval, self._report, clock=self.clock)

    def process(self, key: Text, value: Text) -> None:
        if key is not None and value is not None:
            self._seen[key] = self._seen.get(key, "") + value

    def _report(self) -> None:
        for key, value in list(self._seen.items()):
            self._context.forward(key, value)
            del self._seen[key]


class SeenByStreamTime(Seen):
    clock, interval = "stream", ms(100)


class SeenByWallClock(Seen):
    clock, interval = "wall", timedelta(seconds=7)


@topology
def process_with_stream_time(app: App) -> None:
    app.stream(LEFT).process(SeenByStreamTime, _SEEN).to(OUT)


@topology
def process_with_wall_clock(app: App) -> None:
    app.stream(LEFT).process(SeenByWallClock, _SEEN).to(OUT)


class Numbered:
    """Numbers the values of each key."""

    def __init__(self, context: ValuesContext[str]) -> None:
        self._context, self._seen = context, context.store(_SEEN)

    def process(self, key: Text, value: Text) -> None:
        self._seen[text(key)] = self._seen.get(text(key), "") + "I"
        self._context.forward(f"{self._seen[text(key)]} {text(value)}")


@topology
def process_values(app: App) -> None:
    app.stream(LEFT).process_values(Numbered, _SEEN, value=str).group_by_key().reduce("all", both).to(OUT)


_NEAR = DuplicateWindowStateStore("near", key=str, value=str, size=ms(100), retention=ms(300))


class Near:
    """Passes on all values of a key in the window of a record and the two windows before it."""

    def __init__(self, context: Context[Text, Text]) -> None:
        self._context, self._near = context, context.store(_NEAR)

    def process(self, key: Text, value: Text) -> None:
        start_ms = self._context.timestamp // 100 * 100
        self._near.add(Windowed(text(key), start_ms, start_ms + 100), text(value))
        found = self._near.fetch(text(key), start_ms - 200, start_ms)
        self._context.forward(key, "".join(f"{each}@{window.start_ms} " for window, each in found))


@topology
def process_with_duplicates(app: App) -> None:
    app.stream(LEFT).process(Near, _NEAR).to(OUT)


_VERSIONS = VersionedStateStore("versions", key=str, value=str, history=ms(300))


class Earlier:
    """Passes on whether a record was stored, the latest value of its key, and the value 50 ms before it."""

    def __init__(self, context: Context[Text, Text]) -> None:
        self._context, self._versions = context, context.store(_VERSIONS)

    def process(self, key: Text, value: Text) -> None:
        now_ms = self._context.timestamp
        result = "stored" if self._versions.put(text(key), value, now_ms) else "late"
        for found in (self._versions.version(text(key)), self._versions.version(text(key), now_ms - 50)):
            result += " null" if found is None else f" {found.value}@{found.valid_from_ms}"
        self._context.forward(key, result)


@topology
def process_with_versions(app: App) -> None:
    app.stream(LEFT).process(Earlier, _VERSIONS).to(OUT)


@topology
def global_table_join(app: App) -> None:
    table = app.global_table(RIGHT)
    app.stream(LEFT).join(table, both, on=identity).to(OUT)


@topology
def global_table_left_join(app: App) -> None:
    table = app.global_table(RIGHT)
    app.stream(LEFT).left_join(table, both, on=identity).to(OUT)


@topology
def foreign_key_join(app: App) -> None:
    app.table(LEFT).join(app.table(RIGHT), both, on=identity, name="owner").to(OUT)


@topology
def foreign_key_left_join(app: App) -> None:
    app.table(LEFT).left_join(app.table(RIGHT), both, on=identity, name="owner").to(OUT)


@topology
def foreign_key_join_of_filtered_tables(app: App) -> None:
    left, right = app.table(LEFT).map_values(identity), app.table(RIGHT).filter(is_vowel)
    left.join(right, both, on=identity, name="owner").to(OUT)


@topology
def stream_join_by_value(app: App) -> None:
    left, right = app.stream(LEFT).select_key(identity), app.stream(RIGHT)
    left.join(right, both, within=ms(40), grace=ms(50), name="near", late="drop").to(OUT)


@topology
def extracted_timestamps(app: App) -> None:
    grouped = app.stream(LEFT, timestamp=lambda record: 2 * record.timestamp).group_by_key()
    write_windows(
        grouped.windowed_by(TimeWindows(ms(100), grace=ms(50)), late="drop").count("counts"), COUNTS
    )


@topology
def stream_join_with_itself(app: App) -> None:
    left = app.stream(LEFT)
    left.join(left, both, within=ms(40), grace=ms(50), name="near", late="drop").to(OUT)


@topology
def stream_join(app: App) -> None:
    left, right = app.stream(LEFT), app.stream(RIGHT)
    left.join(right, both, within=ms(40), grace=ms(50), name="near", late="drop").to(OUT)


@topology
def stream_left_join(app: App) -> None:
    left, right = app.stream(LEFT), app.stream(RIGHT)
    left.left_join(right, both, within=ms(40), grace=ms(50), name="near", late="drop").to(OUT)


@topology
def stream_outer_join(app: App) -> None:
    left, right = app.stream(LEFT), app.stream(RIGHT)
    left.outer_join(right, both, within=ms(40), grace=ms(50), name="near", late="drop").to(OUT)


@topology
def stream_outer_join_with_more_time_before(app: App) -> None:
    left, right, windows = app.stream(LEFT), app.stream(RIGHT), JoinWindows(before=ms(150), after=ms(10))
    left.outer_join(right, both, within=windows, grace=ms(50), name="near", late="drop").to(OUT)


@topology
def stream_left_join_with_later_records(app: App) -> None:
    left, right, windows = app.stream(LEFT), app.stream(RIGHT), JoinWindows(before=ms(-20), after=ms(200))
    left.left_join(right, both, within=windows, grace=ms(50), name="near", late="drop").to(OUT)


@topology
def stream_join_with_earlier_records(app: App) -> None:
    left, right, windows = app.stream(LEFT), app.stream(RIGHT), JoinWindows(before=ms(200), after=ms(-20))
    left.join(right, both, within=windows, grace=ms(50), name="near", late="drop").to(OUT)
