"""Tests that no PUBLISH property (MQTT 5, section 3.3.2.3) stops the source."""

import socket

import pytest

from tests.system.connectors.mosquitto import Mosquitto
from tests.system.connectors.test_mqtt import name, server, subscribed

__all__ = ["name", "server"]
pytestmark = pytest.mark.needs("mosquitto_passwd")


def string(data: bytes) -> bytes:
    return len(data).to_bytes(2) + data


def sized(data: bytes) -> bytes:
    """Prefix a length from 128 to 16,383 as a variable byte integer."""
    return bytes([len(data) % 128 + 128, len(data) // 128]) + data


_MARKED = "\ufeffprivate".encode()
_STRINGS = [string(data) for data in (b"a", b"", _MARKED, b"\0", b"\xff", b"\xed\xa0\x80")]
_PROPERTIES = {
    "payload format": [b"\x01\x00", b"\x01\x01", b"\x01\x02"],
    "message expiry": [b"\x02\x00\x00\x10\x00", b"\x02\x7f\xff\xff\xff"],
    "content type": [b"\x03" + text for text in _STRINGS],
    "response topic": [b"\x08" + text for text in _STRINGS],
    "correlation data": [b"\x09" + text for text in _STRINGS],
    "subscription identifier": [b"\x0b\x00", b"\x0b\x80\x01"],
    "topic alias": [b"\x23\x00\x00", b"\x23\x00\x01"],
    "user property name": [b"\x26" + text + string(b"a") for text in _STRINGS],
    "user property value": [b"\x26" + string(b"a") + text for text in _STRINGS],
}
_UNREADABLE = b"\x26" + string(b"note") + string(_MARKED)
_READABLE = b"\x26" + string(b"unit") + string(b"u" * 128)
_CONNECT = b"\x10\x0d\x00\x04MQTT\x05\x02\x00\x00\x00\x00\x00"
_PUBACK = b"\x40"


def publish(server: Mosquitto, topic: str, properties: bytes) -> bool:
    """Publish without a library's checks, and return whether the server has accepted the message."""
    with socket.create_connection(("127.0.0.1", server.port), 60) as connection:
        connection.sendall(_CONNECT)
        connection.recv(100)
        body = string(topic.encode()) + b"\x00\x01" + sized(properties + _READABLE) + b"72"
        connection.sendall(b"\x32" + sized(body))
        return connection.recv(100).startswith(_PUBACK)


@pytest.mark.parametrize("qos", [0, 1])
@pytest.mark.parametrize("kind", _PROPERTIES)
def test_each_accepted_message_arrives_with_its_readable_properties(
    server: Mosquitto, name: str, kind: str, qos: int
) -> None:
    cases = [case + other for case in _PROPERTIES[kind] for other in (b"", case, _UNREADABLE)]
    with subscribed(server, name, {"mqtt.version": "5", "mqtt.qos": qos}) as source:
        count = sum(publish(server, name, case) for case in [*cases, b""])
        records = source.read(count)
    assert {(record.value, record.headers[-1].key) for record in records} == {(b"72", "unit")}


def test_an_unreadable_property_is_logged_once_without_its_content(
    server: Mosquitto, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    with subscribed(server, name, {"mqtt.version": "5"}) as source:
        assert publish(server, name, _UNREADABLE)
        assert publish(server, name, _UNREADABLE)
        source.read(2)
    assert caplog.text.count("User Property") == 1
    assert "private" not in caplog.text
