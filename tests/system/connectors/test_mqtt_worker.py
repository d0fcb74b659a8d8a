"""Tests for the MQTT source and sink in a worker, between Mosquitto and a broker."""

import itertools
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.system.connectors.deployment import OUTAGES, Deployment, deployed
from tests.system.connectors.mosquitto import Device, Mosquitto

pytestmark = pytest.mark.needs("mosquitto_passwd")
PAGE = [block.text for block in blocks(ROOT / "docs/connectors/mqtt.md")]
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
_SAVES_AT_ONCE = ("autosave_on_changes true", "log_type subscribe", "log_type unsubscribe")


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("deployment"), **PLAIN_CONVERTERS) as started:
        yield started


@pytest.fixture
def server(tmp_path: Path, deployment: Deployment) -> Iterator[Mosquitto]:
    with Mosquitto(tmp_path, PAGE[2], "max_inflight_messages 0", *_SAVES_AT_ONCE) as started:
        yield started
        for name in deployment.worker.request("GET", "/connectors")[1]:
            deployment.worker.request("DELETE", f"/connectors/{name}")


def put_source(deployment: Deployment, server: Mosquitto, topic: str, **keys: Any) -> None:
    """Start a source that is named like its topic, and wait for the subscription of its last task."""
    own = {"mqtt_server_uri": server.uri, "mqtt_topics": "ward/#", "value_converter": BYTES} | keys
    before = server.log.count(f" 1 {own['mqtt_topics']}")
    deployment.worker.put(topic, "MqttSourceConnector", kafka_topic=topic, **own)
    expected = before + keys.get("tasks_max", 1)
    deployment.worker.expect(lambda: server.log.count(f" 1 {own['mqtt_topics']}") >= expected)


def put_example(deployment: Deployment, server: Mosquitto, text: str) -> None:
    lines = text.replace("tcp://localhost:1883", server.uri).splitlines()
    keys = dict(line.split("=", 1) for line in lines)
    deployment.worker.put(keys.pop("name"), keys.pop("connector.class"), **keys)


def first_appearances(deployment: Deployment, topic: str) -> list[bytes]:
    return list(dict.fromkeys(record.value or b"" for record in deployment.kafka.read(topic)))


@contextmanager
def load(send: Callable[[list[bytes]], object]) -> Iterator[list[bytes]]:
    """Send numbers during the block. The list has those that were acknowledged."""
    sent: list[bytes] = []
    has_ended = threading.Event()

    def run() -> None:
        for first in itertools.count(step=20):
            values = [b"%d" % each for each in range(first, first + 20)]
            send(values)
            sent.extend(values)
            if has_ended.wait(0.02):
                return

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield sent
    finally:
        has_ended.set()
        thread.join()


def test_the_documented_examples_send_a_pulse_to_kafka_and_back(
    deployment: Deployment, server: Mosquitto
) -> None:
    for text in PAGE[:2]:
        put_example(deployment, server, text)
    deployment.worker.expect(lambda: "ward/+/+" in server.log)
    with Device(server.port) as device:
        device.subscribe("display/#")
        device.publish("ward/7/pulse", [b"72"])
        assert device.receive(1) == [("display/7", b"72")]
    assert [(each.key, each.value) for each in deployment.kafka.read("vitals.pulse")] == [(b"7", b"72")]


@pytest.mark.slow
@pytest.mark.parametrize("exactly_once", ["disabled", "enabled"])
def test_a_misbehaving_device_does_not_stop_the_first_documented_example(
    tmp_path: Path, exactly_once: str
) -> None:
    unreadable = Properties(PacketTypes.PUBLISH)  # type: ignore[no-untyped-call]
    unreadable.UserProperty = ("unit", "\ufeffbpm")
    with (
        deployed(
            tmp_path,
            "auto.create.topics.enable=false",
            exactly_once_source_support=exactly_once,
            **PLAIN_CONVERTERS,
        ) as own,
        Mosquitto(tmp_path, PAGE[2], *_SAVES_AT_ONCE) as server,
        Device(server.port) as device,
    ):
        topic = own.kafka.topic()
        put_example(own, server, PAGE[0].replace("vitals.", ""))
        own.worker.expect(lambda: "ward/+/+" in server.log)
        device.publish("ward/8/new", [b"1"])
        device.publish(f"ward/7/{topic}", [b"72"], properties=unreadable)
        assert own.kafka.read("dlq.monitors", 1, 60_000)[0].value == b"1"
        own.worker.expect(lambda: first_appearances(own, topic), equals=[b"72"])
        for outage in ("system", "worker"):
            own.interrupt(outage, server)
            device.publish(f"ward/7/{topic}", [outage.encode()])
        own.worker.expect(lambda: first_appearances(own, topic), equals=[b"72", b"system", b"worker"])
        own.worker.expect(lambda: own.worker.trace("monitors"), equals="")


def test_a_device_that_resubscribes_does_not_receive_old_commands(
    deployment: Deployment, server: Mosquitto
) -> None:
    topic = deployment.kafka.topic()
    example = PAGE[1].replace("vitals.pulse", topic).replace("display", "command")
    example = f"{example.strip()}\nvalue.converter=ByteArrayConverter"  # the commands aren't JSON
    put_example(deployment, server, example.replace("retained.enabled=true", "retained.enabled=false"))
    for command in (b"measure", b"stop"):
        with Device(server.port) as device:
            device.subscribe("command/7")
            deployment.kafka.produce(topic, command, key=b"7")
            assert device.receive(1) == [("command/7", command)]


def test_mosquitto_keeps_qos_0_messages_for_an_offline_subscriber(server: Mosquitto) -> None:
    with Device(server.port, session="source") as subscriber:
        subscriber.subscribe("ward/#")
    with Device(server.port) as device:
        device.publish("ward/7", [b"0"], qos=0)
        device.publish("ward/7", [b"1"])
    with Device(server.port, session="source") as subscriber:
        assert subscriber.receive(1) == [("ward/7", b"0")]


def test_a_5_mb_message_does_not_affect_other_messages(deployment: Deployment, server: Mosquitto) -> None:
    topic, failed = deployment.kafka.topic(), deployment.kafka.topic()
    put_source(deployment, server, topic, errors_tolerance="all", errors_deadletterqueue_topic_name=failed)
    with Device(server.port) as device:
        device.publish("ward/7", [b"1", b"private" * 750_000, b"2"])
    assert [each.value for each in deployment.kafka.read(topic, 2, 60_000)] == [b"1", b"2"]
    assert len(deployment.kafka.read(failed, 1, 60_000)) == 1
    assert "private" not in deployment.worker.log


@pytest.mark.slow
def test_reducing_the_task_count_does_not_lose_messages(deployment: Deployment, server: Mosquitto) -> None:
    topic, keys = deployment.kafka.topic(), {"mqtt_topics": "$share/kafka/ward/#"}
    put_source(deployment, server, topic, tasks_max=3, **keys)
    with Device(server.port) as device, load(lambda values: device.publish("ward/7", values)) as sent:
        put_source(deployment, server, topic, tasks_max=1, **keys)
        path = f"/connectors/{topic}/offsets"
        deployment.worker.expect(lambda: len(deployment.worker.request("GET", path)[1]["offsets"]), equals=1)
    deployment.worker.expect(lambda: set(sent) - set(first_appearances(deployment, topic)), equals=set())


@pytest.mark.slow
def test_a_removed_filter_stops_delivering_messages(deployment: Deployment, server: Mosquitto) -> None:
    topic = deployment.kafka.topic()
    put_source(deployment, server, topic)
    put_source(deployment, server, topic, mqtt_topics="lab/#")
    with Device(server.port) as device:
        device.publish("ward/7", [b"removed"])
        device.publish("lab/1", [b"added"])
    assert deployment.kafka.read(topic, 1, 60_000)[0].value == b"added"


@pytest.mark.slow
@pytest.mark.parametrize("outage", OUTAGES)
def test_the_source_delivers_every_message_in_order(
    deployment: Deployment, server: Mosquitto, outage: str
) -> None:
    topic, version = deployment.kafka.topic(), ("3.1.1", "5")[OUTAGES.index(outage) % 2]
    uri = f"tcp://127.0.0.1:{deployment.through_network(server.port)}"
    put_source(deployment, server, topic, mqtt_server_uri=uri, mqtt_version=version)
    unsaved: set[bytes] = set()

    def send(values: list[bytes]) -> None:
        process = server.process
        was_running = process.poll() is None
        device.publish("ward/7", values)
        device.publish("saved", [b""])
        if was_running and process is not server.process:  # Mosquitto acknowledges before it saves
            unsaved.update(values)

    def kept(values: list[bytes]) -> list[bytes]:
        return [each for each in values if each not in unsaved]

    with Device(server.port) as device, load(send) as sent:
        deployment.kafka.read(topic, 200, 60_000)
        deployment.interrupt(outage, server)
        count = len(sent) + 200
        deployment.worker.expect(lambda: len(sent) > count)
    deployment.worker.expect(lambda: sent[-1] in first_appearances(deployment, topic))
    assert kept(first_appearances(deployment, topic)) == kept(sent)


@pytest.mark.slow
@pytest.mark.parametrize("outage", OUTAGES)
def test_the_sink_delivers_every_record_in_order(
    deployment: Deployment, server: Mosquitto, outage: str
) -> None:
    topic, sent = deployment.kafka.topic(), [b"%d" % each for each in range(1_500)]
    deployment.kafka.produce(topic, *sent)
    uri = f"tcp://127.0.0.1:{deployment.through_network(server.port)}"
    with Device(server.port, session="display") as device:
        device.subscribe(topic)
        deployment.worker.put(
            topic, "MqttSinkConnector", topics=topic, mqtt_server_uri=uri, mqtt_retained_enabled="false"
        )
        received = dict.fromkeys(payload for _, payload in device.receive(100))
        deployment.interrupt(outage, server)
        while sent[-1] not in received:
            received[device.receive(1)[0][1]] = None
    assert list(received) == sent
