"""Window definitions for aggregations and joins."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import timedelta
from functools import cached_property
from typing import Any, Final

_NONE: Final = timedelta(0)
_REQUIRED: Final[Any] = ...
"""The default for `grace`, so that `require_grace` can explain the argument if it is missing."""


@dataclass(frozen=True)
class TimeWindows:
    """Fixed-size windows that start every `advance`: tumbling, or hopping if `advance` is less than `size`.

    Records that arrive up to `grace` after the end of their window are still counted. `grace` is required.

    Java: `TimeWindows`.

    Example:
        ```
        TimeWindows(5 * MINUTE, grace=MINUTE)  # from 10:00 to before 10:05, from 10:05 to before 10:10, …
        TimeWindows(5 * MINUTE, advance=MINUTE, grace=MINUTE)  # from 10:00, from 10:01, …
        ```
    """

    size: timedelta
    advance: timedelta | None = None
    grace: timedelta = _REQUIRED

    def __post_init__(self) -> None:
        check_positive(self.size, "size")
        require_grace(self.grace, type(self).__name__)
        if self.advance is not None:
            check_positive(self.advance, "advance")
            if self.advance > self.size:
                raise ValueError(
                    "advance is longer than size, so some records would not fall into any window."
                )

    @property
    def closing_delay_ms(self) -> int:
        """How long after its end a window closes.

        :meta private:
        """
        return milliseconds(self.grace)

    def starts(self, timestamp: int) -> Iterable[int]:
        """Return the start times of all the windows that contain `timestamp`.

        :meta private:
        """
        size_ms, advance_ms = self._sizes_ms
        if size_ms == advance_ms:
            return (timestamp - timestamp % size_ms,)
        first = max(0, timestamp - size_ms + advance_ms) // advance_ms * advance_ms
        return range(first, timestamp + 1, advance_ms)

    @cached_property
    def _sizes_ms(self) -> tuple[int, int]:
        """The window size and the advance interval, in milliseconds."""
        return milliseconds(self.size), milliseconds(self.advance or self.size)


@dataclass(frozen=True)
class SlidingWindows:
    """A window for each distinct set of records that are at most `difference` apart.

    A window includes both its start and its end. Records that arrive up to `grace` after the window ends are
    still counted. `grace` is required.

    The cost per record is proportional to the number of records with the same key in a window. If keys
    have many records, use hopping `TimeWindows`, whose cost depends only on `size / advance`.

    Java: `SlidingWindows` (KIP-450).

    Example:
        ```
        # A patient has few falls, so sliding windows are cheap.
        falls_per_day = falls.windowed_by(SlidingWindows(DAY, grace=HOUR)).count("falls")

        # A patient has 300 pulses in five minutes, so use hopping windows.
        hopping = TimeWindows(5 * MINUTE, advance=MINUTE, grace=MINUTE)
        peaks = pulses.windowed_by(hopping).max("peaks")
        ```
    """

    difference: timedelta
    grace: timedelta = _REQUIRED

    def __post_init__(self) -> None:
        check_positive(self.difference, "difference")
        require_grace(self.grace, type(self).__name__)

    @property
    def closing_delay_ms(self) -> int:
        """How long after its end a window closes.

        :meta private:
        """
        return milliseconds(self.grace)


@dataclass(frozen=True)
class SessionWindows:
    """Windows that end when a key has no records for longer than `gap`.

    Records that arrive up to `grace` later can still extend a session, or merge two sessions. `grace` is
    required.

    Java: `SessionWindows`.

    Example:
        ```
        visits = by_patient.windowed_by(SessionWindows(30 * MINUTE, grace=MINUTE)).count("visits")
        ```
    """

    gap: timedelta
    grace: timedelta = _REQUIRED

    def __post_init__(self) -> None:
        check_positive(self.gap, "gap")
        require_grace(self.grace, type(self).__name__)

    @property
    def closing_delay_ms(self) -> int:
        """How long after its end a window closes.

        :meta private:
        """
        return milliseconds(self.gap + self.grace)


Windows = TimeWindows | SlidingWindows | SessionWindows


@dataclass(frozen=True)
class JoinWindows:
    """The window of a stream-stream join: a match may be up to `before` earlier or up to `after` later.

    A duration can be negative: `JoinWindows(before=-MINUTE, after=HOUR)` excludes the first minute.

    Java: `JoinWindows`.

    Example:
        ```
        given = orders.join(doses, Treatment, within=JoinWindows(after=HOUR), grace=MINUTE, name="given")
        ```
    """

    before: timedelta = _NONE
    after: timedelta = _NONE

    def __post_init__(self) -> None:
        if milliseconds(self.before) + milliseconds(self.after) < 0:
            raise ValueError("before and after have a negative sum, so no records would be joined.")


def milliseconds(duration: timedelta) -> int:
    """Return the duration in milliseconds. Raises TypeError if it is not a timedelta."""
    if not isinstance(duration, timedelta):
        raise TypeError(
            f"{type(duration).__name__} is not a duration. Pass a timedelta, such as timedelta(minutes=5)."
        )
    return duration // timedelta(milliseconds=1)


def grace_milliseconds(grace: timedelta) -> int:
    """Return the grace period in milliseconds. Raises ValueError if it is negative."""
    grace_ms = milliseconds(grace)
    if grace_ms < 0:
        raise ValueError(f"grace is {grace}, but must not be negative.")
    return grace_ms


def require_grace(grace: timedelta | None, needed_by: str) -> timedelta:
    """Return the grace period. Raises TypeError if it is missing, and ValueError if it is negative.

    No default suits everyone: a short one loses delayed records, and a long one delays final results.
    """
    if grace is None or grace is _REQUIRED:
        raise TypeError(
            f"{needed_by} needs a grace period, which is how long a window waits for delayed records. Add "
            "grace=timedelta(seconds=30), or whatever covers your producers' delays and clock differences. "
            "With grace=timedelta(0), a window closes as soon as any record is past its end."
        )
    grace_milliseconds(grace)
    return grace


def check_positive(duration: timedelta, name: str) -> None:
    """Raise ValueError if a duration is less than a millisecond."""
    if milliseconds(duration) <= 0:
        raise ValueError(f"{name} is {duration}, but must be at least a millisecond.")


def minimum_retention_ms(windows: Windows) -> int:
    """Return how long a window must be kept after it starts, or a session after it ends."""
    match windows:
        case TimeWindows():
            return milliseconds(windows.size) + windows.closing_delay_ms
        case SlidingWindows():  # new windows copy the aggregates of earlier ones
            return 2 * milliseconds(windows.difference) + windows.closing_delay_ms
        case SessionWindows():
            return windows.closing_delay_ms


def extra_retention_ms(windows: Windows, retention: timedelta | None) -> int:
    """Return how far `retention` exceeds the minimum. Raises ValueError if it is below the minimum."""
    if retention is None:
        return 0

    minimum_ms = minimum_retention_ms(windows)
    if milliseconds(retention) < minimum_ms:
        raise ValueError(
            f"retention is {retention}, but must be at least {timedelta(milliseconds=minimum_ms)} for these "
            "windows. Otherwise, they would be deleted while the aggregation still needs them."
        )
    return milliseconds(retention) - minimum_ms


def check_are_windows(windows: object) -> None:
    """Raise TypeError if `windows` isn't a window definition (for example, if it is a duration)."""
    if not isinstance(windows, Windows):
        raise TypeError(
            f"{windows!r} is not a window definition. Pass TimeWindows, SlidingWindows or SessionWindows, "
            "such as TimeWindows(timedelta(minutes=5), grace=timedelta(seconds=30))."
        )
