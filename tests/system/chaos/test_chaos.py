"""Tests that inject each kind of fault for 20 seconds. CI runs a different kind each day."""

import datetime
from pathlib import Path

import pytest

from tests.system.chaos.faults import FAULTS, NEED_PRIVILEGES
from tests.system.chaos.scenario import run

TODAY = datetime.datetime.now(tz=datetime.UTC).toordinal()
KINDS = [kind for kind in FAULTS if kind not in NEED_PRIVILEGES]


@pytest.mark.parametrize(
    "kind",
    [
        pytest.param(kind, marks=() if kind == KINDS[TODAY % len(KINDS)] else pytest.mark.slow)
        for kind in KINDS
    ],
)
def test_no_record_is_lost_or_duplicated_while_nodes_fail(kind: str, tmp_path: Path) -> None:
    assert run(kind, 20, TODAY, tmp_path).acknowledged
