"""Tests that logging of failed TLS handshakes is rate-limited."""

import ssl

import pytest

from ottla.web.handshake_log import HandshakeLog


def failure(reason: str) -> ssl.SSLError:
    error = ssl.SSLError()
    error.reason = reason
    return error


def test_each_address_and_reason_is_logged_once_a_minute(caplog: pytest.LogCaptureFixture) -> None:
    log = HandshakeLog("The port")
    for now_s in range(60):
        log.report("10.0.0.1", failure("HTTP_REQUEST"), now_s)
    log.report("10.0.0.1", failure("NO_SHARED_CIPHER"), 59)
    log.report("10.0.0.2", failure("HTTP_REQUEST"), 59)
    log.report("10.0.0.1", failure("HTTP_REQUEST"), 60)
    assert [message.partition(" with ")[2] for message in caplog.messages] == [
        "10.0.0.1: http request",
        "10.0.0.1: no shared cipher",
        "10.0.0.2: http request",
        "10.0.0.1: http request",
    ]


def test_at_most_twenty_lines_are_logged_per_minute(caplog: pytest.LogCaptureFixture) -> None:
    log = HandshakeLog("The port")
    for now_s in range(120):
        log.report(f"10.0.0.{now_s}", failure("HTTP_REQUEST"), now_s)
    assert len(caplog.messages) == 2 * 20
