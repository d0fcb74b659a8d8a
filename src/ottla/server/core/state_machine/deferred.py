"""Deferred results. There is no event loop involved: callbacks run as soon as the result is set."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Generic, TypeVar

T = TypeVar("T")
U = TypeVar("U")
OnFault = Callable[[Exception], None]


def _raise(fault: Exception) -> None:
    raise fault


class Deferred(Generic[T]):
    """A result that will be available later. It is settled once, and read by a single callback.

    The code that creates a Deferred is responsible for timing it out. The callback must do no more than
    record the result, because the callback runs in the middle of the step that settles the Deferred.

    If a transformation raises an exception, the exception is passed to the reader. The code that settles the
    result (such as a commit that completes many clients' requests) never sees the exception.
    """

    __slots__ = ("_callback", "_fault", "_on_fault", "_settled", "_transformations", "_value")
    _value: T

    def __init__(self) -> None:
        self._callback: Callable[[T], None] | None = None
        self._on_fault: OnFault = _raise
        self._transformations: tuple[Callable[[Any], Any], ...] = ()
        self._fault: Exception | None = None
        self._settled = False

    def settle(self, value: T) -> None:
        """Set the result. Transformations run first, then the callback."""
        assert not self._settled, "a result is set once"
        try:
            for transform in self._transformations:
                value = transform(value)
        except Exception as fault:  # noqa: BLE001  # passed on to the reader
            self.fail(fault)
        else:
            self._settled = True
            self._value = value
            self._notify()

    def fail(self, fault: Exception) -> None:
        """Deliver an exception instead of the result. Only the first exception is kept."""
        if self._fault is None:
            self._fault = fault
            if self._callback is not None:
                self._on_fault(fault)

    @property
    def available(self) -> T | None:
        """The result, or None if it is not available yet."""
        return self._value if self._settled else None

    def on_result(self, callback: Callable[[T], None], on_fault: OnFault = _raise) -> None:
        """Call `callback` with the result, or `on_fault` with the exception, once either is available."""
        assert self._callback is None, "a result is read once"
        self._callback = callback
        self._on_fault = on_fault
        if self._settled:
            self._notify()
        elif self._fault is not None:
            on_fault(self._fault)

    def abandon(self) -> None:
        """Drop the callback, because the connection that was waiting for the result has closed."""
        self._callback = _delivered

    def then(self, transform: "Callable[[T], U]") -> "Deferred[U]":
        """Transform the result when it arrives.

        Transformations run in the order in which they were added. Because each request has several
        transformations, this method returns `self` instead of allocating a new object.
        """
        assert self._callback is None, "a result is read once"
        if self._settled:
            self._value = transform(self._value)  # type: ignore[assignment]
        else:
            self._transformations += (transform,)
        return self  # type: ignore[return-value]

    def and_then(self, start: "Callable[[T], Deferred[U]]") -> "Deferred[U]":
        """Pass the result to `start` when it arrives, and return the result of that second operation."""
        last: Deferred[U] = Deferred()
        self.then(start).on_result(lambda started: started.on_result(last.settle, last.fail), last.fail)
        return last

    def recover(self, replace: Callable[[Exception], T]) -> "Deferred[T]":
        """Return a Deferred for the same result, in which `replace` turns any exception into a value."""
        recovered: Deferred[T] = Deferred()
        self.on_result(recovered.settle, lambda fault: recovered.settle(replace(fault)))
        return recovered

    def _notify(self) -> None:
        if self._callback is not None:
            # Break the reference cycle from the callback, through its request, back to this object. The
            # request and this object are then freed immediately, without a garbage collection that would
            # delay the event loop.
            callback = self._callback
            self._callback = _delivered
            callback(self._value)


def _delivered(value: object) -> None:
    """Do nothing. This replaces a callback that has already been called."""


def settled_deferred(value: T) -> Deferred[T]:
    """Return a Deferred that is already settled with `value`."""
    deferred: Deferred[T] = Deferred()
    deferred.settle(value)
    return deferred


def gather_deferreds(deferreds: Sequence[Deferred[T]]) -> Deferred[list[T]]:
    """Return a Deferred for all the results, in order, which settles when the last one arrives."""
    gathering: _Gathering[T] = _Gathering(len(deferreds))
    for index, deferred in enumerate(deferreds):
        deferred.on_result(partial(gathering.add, index), gathering.together.fail)
    if not deferreds:
        gathering.together.settle([])
    return gathering.together


class _Gathering(Generic[T]):
    """The results that `gather_deferreds` has received so far."""

    def __init__(self, count: int) -> None:
        self.together: Deferred[list[T]] = Deferred()
        self._count = count
        self._results: dict[int, T] = {}

    def add(self, index: int, value: T) -> None:
        self._results[index] = value
        if len(self._results) == self._count:
            self.together.settle([self._results[index] for index in range(self._count)])
