"""A stream-processing application that runs in its own process until it is killed.

Run as `python -m bench.programs.stream_apps LIBRARY STEP BOOTSTRAP NAME DIRECTORY`. The application reads the
topic NAME, whose keys and values are strings, and writes to the topic `NAME-out`. STEP is one of:

- `map`: a stateless change to each value.
- `count`: a count per key.
- `windows`: a count per key and minute.
- `join`: a join with the table `NAME-table`.
- `means`: reads JSON (`bench.programs.readings`), and writes the final mean pulse per ward and minute.
- `defaults`: a count with each library's default settings.
- `latest` (Ottla and Java only): a table of each key's latest value.
- `cached` (Ottla and Java only): `count` with a 10 MB record cache.
- `wards` (Ottla and Java only): a count per value and minute, which needs a repartition.

`StreamsApp.java` is the Kafka Streams equivalent. All applications process each record exactly once, and
otherwise use the settings that made the library fastest.

The exception is `defaults`, where Java and Quix Streams process each record at least once, and Java uses a
record cache. We only lower their commit intervals, from 30 s and 5 s to 1 s, because progress is measured at
commits.
"""

import sys
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from typing import Any

from bench.programs.readings import Reading


def _ottla(step: str, bootstrap: str, name: str, directory: str, **settings: Any) -> None:
    from ottla.streams import App, TimeWindows, Topic, windowed

    minute = timedelta(minutes=1)
    if step == "cached":
        settings["statestore_cache_max_bytes"] = 10_485_760

    app = App(name, bootstrap_servers=bootstrap, state_dir=directory, **settings)
    stream: Any = app.stream(Topic(name, key=str, value=Reading if step == "means" else str))

    match step:
        case "map":
            stream.map_values(_exclaim).to(Topic(f"{name}-out", key=str, value=str))
        case "count" | "cached" | "defaults":
            stream.group_by_key().count("counts").to(Topic(f"{name}-out", key=str, value=int))
        case "windows":
            counts = (
                stream.group_by_key()
                .windowed_by(TimeWindows(minute, grace=timedelta(0)), late="drop")
                .count("counts")
            )
            counts.to(Topic(f"{name}-out", key=windowed(str, minute), value=int))
        case "wards" | "wards-with-grace":
            minutes = TimeWindows(minute, grace=timedelta(seconds=10 if step == "wards" else 10**6))
            counts = stream.group_by(str, key=str).windowed_by(minutes, late="drop").count("counts")
            counts.to(Topic(f"{name}-out", key=windowed(str, minute), value=int))
        case "means":
            wards = stream.group_by(lambda value: value.ward, key=str)
            windows = wards.windowed_by(TimeWindows(minute, grace=timedelta(0)), emit="close", late="drop")
            means = windows.mean("means", lambda value: value.pulse)
            means.map_values(str).to(Topic(f"{name}-out", key=windowed(str, minute), value=str))
        case "join":
            table = app.table(Topic(f"{name}-table", key=str, value=str))
            stream.join(table, _both).to(Topic(f"{name}-out", key=str, value=str))
        case "latest":
            stream.to_table("latest").to(Topic(f"{name}-out", key=str, value=str))

    app.run()


def _quix(step: str, bootstrap: str, name: str, directory: str) -> None:
    from quixstreams import Application, State
    from quixstreams.dataframe.windows import Mean

    def count(value: str, state: State) -> int:
        counted: int = state.get("count", 0) + 1
        state.set("count", counted)
        return counted

    tuning = {
        "processing_guarantee": "exactly-once",
        "consumer_extra_config": {"fetch.queue.backoff.ms": 5},
        "producer_extra_config": {"linger.ms": 100},
    }
    app = Application(
        bootstrap,
        consumer_group=name,
        auto_offset_reset="earliest",
        state_dir=directory,
        commit_interval=1,
        **({} if step == "defaults" else tuning),
    )

    text = {"key_deserializer": "str", "value_deserializer": "json" if step == "means" else "str"}
    frame = app.dataframe(app.topic(name, **text))
    match step:
        case "map":
            frame = frame.apply(_exclaim)
        case "count" | "defaults":
            frame = frame.apply(count, stateful=True)
        case "windows":
            frame = frame.tumbling_window(timedelta(minutes=1)).count().current()
        case "means":
            windows = frame.group_by("ward").tumbling_window(timedelta(minutes=1))
            # Close windows by the partition's time, as Ottla and Java do. It is also faster than by key.
            means = windows.agg(mean=Mean("pulse")).final(closing_strategy="partition")
            frame = means.apply(lambda window: window["mean"])
        case "join":
            frame = frame.join_asof(app.dataframe(app.topic(f"{name}-table", **text)), on_merge=_both)

    written = "str" if step in ("map", "join") else "json"
    frame.to_topic(app.topic(f"{name}-out", key_serializer="str", value_serializer=written))
    app.run()


def _exclaim(value: str) -> str:
    return value + "!"


def _both(value: str, other: str) -> str:
    return f"{value} {other}"


LIBRARIES: dict[str, Callable[..., None]] = {
    "ottla.streams": _ottla,
    "ottla.streams at least once": partial(_ottla, processing_guarantee="at_least_once"),
    "ottla.streams with max_task_idle_ms=-1": partial(_ottla, max_task_idle_ms=-1),
    "Quix Streams": _quix,
}


if __name__ == "__main__":
    library, *arguments = sys.argv[1:]
    LIBRARIES[library](*arguments)
