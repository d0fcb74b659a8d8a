"""Checks for what every connector must do: stop promptly, resume from its offsets, and lose nothing."""

from collections.abc import Callable, Sequence
from itertools import product
from typing import Any

from ottla.connect.api.connector import Sink, Source
from ottla.connect.api.records import SourceRecord
from ottla.testing.connect.driver import Config
from ottla.testing.connect.sink_driver import SinkDriver
from ottla.testing.connect.source_driver import SourceDriver


def check_source(
    source: type[Source], prepare: Callable[[], Config], values: Sequence[Any], *, kill: bool = True
) -> None:
    """Check that a source resumes correctly if it is stopped or killed after any of its records.

    Raises AssertionError or TimeoutError if the check fails.

    Args:
        prepare: Refills the external system, and returns the connector's settings. Called for each run.
        values: The distinct values that the source must then read, in order. The source may repeat values
            after a restart, unless it sets `can_resume_exactly`.
        kill: Pass False if only `close` can stop the connector's threads or free its ports.

    Example:
        ```python
        check_source(Counter, lambda: {"topic": "numbers"}, [1, 2, 3])
        ```
    """
    for count, is_killed in product(range(len(values) + 1), {False, kill}):
        with SourceDriver(source, prepare()) as driver:
            before = _values(driver.read(count))
            assert before == list(values[:count]), f"The source read {before}, not {values[:count]}."

            driver.restart(kill=is_killed)
            if count == len(values):
                again = [
                    value for value in _values(driver.poll()) if source.can_resume_exactly and value in values
                ]
                assert not again, f"When restarted after its last record, the source repeated {again}."
                continue

            after = _values(driver.read(1))
            first = values.index(after[0]) if after[0] in values else len(values)
            where = f"When restarted after {count} records, the source continued with {after[0]!r}"
            assert first <= count, f"{where}, so it lost {values[count]!r}."
            is_exact = first == count or not source.can_resume_exactly
            assert is_exact, f"{where}, although it sets can_resume_exactly."
            after += _values(driver.read(len(values) - first - 1))
            assert after == list(values[first:]), f"{where}, and read {after}."


def check_sink(
    sink: type[Sink],
    prepare: Callable[[], Config],
    values: Sequence[Any],
    target: Callable[[], Sequence[Any]],
    *,
    kill: bool = True,
) -> None:
    """Check that a sink loses nothing if it is stopped or killed after any write or commit.

    Raises AssertionError or TimeoutError if the check fails.

    Args:
        prepare: Empties the target, and returns the connector's settings. Called for each run.
        values: Distinct values to write. The target may store duplicates, unless the sink overrides
            `stored_offsets`.
        target: Returns the values that are durable in the target, as another program sees them.
        kill: As for `check_source`.

    Example:
        ```python
        check_sink(Table, new_database, [{"bed": 1}, {"bed": 2}], read_rows)
        ```
    """
    for crash, is_killed in product(range(2 * len(values)), {False, kill}):
        with SinkDriver(sink, prepare()) as driver:
            for index, value in enumerate(values):
                driver.write(value)
                if crash == 2 * index:
                    driver.restart(kill=is_killed)
                    driver.write()
                driver.commit()
                assert value in target(), (
                    f"{value!r} is not in the target after `flush`. A crash would lose it."
                )
                if crash == 2 * index + 1:
                    driver.restart(kill=is_killed)

        stored = list(target())
        lost = [value for value in values if value not in stored]
        assert not lost, f"After a restart, the target is missing {lost}."
        is_exact = len(stored) == len(values) or sink.stored_offsets is Sink.stored_offsets
        assert is_exact, f"The target contains {stored}, although the sink overrides `stored_offsets`."


def _values(records: list[SourceRecord]) -> list[Any]:
    return [record.value for record in records]
