"""Users' annotations may name classes that only type checkers import."""

import sys

import pytest

_STEP = """
from ottla.streams import App, Topic
def round_down(dose: Decimal) -> int: ...
App("ward").stream(Topic("doses", key=str, value=int)).map_values(round_down)
"""
_CONNECTOR = """
from ottla.connect import Sink
class Pump(Sink):
    rate: int = 1
    _dose: Decimal | None = None
    def write(self, records): ...
class FastPump(Pump):
    rate = 2
assert FastPump.from_properties({"rate": "3"}).rate == 3
"""


@pytest.mark.parametrize("program", [_STEP, _CONNECTOR], ids=["streams", "connect"])
def test_an_annotation_with_an_unimported_name_is_accepted(program: str) -> None:
    lazy = "" if sys.version_info >= (3, 14) else "from __future__ import annotations"
    exec(lazy + program, {"__name__": __name__})
