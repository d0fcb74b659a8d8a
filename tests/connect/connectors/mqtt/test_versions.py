"""Which MQTT version the connectors use with a server that doesn't support version 5."""

import asyncio
from contextlib import closing, suppress

import pytest

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.mqtt.publisher import Publisher
from ottla.connect.connectors.mqtt.sink import MqttSinkConnector
from ottla.connect.connectors.mqtt.source import MqttSourceConnector
from ottla.connect.connectors.mqtt.subscriber import Subscriber

pytestmark = pytest.mark.integration

ACCEPTED = b"\x20\x02\x00\x00"
WRONG_LEVEL_IN_3_1_1 = b"\x20\x02\x00\x01"
WRONG_LEVEL_IN_5 = b"\x20\x03\x00\x84\x00"
NOT_AUTHORIZED_IN_5 = b"\x20\x03\x00\x87\x00"
WRONG_CLIENT_ID_IN_3_1_1 = b"\x20\x02\x00\x02"


class OldServer:
    """Accepts MQTT 3.1.1 (protocol level 4). For any other level, it sends `refusal` and disconnects."""

    def __init__(self, refusal: bytes) -> None:
        self.refusal = refusal
        self.levels: list[int] = []

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            _, length = await reader.readexactly(2)
            level = (await reader.readexactly(length))[6]
            self.levels.append(level)
            writer.write(ACCEPTED if level == 4 else self.refusal)
            if level == 4:
                await reader.read()

    def connect(self, client, **settings: str) -> None:
        async def run() -> None:
            async with await asyncio.start_server(self.serve, "127.0.0.1", 0) as server:
                await client(
                    {"mqtt.server.uri": f"tcp://127.0.0.1:{server.sockets[0].getsockname()[1]}"} | settings
                )

        asyncio.run(run())


async def sink(settings: dict[str, str]) -> None:
    config = MqttSinkConnector.from_properties(settings | {"mqtt.retained.enabled": "false"})
    with closing(Publisher(config, "alarms", 1, retains=False, has_topic_per_key=False)) as publisher:
        await publisher.connect()


async def source(settings: dict[str, str]) -> None:
    subscriber = Subscriber()
    await subscriber.open(
        MqttSourceConnector.from_properties(settings | {"mqtt.topics": "a"}), "a", is_clean=True
    )
    subscriber.connection.close()


@pytest.mark.parametrize("refusal", [WRONG_LEVEL_IN_3_1_1, WRONG_LEVEL_IN_5])
def test_the_sink_falls_back_if_the_server_refuses_version_5(refusal: bytes, caplog) -> None:
    (server := OldServer(refusal)).connect(sink)
    assert server.levels == [5, 4]
    assert "can't report" in caplog.text


@pytest.mark.parametrize(
    ("refusal", "error", "advice"),
    [
        (b"", Retry, "mqtt.version=3.1.1"),
        (WRONG_CLIENT_ID_IN_3_1_1, Retry, "mqtt.version=3.1.1"),
        (NOT_AUTHORIZED_IN_5, ConnectError, "mqtt.username"),
    ],
)
def test_no_other_failure_makes_the_sink_fall_back(
    refusal: bytes, error: type[Exception], advice: str
) -> None:
    with pytest.raises(error, match=advice):
        (server := OldServer(refusal)).connect(sink)
    assert server.levels == [5]


def test_a_configured_version_is_the_only_one_that_is_tried() -> None:
    server = OldServer(WRONG_LEVEL_IN_3_1_1)
    server.connect(sink, **{"mqtt.version": "3.1.1"})
    with pytest.raises(ConnectError, match=r"Change mqtt\.version"):
        server.connect(sink, **{"mqtt.version": "5"})
    assert server.levels == [4, 5]


@pytest.mark.parametrize("refusal", [WRONG_LEVEL_IN_3_1_1, WRONG_LEVEL_IN_5, WRONG_CLIENT_ID_IN_3_1_1, b""])
def test_the_source_falls_back_however_the_server_rejects_version_5(refusal: bytes, caplog) -> None:
    (server := OldServer(refusal)).connect(source)
    assert server.levels == [5, 4]
    assert "retained messages" in caplog.text


def test_the_source_does_not_repeat_a_failed_login() -> None:
    with pytest.raises(ConnectError, match=r"mqtt\.username"):
        (server := OldServer(NOT_AUTHORIZED_IN_5)).connect(source)
    assert server.levels == [5]
