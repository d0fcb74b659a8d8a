"""Tests that a copied value equals the original and shares no mutable state with it."""

from dataclasses import dataclass
from typing import Any

import pytest

from ottla.streams.processors.deep_copy import copy_value


@dataclass(frozen=True)
class Frozen:
    pulses: Any


@dataclass(slots=True)
class Slotted:
    pulses: Any


@pytest.mark.parametrize(
    "wrap", [Frozen, Slotted, lambda part: {"ana": [part]}, lambda part: (Frozen(part),)]
)
def test_mutating_the_original_does_not_affect_the_copy(wrap: Any) -> None:
    pulses = [72]
    copied = copy_value(wrap(pulses))
    pulses.append(80)
    assert copied == wrap([72])


def test_a_self_referential_value_can_be_copied() -> None:
    cycle: list[Any] = []
    cycle.append(cycle)
    copied = copy_value(cycle)
    assert copied[0] is copied is not cycle
