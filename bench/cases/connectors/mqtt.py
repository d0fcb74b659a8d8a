"""The MQTT connectors beside `paho-mqtt`, with Mosquitto, MQTT 5, QoS 1 and messages of 100 bytes."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.waiting import wait_until
from tests.system.connectors.mosquitto import Device, Mosquitto

from bench.cases.beside_library import OURS, TOPIC, own_cpu_s, rates, running_worker, worker_cpu_s
from bench.cases.case import case
from bench.cases.connect import Worker
from bench.contenders import Contender
from bench.figures import Figures
from ottla.client.blocking import Consumer, Producer

_MESSAGES = 50_000
_PAYLOAD = b"7" * 100
_KEYS = {
    "mqtt_version": 5,
    "key_converter": "org.apache.kafka.connect.storage.StringConverter",
    "value_converter": "org.apache.kafka.connect.converters.ByteArrayConverter",
}


@contextmanager
def _running(contender: Contender) -> Iterator[tuple[Worker, Mosquitto, int]]:
    lines = ("max_inflight_messages 1000", "log_type subscribe")
    with running_worker(contender) as worker, Mosquitto(worker.directory, *lines) as server:
        yield worker, server, int(_MESSAGES * contender.scale)


@case("MQTT source", OURS)
def source(contender: Contender) -> Figures:
    with _running(contender) as (worker, server, count):

        def publish(topic: str) -> None:
            command = ["mosquitto_pub", "-p", str(server.port), "-t", topic, "-q", "1", "-l"]
            subprocess.run(command, input=(_PAYLOAD + b"\n") * count, check=True)

        def with_connector() -> None:
            publish("ward")
            with Consumer(
                TOPIC, bootstrap_servers=worker.bootstrap, auto_offset_reset="earliest"
            ) as consumer:
                next(record for record in consumer if record.offset == count - 1)

        def with_library() -> None:
            publish("alone")
            wait_until(device.messages.qsize, equals=count)

        keys = {"mqtt_server_uri": server.uri, "mqtt_topics": "ward", "kafka_topic": TOPIC}
        worker.put("source", "MqttSourceConnector", **keys, **_KEYS)
        worker.expect(lambda: "ward" in server.log)
        connector_s = worker_cpu_s(worker, with_connector)
        with Device(server.port) as device:
            device.subscribe("alone")
            return rates(count, connector_s=connector_s, library_s=own_cpu_s(with_library))


@case("MQTT sink", OURS)
def sink(contender: Contender) -> Figures:
    with _running(contender) as (worker, server, count), Device(server.port) as device:

        def with_connector(values: list[bytes]) -> None:
            """Only the last record has a subscriber."""
            with Producer(bootstrap_servers=worker.bootstrap) as producer:
                for value in values:
                    producer.enqueue(TOPIC, value, key="ward")
                producer.enqueue(TOPIC, b"", key="last")
            device.receive(1)

        def with_library() -> None:
            for _ in range(count // 500):
                device.publish("alone", [_PAYLOAD] * 500)

        device.subscribe("last")
        worker.put(
            "sink", "MqttSinkConnector", mqtt_server_uri=server.uri, topics=TOPIC, mqtt_topic="{key}", **_KEYS
        )
        with_connector([])
        connector_s = worker_cpu_s(worker, lambda: with_connector([_PAYLOAD] * count))
        return rates(count, connector_s=connector_s, library_s=own_cpu_s(with_library))


CASES = [source, sink]
