"""Tests for the MQTT source and sink with Mosquitto, but without Kafka."""

import asyncio
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.mqtt.config import MqttConfig
from ottla.connect.connectors.mqtt.publisher import Publisher
from ottla.connect.connectors.mqtt.sink import MqttSinkConnector
from ottla.connect.connectors.mqtt.source import MqttSourceConnector
from ottla.connect.connectors.mqtt.subscriber import Subscriber
from ottla.testing import SinkDriver, SourceDriver
from tests.support.certificates import create_certificates
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.connectors.mosquitto import Device, Mosquitto

pytestmark = pytest.mark.needs("mosquitto_passwd")
Keys = dict[str, Any]
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
JSON = "org.apache.kafka.connect.json.JsonConverter"
VERSIONS = pytest.mark.parametrize("version", ["3.1.1", "5"])
_TIMEOUT_MS = 60_000


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Mosquitto]:
    lines = ("log_type all", "max_packet_size 6000000", "max_inflight_messages 0")
    with Mosquitto(tmp_path_factory.mktemp("mosquitto"), *lines) as started:
        yield started


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Keys]:
    """The keys for a server that needs TLS, a certificate and a login. The user may only use `ward/#`."""
    directory, (port,) = tmp_path_factory.mktemp("secured"), free_ports(1)
    files = create_certificates(directory)
    subprocess.run(["mosquitto_passwd", "-c", "-b", directory / "users", "ana", "secret"], check=True)
    (directory / "acl").write_text("user ana\ntopic readwrite ward/#\n")
    with Mosquitto(
        directory,
        f"listener {port} 127.0.0.1",
        f"cafile {files.authority}\ncertfile {files.server}\nkeyfile {files.server}",
        "require_certificate true",
        f"password_file {directory}/users\nacl_file {directory}/acl",
    ):
        yield {
            "mqtt.server.uri": f"ssl://127.0.0.1:{port}",
            "mqtt.ssl.trust.store.path": files.authority,
            "mqtt.ssl.key.store.path": files.client,
            "mqtt.username": "ana",
            "mqtt.password": "secret",
            "value.converter": BYTES,
        }


@pytest.fixture
def device(server: Mosquitto) -> Iterator[Device]:
    with Device(server.port) as connected:
        yield connected


@pytest.fixture
def name() -> str:
    """A client id and an MQTT topic that no other test uses."""
    return uuid4().hex


@contextmanager
def subscribed(server: Mosquitto, name: str, keys: Keys) -> Iterator[SourceDriver]:
    own = {"mqtt.server.uri": server.uri, "mqtt.client.id": name, "mqtt.topics": f"{name}/#"}
    config = own | {"value.converter": BYTES} | keys
    with SourceDriver(MqttSourceConnector, config, timeout_ms=_TIMEOUT_MS) as source:
        wait_until(lambda: f"Sending SUBACK to {name}" in server.log)
        yield source


def new_sink(server: Mosquitto, name: str, keys: Keys) -> SinkDriver:
    own = {"mqtt.server.uri": server.uri, "mqtt.client.id": name, "topics": name, "value.converter": BYTES}
    return sink_with(own | keys)


def sink_with(keys: Keys) -> SinkDriver:
    return SinkDriver(MqttSinkConnector, {"mqtt.retained.enabled": False} | keys, timeout_ms=_TIMEOUT_MS)


def numbers(count: int, size: int = 1) -> list[bytes]:
    return [b"%0*d" % (size, each) for each in range(count)]


def values(source: SourceDriver, count: int) -> list[Any]:
    return [record.value for record in source.read(count)]


@VERSIONS
def test_messages_are_acknowledged_only_after_they_reach_kafka(
    server: Mosquitto, device: Device, name: str, version: str
) -> None:
    with subscribed(server, name, {"mqtt.version": version}) as source:
        device.publish(name, numbers(5), qos=2)
        assert values(source, 2) == [b"0", b"1"]
        wait_until(lambda: server.log.count(f"Received PUBACK from {name}"), equals=2)
        source.restart()
        assert values(source, 3) == [b"2", b"3", b"4"]


def test_a_route_sets_the_topic_and_key_and_properties_become_headers(
    server: Mosquitto, device: Device, name: str
) -> None:
    keys = {"mqtt.version": "5", "mqtt.routes": f"{name}/{{bed}}/{{sign}} -> vitals.{{sign}}:{{bed}}"}
    properties = Properties(PacketTypes.PUBLISH)  # type: ignore[no-untyped-call]
    properties.UserProperty = ("unit", "bpm")
    with subscribed(server, name, keys) as source:
        device.publish(f"{name}/7/pulse", [b"72"], properties=properties)
        device.publish(f"{name}/other", [b""])
        routed, other = source.read(2)
    assert (routed.topic, routed.key, other.topic, other.key) == (
        "vitals.pulse",
        "7",
        "mqtt",
        f"{name}/other",
    )
    assert (routed.is_topic_from_sender, other.is_topic_from_sender) == (True, False)
    assert {each.key: each.value for each in routed.headers} == {
        "mqtt.topic": f"{name}/7/pulse",
        "mqtt.qos": "1",
        "mqtt.retained": "false",
        "mqtt.duplicate": "false",
        "unit": "bpm",
    }


def test_a_payload_in_the_wrong_format_does_not_affect_other_messages(
    server: Mosquitto, device: Device, name: str
) -> None:
    keys = {"mqtt.payload.format": "json", "value.converter": JSON, "errors.tolerance": "all"}
    wrong = [b"{", b'"\xff"', b"[" * 100_000]
    with subscribed(server, name, keys) as source:
        device.publish(name, [*wrong, b'{"bpm": 72}', b""])
        assert values(source, 2) == [{"bpm": 72}, None]
        assert [each.value for each in source.failed_records] == wrong


def test_a_session_from_version_3_1_1_continues_with_the_default_version(
    server: Mosquitto, device: Device, name: str
) -> None:
    device.publish(name, [b"old"], retain=True)
    with subscribed(server, name, {"mqtt.version": "3.1.1"}) as source:
        assert values(source, 1) == [b"old"]
        wait_until(lambda: f"Received PUBACK from {name}" in server.log)
    device.publish(name, [b"queued"])

    with subscribed(server, name, {}) as source:
        wait_until(lambda: server.log.count(f"Sending SUBACK to {name}"), equals=2)
        device.publish(name, [b"new"])
        assert values(source, 2) == [b"queued", b"new"]


def test_an_invalid_message_does_not_block_other_devices_by_default(
    server: Mosquitto, device: Device, name: str
) -> None:
    with subscribed(server, name, {"mqtt.payload.format": "json", "value.converter": JSON}) as source:
        device.publish(name, [b"{", b"72"])
        assert values(source, 1) == [72]
        assert [each.value for each in source.failed_records] == [b"{"]


def test_a_retained_message_is_delivered_once(server: Mosquitto, device: Device, name: str) -> None:
    device.publish(name, [b"old"], retain=True)
    with subscribed(server, name, {}) as source:
        assert values(source, 1) == [b"old"]
        wait_until(lambda: f"Received PUBACK from {name}" in server.log)
        source.restart()
        wait_until(lambda: server.log.count(f"Sending SUBACK to {name}"), equals=2)
        device.publish(name, [b"new"])
        assert values(source, 1) == [b"new"]


def test_keep_alives_continue_while_the_source_cannot_read(tmp_path: Path, name: str) -> None:
    payloads = numbers(17_000)  # more than the driver and the inbox take
    with (
        Mosquitto(tmp_path, "log_type all") as server,
        subscribed(server, name, {"mqtt.keepalive.interval.seconds": 8}) as source,
        Device(server.port) as device,
    ):
        device.publish(name, payloads, qos=0)
        device.publish("other", [b""])
        pings = server.log.count(f"PINGREQ from {name}")
        wait_until(lambda: server.log.count(f"PINGREQ from {name}") >= pings + 4, interval_s=0.5)
        assert values(source, len(payloads)) == payloads
        assert server.log.count(f"Sending CONNACK to {name}") == 1


def test_the_source_resubscribes_when_the_server_loses_the_session(
    tmp_path: Path, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    with Mosquitto(tmp_path, "log_type all") as server, subscribed(server, name, {}) as source:
        server.kill()
        server.start()
        wait_until(lambda: server.log.count(f"Sending SUBACK to {name}"), equals=2)
        with Device(server.port) as device:
            device.publish(name, [b"72"])
        assert values(source, 1) == [b"72"]
    assert f"lost the session {name}" in caplog.text


@VERSIONS
@pytest.mark.parametrize("qos", [0, 1, 2])
def test_the_sink_publishes_in_order(
    server: Mosquitto, device: Device, name: str, version: str, qos: int
) -> None:
    device.subscribe(name)
    with new_sink(server, name, {"mqtt.version": version, "mqtt.qos": qos}) as sink:
        sink.write(*numbers(600))
        assert device.receive(600) == [(name, each) for each in numbers(600)]


def test_the_sink_writes_structs_as_json_and_null_as_an_empty_payload(
    server: Mosquitto, device: Device, name: str
) -> None:
    device.subscribe(f"{name}/#")
    with new_sink(server, name, {"value.converter": JSON, "mqtt.topic": "{topic}/{key}"}) as sink:
        sink.write({"bpm": 72}, "é", None, key="7")
    assert device.receive(3) == [(f"{name}/7", each) for each in (b'{"bpm":72}', "é".encode(), b"")]


def test_a_record_that_the_server_rejects_does_not_affect_other_records(
    server: Mosquitto, device: Device, name: str
) -> None:
    device.subscribe(f"{name}/#")
    keys = {"mqtt.version": "5", "mqtt.topic": "{topic}/{key}", "errors.tolerance": "all"}
    with new_sink(server, name, keys) as sink:
        for key in (None, "#", "a\n"):
            sink.write(b"72", key=key)
        sink.write(bytes(6_000_000), bytes(5_000_000), key="7")
        assert sink.failed_offsets == [0, 1, 2, 3]
    assert device.receive(1) == [(f"{name}/7", bytes(5_000_000))]


def test_the_next_server_is_tried_if_one_is_unavailable(server: Mosquitto, device: Device, name: str) -> None:
    device.subscribe(name)
    with new_sink(
        server, name, {"mqtt.server.uri": f"tcp://127.0.0.1:{free_ports(1)[0]},{server.uri}"}
    ) as sink:
        sink.write(b"72")
    assert device.receive(1) == [(name, b"72")]


@VERSIONS
def test_messages_are_delivered_with_tls_and_authentication(secured: Keys, name: str, version: str) -> None:
    keys, payloads = secured | {"mqtt.version": version}, [*numbers(100), bytes(1_000_000)]
    reading = keys | {"mqtt.topics": f"ward/{name}", "mqtt.client.id": name}
    with (
        sink_with(keys | {"mqtt.topic": f"ward/{name}", "mqtt.retained.enabled": True}) as sink,
        SourceDriver(MqttSourceConnector, reading, timeout_ms=_TIMEOUT_MS) as source,
    ):
        sink.write(b"retained")
        assert values(source, 1) == [b"retained"]
        sink.write(*payloads)
        assert values(source, len(payloads)) == payloads


@pytest.mark.parametrize(
    ("keys", "advice"),
    [
        ({"mqtt.password": "wrong", "mqtt.version": "3.1.1"}, "Check mqtt.username and mqtt.password"),
        ({"mqtt.password": "wrong", "mqtt.version": "5"}, "Check mqtt.username and mqtt.password"),
        ({"mqtt.ssl.trust.store.path": ""}, "certificate that is not trusted"),
        ({}, "Check the user's permissions"),
        ({"mqtt.version": "5", "mqtt.qos": 2}, "Check the user's permissions"),
    ],
)
def test_a_rejection_says_what_to_check(secured: Keys, keys: Keys, advice: str) -> None:
    with (
        pytest.raises(ConnectError, match=advice),
        sink_with(secured | keys) as sink,
    ):
        sink.write(b"72")


def test_a_device_cannot_forge_source_headers(server: Mosquitto, device: Device, name: str) -> None:
    properties = Properties(PacketTypes.PUBLISH)  # type: ignore[no-untyped-call]
    properties.UserProperty = ("mqtt.topic", "ward/8")
    with subscribed(server, name, {"mqtt.version": "5"}) as source:
        device.publish(name, [b"72"], properties=properties)
        (record,) = source.read(1)
    assert [each.value for each in record.headers if each.key == "mqtt.topic"] == [name]


def test_a_device_cannot_forge_a_type_header(server: Mosquitto, device: Device, name: str) -> None:
    properties = Properties(PacketTypes.PUBLISH)  # type: ignore[no-untyped-call]
    properties.UserProperty = ("__ottla.key.types", "=date")
    with subscribed(server, name, {"mqtt.version": "5"}) as source:
        device.publish(name, [b"72"], properties=properties)
        (record,) = source.read(1)
    assert record.headers[-1].key == "user.__ottla.key.types"


def test_a_new_filter_is_subscribed_before_the_old_one_is_unsubscribed(server: Mosquitto, name: str) -> None:
    async def change() -> None:
        subscriber = Subscriber()
        await subscriber.open(
            MqttConfig.from_properties({"mqtt.server.uri": server.uri}), name, is_clean=True
        )
        with closing(subscriber.connection):
            subscriber.subscribe([f"{name}/#"], 1, obsolete=[f"{name}/7"])
            await asyncio.to_thread(wait_until, lambda: server.log.count(f"SUBSCRIBE from {name}"), equals=2)

    asyncio.run(change())
    assert server.log.index(f" SUBSCRIBE from {name}") < server.log.index(f" UNSUBSCRIBE from {name}")


def test_the_sink_does_not_turn_numbers_into_null(server: Mosquitto, device: Device, name: str) -> None:
    device.subscribe(name)
    keys = {"value.converter": JSON, "value.converter.schemas.enable": "false"}
    with new_sink(server, name, keys) as sink:
        sink.write(b'{"low":-1e999}')
    assert device.receive(1) == [(name, b'{"low":-1E+999}')]


def test_a_key_that_maps_to_a_forbidden_topic_affects_only_its_record(secured: Keys) -> None:
    keys = secured | {"mqtt.version": "5", "mqtt.topic": "{key}/alarm", "errors.tolerance": "all"}
    with sink_with(keys) as sink:
        for key in ("lab", "ward"):
            sink.write(b"72", key=key)
        assert sink.failed_offsets == [0]


@pytest.mark.parametrize(
    ("limit", "version", "qos"),
    [
        ("max_packet_size", "3.1.1", 0),
        ("max_packet_size", "3.1.1", 1),
        ("message_size_limit", "5", 1),
        ("message_size_limit", "5", 2),
    ],
)
def test_a_record_over_an_unannounced_server_limit_does_not_affect_other_records(
    tmp_path: Path, name: str, limit: str, version: str, qos: int
) -> None:
    keys = {"mqtt.version": version, "mqtt.qos": qos, "errors.tolerance": "all"}
    with Mosquitto(tmp_path, f"{limit} 2000") as server, Device(server.port) as device:
        device.subscribe(name)
        with new_sink(server, name, keys) as sink:
            sink.write(b"70", bytes(3_000), bytes(1_000), b"72")
            assert sink.failed_offsets == [1]
        assert device.receive(3) == [(name, each) for each in (b"70", bytes(1_000), b"72")]


def test_records_are_not_marked_invalid_if_the_server_disconnects_on_every_message(
    tmp_path: Path, name: str
) -> None:
    async def publish(uri: str) -> None:
        keys = MqttConfig.from_properties({"mqtt.server.uri": uri, "mqtt.version": "3.1.1"})
        with closing(Publisher(keys, name, 1, retains=True, has_topic_per_key=False)) as publisher:
            await publisher.publish([(name, bytes(100_000))])

    with Mosquitto(tmp_path, "retain_available false") as server, pytest.raises(Retry, match="permissions"):
        asyncio.run(publish(server.uri))
