"""Every version of every message can be encoded and decoded, and invalid data is rejected."""

import random
from contextlib import suppress

import pytest

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion, put_unsigned_varint
from tests.protocol.wire.every_message import every_message, flexible_versions, versions, written
from tests.protocol.wire.inventing_reader import TAGS_MAX, invented

EVERY_MESSAGE = every_message()
each_message = pytest.mark.parametrize("message", EVERY_MESSAGE, ids=lambda message: message.__name__)


@each_message
def test_every_message_survives_a_round_trip(message: type[Message]) -> None:
    for version in versions(message):
        for seed in range(4):
            sent = invented(message, version, seed)
            data = written(sent, version)
            source = Reader(b"before" + data, 6)
            assert message.read(source, version) == sent
            assert source.remaining == 0


@each_message
@pytest.mark.parametrize("sizes", [60, pytest.param(10**9, marks=pytest.mark.slow)])
def test_an_incomplete_message_is_rejected(message: type[Message], sizes: int) -> None:
    for version in versions(message):
        data = written(invented(message, version, 0), version)
        for size in random.Random(version).sample(range(len(data)), min(len(data), sizes)):
            with pytest.raises(ProtocolError):
                message.read(Reader(data[:size]), version)


@each_message
def test_corrupt_data_either_decodes_or_raises_a_protocol_error(message: type[Message]) -> None:
    chance = random.Random(message.__name__)
    for version in versions(message):
        data = bytearray(written(invented(message, version, 1), version))
        for _ in range(20 if data else 0):
            damaged = bytearray(data)
            damaged[chance.randrange(len(data))] = chance.choice(
                (0, 1, 0x7F, 0x80, 0xFF, chance.randrange(256))
            )
            with suppress(ProtocolError):
                message.read(Reader(damaged), version)


@each_message
def test_unknown_tags_are_skipped(message: type[Message]) -> None:
    for version in flexible_versions(message):
        plain = written(message(), version)
        source = Reader(plain[:-1] + _two_unknown_tags())
        assert message.read(source, version) == message()
        assert source.remaining == 0


@each_message
def test_a_nonexistent_version_is_rejected(message: type[Message]) -> None:
    low, high = message.VERSIONS
    for version in (low - 1, high + 1):
        with pytest.raises(UnsupportedVersion, match=f"Can't read version {version} of {message.__name__}"):
            message.read(Reader(b""), version)
        with pytest.raises(UnsupportedVersion, match=f"Can't write version {version} of {message.__name__}"):
            message().write(bytearray(), version)


def _two_unknown_tags() -> bytes:
    out = bytearray(b"\2")
    for tag, content in ((TAGS_MAX + 1, b"new"), (TAGS_MAX + 2**20, b"")):
        put_unsigned_varint(out, tag)
        put_unsigned_varint(out, len(content))
        out += content
    return bytes(out)
