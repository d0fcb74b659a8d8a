"""Checks that type checkers infer lambda parameter types in steps. mypy checks this file; no test runs it.

`assert_type` fails for `Any`, and strict mode reports any `ignore` whose expected error isn't detected.
"""

from datetime import timedelta
from typing import assert_type

from ottla.streams import (
    Context,
    GlobalTable,
    SessionWindows,
    Stream,
    Summary,
    Table,
    TimeWindows,
    Topic,
    Windowed,
)

MINUTE = timedelta(minutes=1)


def functions_get_the_value(pulses: Stream[str, int], beds: Table[str, bytes]) -> None:
    assert_type(pulses.map_values(lambda v: [v]), Stream[str, list[int]])
    assert_type(pulses.map_values(str), Stream[str, str])
    assert_type(beds.map_values(len), Table[str, int])
    pulses.filter(lambda k, v: True)  # type: ignore[arg-type, misc]


def streams_pass_the_key(pulses: Stream[str, int]) -> None:
    keyed = pulses.with_key()

    async def look_up(patient: str, pulse: int) -> float:
        return 0.0

    assert_type(keyed.filter(lambda k, v: assert_type((k, v), tuple[str, int])), Stream[str, int])
    assert_type(keyed.map_values(lambda k, v: (k, v)), Stream[str, tuple[str, int]])
    assert_type(keyed.map_values_async(lambda k, v: look_up(k, v)), Stream[str, float])  # noqa: PLW0108
    assert_type(keyed.flat_map_values(lambda k, v: [k] * v), Stream[str, str])
    assert_type(keyed.select_key(lambda k, v: (k, v)), Stream[tuple[str, int], int])
    assert_type(keyed.split(lambda k, v: assert_type((k, v), tuple[str, int])), list[Stream[str, int]])
    assert_type(keyed.group_by(lambda k, v: (k, v)).count("c"), Table[tuple[str, int], int])
    keyed.filter(lambda v: True)  # type: ignore[arg-type, misc]


def joins_pass_the_key(
    pulses: Stream[str, int], beds: Table[str, bytes], wards: GlobalTable[bytes, float]
) -> None:
    keyed = pulses.with_key()
    assert_type(keyed.join(beds, lambda k, v, o: (k, v, o)), Stream[str, tuple[str, int, bytes]])
    assert_type(keyed.left_join(beds, lambda k, v, o: (k, o)), Stream[str, tuple[str, bytes | None]])
    by_ward = keyed.join(wards, lambda k, v, o: (k, o), on=lambda k, v: k.encode())
    assert_type(by_ward, Stream[str, tuple[str, float]])
    keyed.join(wards, lambda k, v, o: o, on=lambda k, v: k.decode())  # type: ignore[attr-defined]
    near = keyed.outer_join(
        pulses, lambda k, v, o: (k, v), within=MINUTE, name="n", grace=timedelta(0), late="drop"
    )
    assert_type(near, Stream[str, tuple[str, int | None]])


def tables_pass_the_key(beds: Table[str, int], wards: Table[bytes, float]) -> None:
    keyed = beds.with_key()
    assert_type(keyed.filter(lambda k, v: assert_type((k, v), tuple[str, int])), Table[str, int])
    assert_type(keyed.map_values(lambda k, v: (k, v)), Table[str, tuple[str, int]])
    joined = keyed.join(wards, lambda k, v, o: (k, o), on=lambda k, v: k.encode(), name="n")
    keyed.join(wards, lambda k, v, o: o, on=lambda k, v: k.decode(), name="n")  # type: ignore[attr-defined]
    assert_type(joined, Table[str, tuple[str, float]])
    grouped = keyed.group_by(lambda k, v: k.encode()).with_key()
    totals = grouped.reduce("r", lambda k, t, v: t + len(assert_type(k, bytes)), lambda k, t, v: t - v)
    assert_type(totals, Table[bytes, int])


def aggregations_pass_the_key(pulses: Stream[str, int]) -> None:
    def no_text() -> str:
        return ""

    grouped = pulses.group_by_key()
    totals = grouped.with_key().aggregate("a", no_text, lambda k, t, v: t + k * v, value=str)
    grouped.with_key().aggregate("a", no_text, lambda k, t, v: k.decode())  # type: ignore[attr-defined]
    assert_type(totals, Table[str, str])
    windows = grouped.windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop").with_key()
    assert_type(windows.reduce("r", lambda k, t, v: t + len(assert_type(k, str))), Table[Windowed[str], int])
    sessions = grouped.windowed_by(SessionWindows(MINUTE, grace=timedelta(0)), late="drop").with_key()
    assert_type(sessions.max("m", lambda k, v: (k, v)), Table[Windowed[str], tuple[str, int]])


def ready_aggregations_keep_their_types(pulses: Stream[str, int]) -> None:
    grouped = pulses.group_by_key()
    assert_type(grouped.sum("s"), Table[str, int])
    assert_type(grouped.sum("s", lambda v: v / 2), Table[str, float])
    assert_type(grouped.mean("m"), Table[str, float])
    assert_type(grouped.summarize("s", lambda v: v / 2), Table[str, Summary])
    assert_type(grouped.summarize("s", {"a": lambda v: v / 2}), Table[str, dict[str, Summary]])
    grouped.summarize("s", {"a": lambda v: v.pulse})  # type: ignore[attr-defined]


def late_records_have_the_types_of_their_stream(
    pulses: Stream[str, int], numbers: Topic[str, int], texts: Topic[str, str]
) -> None:
    grouped = pulses.group_by_key()
    grouped.windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late=lambda s: s.to(numbers))
    grouped.windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late=lambda s: s.to(texts))  # type: ignore[arg-type]


def a_stream_is_also_one_of_more_general_types(pulses: Stream[str, int]) -> Stream[object, int | None]:
    return pulses


def processors_know_the_types_of_tables(context: Context[str, int], beds: Table[str, bytes]) -> None:
    assert_type(context.table(beds).get("ana"), bytes | None)
