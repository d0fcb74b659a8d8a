"""One stream-processing application, in a process of its own. It runs until it is killed.

Run as `python -m bench.stream_apps LIBRARY STEP BOOTSTRAP NAME DIRECTORY`. The application reads the
topic NAME, whose keys and values are text, and writes the topic `NAME-out`. STEP is `map`, `count` (per
key), `windows` (a count per key and minute), `join` (with the table `NAME-table`), or for Ottla and Java
`latest` (a table with the latest value of each key), `cached` (`count` with a record cache of 10 MB)
and `wards` (a count per value and minute, which needs a repartition).

`StreamsApp.java` does the same with Kafka Streams in Java. All applications process each record exactly
once. Other settings are those that made the library fastest.

The STEP `means` reads JSON (`bench.readings`), and writes the final mean pulse of each ward and minute.

The exception is the STEP `defaults`, a count with the default settings of each library. Java and Quix Streams
then process each record at least once, and Java has a record cache. Only their commit interval is changed,
from 30 s and 5 s to 1 s, because progress is measured at commits.
"""

import sys
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from typing import Any

from bench.readings import Reading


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
            counts = stream.group_by_key().windowed_by(TimeWindows(minute)).count("counts")
            counts.to(Topic(f"{name}-out", key=windowed(str, minute), value=int))
        case "wards" | "wards-with-grace":
            minutes = TimeWindows(minute, grace=timedelta(seconds=10 if step == "wards" else 10**6))
            counts = stream.group_by(str, key=str).windowed_by(minutes).count("counts")
            counts.to(Topic(f"{name}-out", key=windowed(str, minute), value=int))
        case "means":
            wards = stream.group_by(lambda value: value.ward, key=str)
            windows = wards.windowed_by(TimeWindows(minute), emit="close")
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
            frame = windows.agg(mean=Mean("pulse")).final().apply(lambda window: window["mean"])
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
