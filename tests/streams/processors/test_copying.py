"""A copy of a value is equal, and shares nothing that can change."""

from dataclasses import dataclass
from typing import Any

import pytest

from ottla.streams.processors.deep_copy import copy_of


@dataclass(frozen=True)
class Frozen:
    pulses: Any


@dataclass(slots=True)
class Slotted:
    pulses: Any


@pytest.mark.parametrize(
    "wrap", [Frozen, Slotted, lambda part: {"ana": [part]}, lambda part: (Frozen(part),)]
)
def test_a_copy_does_not_see_a_change_of_the_original(wrap: Any) -> None:
    pulses = [72]
    copied = copy_of(wrap(pulses))
    pulses.append(80)
    assert copied == wrap([72])


def test_a_value_that_contains_itself_is_copied() -> None:
    cycle: list[Any] = []
    cycle.append(cycle)
    copied = copy_of(cycle)
    assert copied[0] is copied is not cycle
