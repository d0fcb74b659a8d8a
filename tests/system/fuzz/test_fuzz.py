"""Tests that the fuzzer finds no errors with a few frames per API and version. `make fuzz` sends hundreds."""

import pytest

from tests.support.seeded import EFFORT
from tests.system.fuzz.handshakes import HANDSHAKES
from tests.system.fuzz.listeners import BEFORE_LOGIN, BROKER, CONTROLLER, WITHOUT_PERMISSIONS
from tests.system.fuzz.planted_bugs import API, BUGS, UNCHECKED_LOGIN, UNCHECKED_USER
from tests.system.fuzz.run import run
from tests.system.fuzz.series import Series, all_series

_LISTENERS = {UNCHECKED_LOGIN: BEFORE_LOGIN, UNCHECKED_USER: WITHOUT_PERMISSIONS}
"""The listener at which a bug is found, if it is not the one for all."""


def _some_series() -> list[Series]:
    """Return all versions for anonymous clients, and the newest for other users."""
    newest = {(each.listener, each.api): each for each in all_series()}
    anonymous = [each for each in all_series() if each.listener in (BROKER, CONTROLLER)]
    return list(dict.fromkeys([*anonymous, *newest.values(), HANDSHAKES]))


def test_fuzzed_requests_cause_no_errors() -> None:
    report = run(_some_series(), range(3), seed=0)
    assert not report.findings
    assert report.decoded_share > 0.5


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 1 + EFFORT))
def test_many_fuzzed_requests_cause_no_errors(seed: int) -> None:
    assert not run([*all_series(), HANDSHAKES], range(30), seed).findings


@pytest.mark.interpreted
@pytest.mark.parametrize("bug", [*BUGS, UNCHECKED_LOGIN])
def test_a_planted_bug_is_found(bug: str) -> None:
    series = Series(_LISTENERS.get(bug, BROKER), API, 4)
    assert run([series], range(8), seed=0, planted=bug).findings
