"""Finds the faults that are needed to reproduce a violation."""

from collections.abc import Callable, Sequence


def smallest(faults: Sequence[int], still_fails: Callable[[Sequence[int]], bool]) -> Sequence[int]:
    """Return a subset of `faults` from which no single fault can be removed (delta debugging, ddmin)."""
    pieces = 2
    while len(faults) > 1:
        size = -(-len(faults) // pieces)
        for start in range(0, len(faults), size):
            rest = [*faults[:start], *faults[start + size :]]
            if still_fails(rest):
                faults = rest
                pieces = max(2, pieces - 1)
                break
        else:
            if size == 1:
                return faults
            pieces = min(len(faults), pieces * 2)
    return [] if faults and still_fails([]) else faults
