"""Tests that clients can't flood the log."""

import logging

import pytest

from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.limited_log import LimitedLog


def test_lines_over_the_per_second_limit_are_counted_but_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    log = LimitedLog(logging.getLogger("ottla"), "%s more errors")
    for _ in range(1_000):
        log.info(Now(5_000, 0), "an error of %s", "host")
    logged = len(caplog.messages)
    assert logged < 50
    log.info(Now(6_000, 0), "the next")
    assert caplog.messages[logged:] == [f"{1_000 - logged} more errors", "the next"]


def test_a_long_line_counts_as_several_lines(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    log = LimitedLog(logging.getLogger("ottla"), "%s more errors")
    for _ in range(1_000):
        log.info(Now(5_000, 0), "an error of %s", "\x01" * 500)
    assert len(ascii(caplog.messages)) < 8_000
