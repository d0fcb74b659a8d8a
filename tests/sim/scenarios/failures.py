"""Reports every exception that ends a simulation as a Violation."""

from collections.abc import Iterator
from contextlib import contextmanager

from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.sim.invariants import Invariant, Violation


@contextmanager
def failures_as_violations() -> Iterator[None]:
    """Raise Violation in place of any other exception."""
    try:
        yield
    except Violation:
        raise
    except CorruptBatch as error:
        raise Violation(Invariant.DATA_INTEGRITY, f"a log has an invalid batch: {error}") from error
    except Exception as error:
        raise Violation(Invariant.NO_UNEXPECTED_ERRORS, f"an exception ended the run: {error!r}") from error
