"""Removes the PUBLISH properties that `paho-mqtt` can't parse (MQTT 5, section 3.3.2.3).

Servers forward some values that Paho rejects, such as a string that contains U+FEFF.
"""

from collections.abc import Callable, Iterator
from typing import Final

from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import MQTTException, Properties, VariableByteIntegers  # type: ignore[attr-defined]

_decode_varint: Final[Callable[[bytes], tuple[int, int]]] = VariableByteIntegers.decode
_encode_varint: Final[Callable[[int], bytes]] = VariableByteIntegers.encode


def _string_size(data: bytes) -> int:
    return 2 + int.from_bytes(data[:2])


def _pair_size(data: bytes) -> int:
    first = _string_size(data)
    return first + _string_size(data[first:])


_PROPERTIES: Final[dict[int, tuple[str, Callable[[bytes], int]]]] = {
    0x01: ("Payload Format Indicator", lambda _: 1),
    0x02: ("Message Expiry Interval", lambda _: 4),
    0x03: ("Content Type", _string_size),
    0x08: ("Response Topic", _string_size),
    0x09: ("Correlation Data", _string_size),
    0x0B: ("Subscription Identifier", lambda data: _decode_varint(data)[1]),
    0x23: ("Topic Alias", lambda _: 2),
    0x26: ("User Property", _pair_size),
}
"""Maps each property identifier to the property's name and a function that measures its value."""


def without_unreadable_properties(packet: bytes, *, has_packet_id: bool) -> tuple[bytes, set[str]]:
    """Return the cleaned packet and the names of the removed properties.

    `packet` must begin with the topic field.
    """
    length_position = _string_size(packet) + (2 if has_packet_id else 0)
    length, length_size = _decode_varint(packet[length_position:])
    start = length_position + length_size

    kept = bytearray()
    removed = set()
    for name, encoded in _split(packet[start : start + length]):
        if _is_readable(encoded):
            kept += encoded
        else:
            removed.add(name)

    return packet[:length_position] + _encode_varint(len(kept)) + kept + packet[start + length :], removed


def _split(properties: bytes) -> Iterator[tuple[str, bytes]]:
    while properties:
        name, value_size = _PROPERTIES[properties[0]]
        end = 1 + value_size(properties[1:])
        yield name, properties[:end]
        properties = properties[end:]


def _is_readable(encoded: bytes) -> bool:
    try:
        Properties(PacketTypes.PUBLISH).unpack(_encode_varint(len(encoded)) + encoded)  # type: ignore[no-untyped-call]
    except (MQTTException, UnicodeDecodeError):
        return False
    return True
