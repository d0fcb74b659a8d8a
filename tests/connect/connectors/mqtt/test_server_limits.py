"""How the connectors treat what an MQTT 5 server announces (sections 3.2.2, 3.11.3 and 3.14 of MQTT 5)."""

import asyncio
import socket
import socketserver
from collections.abc import Iterator
from contextlib import closing, suppress
from threading import Thread

import pytest

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.mqtt import losses
from ottla.connect.connectors.mqtt.publisher import Publisher
from ottla.connect.connectors.mqtt.sink import MqttSinkConnector
from ottla.connect.connectors.mqtt.source import MqttSourceConnector
from ottla.connect.connectors.mqtt.subscriber import Subscriber
from ottla.testing import SourceDriver
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

CONNECT, PUBLISH, SUBSCRIBE, UNSUBSCRIBE = 1, 3, 8, 10
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"


def packet(first: int, body: bytes) -> bytes:
    return bytes([first, len(body)]) + body


class Server(socketserver.ThreadingTCPServer):
    """Speaks MQTT 5 in packets of less than 128 bytes, and sends one message for each subscription."""

    daemon_threads = True
    has_session = False
    reason = unsubscribe_reason = 0
    properties = b""

    def server_activate(self) -> None:
        super().server_activate()
        self.received: list[bytes] = []
        self.disconnects: dict[bytes, list[int]] = {}
        """The reasons for disconnecting at each of a payload's first attempts."""

    def finish_request(self, request: socket.socket, client_address: object) -> None:
        with suppress(OSError), request.makefile("rb") as stream:
            while head := stream.read(2):
                response = self._response(head[0] >> 4, stream.read(head[1]))
                request.sendall(response)
                if response.startswith(b"\xe0"):
                    stream.read()

    def _response(self, kind: int, body: bytes) -> bytes:
        if kind == CONNECT:
            return packet(
                0x20, bytes([self.has_session, self.reason, len(self.properties)]) + self.properties
            )
        if kind == SUBSCRIBE:
            return packet(0x90, body[:2] + b"\0\1") + packet(0x30, b"\0\1a\x0072")
        if kind == UNSUBSCRIBE:
            return packet(0xB0, body[:2] + bytes([0, self.unsubscribe_reason]))
        return self._receive(body[2 + body[1] :]) if kind == PUBLISH else b""

    def _receive(self, rest: bytes) -> bytes:
        packet_id, payload = rest[:2], rest[3:]
        if reasons := self.disconnects.get(payload):
            return packet(0xE0, bytes([reasons.pop()]) + b"\3\x1f\0\0")
        self.received.append(payload)
        return packet(0x40, packet_id)

    @property
    def keys(self) -> dict[str, str]:
        return {"mqtt.server.uri": f"tcp://127.0.0.1:{self.server_address[1]}", "mqtt.version": "5"}

    def source(self, **keys: str) -> SourceDriver:
        own = {"mqtt.topics": "a", "mqtt.client.id": "ward", "value.converter": BYTES}
        return SourceDriver(MqttSourceConnector, self.keys | own | keys, timeout_ms=30_000)


@pytest.fixture
def server() -> Iterator[Server]:
    with Server(("127.0.0.1", 0), socketserver.BaseRequestHandler) as started:
        Thread(target=started.serve_forever, args=(0.01,)).start()
        yield started
        started.shutdown()


def expiry(seconds: int) -> bytes:
    return b"\x11" + seconds.to_bytes(4)


def reconnect(source: SourceDriver) -> None:
    source.restart()
    source.read(1)


def test_a_shortened_session_expiry_is_shown_without_an_alert(server: Server) -> None:
    server.properties = expiry(7_200)
    with server.source() as source:
        source.read(1)
        assert "7200 s" in source.activity
        assert source.warning is None

        server.has_session, server.properties = True, expiry(0xFFFF_FFFF)
        reconnect(source)
        assert (source.activity, source.warning) == (None, None)


@pytest.mark.parametrize("is_clean", [False, True])
def test_a_session_that_ends_with_the_connection_is_a_warning_unless_it_was_chosen(
    server: Server, is_clean: bool
) -> None:
    server.properties = expiry(0)
    with server.source(**{"mqtt.clean.session.enabled": str(is_clean)}) as source:
        source.read(1)
        assert ("keeps no session" in (source.warning or ""), source.activity) == (not is_clean, None)


def test_a_lost_session_stays_in_the_status_through_restarts_until_it_is_old(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    with server.source() as source:
        source.read(1)
        assert source.warning is None
        reconnect(source)
        assert "lost the session ward" in source.warning

        server.has_session = True
        source.warning = None
        reconnect(source)
        assert "lost the session ward" in source.warning

        monkeypatch.setattr(losses, "_REMEMBERED_MS", 2_000)
        reconnect(source)
        wait_until(lambda: (source.read(), source.warning), equals=([], None))


def test_the_end_of_a_clean_session_is_not_a_loss(server: Server) -> None:
    with server.source(**{"mqtt.clean.session.enabled": "true"}) as source:
        source.read(1)
        offsets = source.offsets()

    with server.source() as source:
        source.read(1)
        for partition, offset in offsets:
            asyncio.run(source.advance(partition, offset))
        source.read()
        reconnect(source)
        assert source.warning is None


@pytest.mark.parametrize(
    ("properties", "refused", "accepted"),
    [(b"\x28\0", "a/+", "$share/g/a"), (b"\x2a\0", "$share/g/a", "a/#")],
)
def test_a_kind_of_filter_that_the_server_lacks_fails_the_task(
    server: Server, properties: bytes, refused: str, accepted: str
) -> None:
    server.properties = properties
    with (
        pytest.raises(ConnectError, match=r"Change mqtt\.topics"),
        server.source(**{"mqtt.topics": refused}) as source,
    ):
        source.read(1)
    with server.source(**{"mqtt.topics": accepted}) as source:
        assert source.read(1)[0].value == b"72"


@pytest.mark.parametrize(("reason", "is_logged"), [(0, False), (0x11, False), (0x87, True)])
def test_a_refusal_to_unsubscribe_is_logged(
    server: Server, reason: int, is_logged: bool, caplog: pytest.LogCaptureFixture
) -> None:
    async def unsubscribe() -> None:
        subscriber = Subscriber()
        config = MqttSourceConnector.from_properties(server.keys | {"mqtt.topics": "a"})
        await subscriber.open(config, "ward", is_clean=False)
        with closing(subscriber.connection):
            subscriber.subscribe([], 1, obsolete=["old"])
            subscriber.subscribe(["a"], 1, obsolete=[])
            await subscriber.take()

    server.unsubscribe_reason = reason
    asyncio.run(unsubscribe())
    assert ("refused to end the subscription old" in caplog.text) == is_logged


def publish(server: Server, *payloads: bytes, per_key: bool = False) -> dict[int, str]:
    async def run() -> dict[int, str]:
        config = MqttSinkConnector.from_properties(server.keys | {"mqtt.retained.enabled": "false"})
        with closing(Publisher(config, "alarms", 1, retains=False, has_topic_per_key=per_key)) as publisher:
            return await publisher.publish([("a", payload) for payload in payloads])

    return asyncio.run(run())


def test_a_packet_of_exactly_the_maximum_size_is_published(server: Server) -> None:
    server.properties = b"\x27" + (100).to_bytes(4)
    assert list(publish(server, b"x" * 92, b"x" * 93)) == [1]


@pytest.mark.parametrize("reason", [0x9C, 0x9D])
def test_a_redirection_names_the_other_server(server: Server, reason: int) -> None:
    server.reason, server.properties = reason, b"\x1c\0\x0dsouth.example"
    with pytest.raises(Retry, match=r"south\.example.*mqtt\.server\.uri"):
        publish(server)


@pytest.mark.parametrize("reason", [0x87, 0x90, 0x99])
def test_a_message_that_makes_the_server_disconnect_affects_only_itself(server: Server, reason: int) -> None:
    server.disconnects = {b"bad": [reason] * 100}
    refused = publish(server, b"1", b"bad", b"2", b"3", per_key=True)
    assert (list(refused), server.received) == ([1], [b"1", b"2", b"3"])
    assert "Its reason" in refused[1]


def test_a_single_disconnect_does_not_make_a_message_invalid(server: Server) -> None:
    server.disconnects = {b"2": [0x87]}
    assert (publish(server, b"1", b"2", b"3", per_key=True), server.received) == ({}, [b"1", b"2", b"3"])


@pytest.mark.parametrize(("reason", "per_key"), [(0x89, True), (0x97, True), (0x87, False)])
def test_a_disconnect_that_is_not_about_one_message_is_retried(
    server: Server, reason: int, per_key: bool
) -> None:
    server.disconnects = {b"2": [reason] * 100}
    with pytest.raises(Retry, match="Its reason"):
        publish(server, b"1", b"2", per_key=per_key)
