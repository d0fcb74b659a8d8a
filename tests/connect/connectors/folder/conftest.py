"""A clock that a test of the folder source can move."""

from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from ottla.client.runtime.ports import PORTS, current_ports


@dataclass
class Clock:
    now_s: float = 1_800_000_000


@pytest.fixture
def clock() -> Iterator[Clock]:
    clock = Clock()
    token = PORTS.set(current_ports()._replace(wall_s=lambda: clock.now_s))
    yield clock
    PORTS.reset(token)
