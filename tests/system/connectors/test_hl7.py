"""Tests for the HL7 v2 connectors with TLS, with HAPI, and during outages."""

import json
import signal
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from urllib.request import urlopen

import pytest

from ottla.connect.connectors.hl7.sink import MllpSink
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.schemas.hl7.json_form import from_json
from ottla.schemas.hl7.message import Message
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.connectors.hl7.samples import ack, control_id, frame, read_frame, receiver
from tests.docs.page import blocks
from tests.schemas.hl7_samples import ODD, admission
from tests.support.certificates import create_certificates
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.connectors.deployment import OUTAGES, Deployment, deployed
from tests.system.connectors.hapi import hapi, own_values

SINK = {"host": "127.0.0.1", "value.converter": "Hl7Converter", "errors.tolerance": "all"}


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("hl7")) as running:
        yield running


def test_the_documented_example_produces_the_documented_json_and_row() -> None:
    source, message, shown, transforms, row = [each.text for each in blocks(ROOT / "docs/connectors/hl7.md")][
        :5
    ]
    (port,) = free_ports(1)
    for keys, expected in ((source, shown), (f"{source}\n{transforms}", row)):
        config = dict(line.split("=", 1) for line in keys.split())
        with (
            SourceDriver(MllpSource, {**config, "port": port}) as driver,
            socket.create_connection(("127.0.0.1", port)) as sender,
        ):
            sender.sendall(frame(message.strip().replace("\n", "\r").encode() + b"\r"))
            (record,) = driver.read(1)
            assert (record.key, record.value) == ("4711", json.loads(expected))


def test_tls_accepts_only_senders_with_a_certificate(tmp_path: Path) -> None:
    files, (port,) = create_certificates(tmp_path), free_ports(1)
    both = {"port": port, "ssl.truststore.location": files.authority}
    server = {**both, "topic": "adt", "ssl.keystore.location": files.server, "ssl.client.auth": "required"}
    client = {**both, **SINK, "ssl.enabled": True, "ssl.keystore.location": files.client}
    with SourceDriver(MllpSource, server) as source, SinkDriver(MllpSink, client) as sink:
        context = ssl.create_default_context(cafile=files.authority)
        with suppress(OSError), context.wrap_socket(socket.socket(), server_hostname="127.0.0.1") as stranger:
            stranger.connect(("127.0.0.1", port))
            stranger.sendall(frame(admission(1)))
            assert not read_frame(stranger)
        writing = threading.Thread(target=sink.write, args=(admission(2),))
        writing.start()
        assert from_json(source.read(1)[0].value).to_bytes() == admission(2)
        writing.join()


@pytest.mark.slow
@pytest.mark.needs("peer-hapi")
def test_parsed_values_match_hapi() -> None:
    with hapi("parser") as parser:
        for message in map(Message.parse, ODD):
            assert own_values(message) == parser.values(message)


@pytest.mark.slow
@pytest.mark.needs("peer-hapi")
def test_hapi_understands_the_acknowledgements(deployment: Deployment) -> None:
    (port,), topic = free_ports(1), deployment.kafka.topic(max_message_bytes=10_000)
    deployment.worker.put("from-hapi", "MllpSource", topic=topic, port=port, value_converter="Hl7Converter")
    wait_until(lambda: [each["state"] for each in deployment.worker.tasks("from-hapi")], equals=["RUNNING"])
    names = ["Zoë", "private" * 3_000, "private" * 750_000, "Last"]
    with hapi("client", port) as client:
        answers = [
            client.ask(admission(n, name=name, acks="AL|NE" if n == 3 else "|", charset="8859/1").decode())
            for n, name in enumerate(names)
        ]
    assert [Message.from_text(each).get("MSA-1") for each in answers] == ["AA", "AE", "AE", "CA"]
    stored = [Message.parse(each.value or b"").get("PID-5") for each in deployment.kafka.read(topic)]
    assert stored == ["Zoë", "Last"]
    assert "private" not in deployment.worker.log


@pytest.mark.slow
@pytest.mark.needs("peer-hapi")
def test_hapi_receives_messages_and_rejects_one() -> None:
    (port,), messages = free_ports(1), [ODD[6], admission(2, name="Wrong"), admission(3)]
    with hapi("server", port) as server:
        assert server.read() == "ready"
        with SinkDriver(MllpSink, {**SINK, "port": port}, timeout_ms=60_000) as sink:
            sink.write(*messages)
        assert sink.failed_offsets == [1]
        assert [server.read(), server.read()] == [ODD[6].decode("iso8859-15"), messages[2].decode()]


@pytest.mark.slow
def test_a_slow_receiver_does_not_cause_duplicates_or_leaked_names_or_a_stuck_task(tmp_path: Path) -> None:
    received: list[int] = []

    def answer(message: bytes) -> bytes:
        time.sleep(0.2)
        received.append(int(control_id(message)))
        return ack(control_id(message), "AA" if received[-1] % 10 else "AE", "NTE|Quixote is unknown")

    (source_port,) = free_ports(1)
    with receiver(answer) as port, deployed(tmp_path, task_stuck_timeout_ms="5000") as deployment:
        worker = deployment.worker
        topic = deployment.kafka.topic()
        worker.put("in", "MllpSource", topic=topic, port=source_port)
        worker.expect(lambda: [task["state"] for task in worker.tasks("in")], equals=["RUNNING"])
        with socket.create_connection(("127.0.0.1", source_port)) as sender:
            messages = [admission(number, name="Quixote") for number in range(50)]
            sender.sendall(b"".join(map(frame, [*messages, admission(name="a\rQuixote")])))
        assert len(deployment.kafka.read(f"{topic}.failed", 1)) == 1
        worker.put("out", "MllpSink", topics=topic, host="127.0.0.1", port=port, errors_tolerance="all")
        worker.expect(lambda: len(received) > 3)
        worker.request("POST", "/connectors/out/tasks/0/restart")
        worker.expect(lambda: 49 in received)
        with urlopen(f"{worker.url}/metrics") as metrics:
            shown = f"{metrics.read()} {worker.tasks('in')} {worker.tasks('out')} {worker.log}"
    assert received == list(range(50))
    assert "Quixote" not in shown
    assert "is stuck" not in shown
    assert "has been stuck" not in shown


@pytest.mark.parametrize("exactly_once", ["disabled", pytest.param("enabled", marks=pytest.mark.slow)])
def test_unacknowledged_messages_survive_session_and_producer_timeouts(
    tmp_path: Path, exactly_once: str
) -> None:
    (port,) = free_ports(1)
    messages = [admission(number, acks="NE|NE") for number in range(100)]
    with deployed(
        tmp_path,
        exactly_once_source_support=exactly_once,
        task_shutdown_graceful_timeout_ms="200",
        producer_request_timeout_ms="1000",
        producer_delivery_timeout_ms="1500",
    ) as deployment:
        worker = deployment.worker
        topic = deployment.kafka.topic()
        worker.put("in", "MllpSource", topic=topic, port=port, value_converter="Hl7Converter")
        worker.expect(lambda: [task["state"] for task in worker.tasks("in")], equals=["RUNNING"])
        with socket.create_connection(("127.0.0.1", port)) as sender:
            sender.sendall(frame(messages[0]))
            deployment.kafka.read(topic, 1)
            deployment.node.kill()
            sender.sendall(b"".join(map(frame, messages[1:50])))
            worker.expect(lambda: "coordinator can't be reached" in worker.log)
            joins = worker.log.count("Joined group")
            sender.sendall(b"".join(map(frame, messages[50:])))
        deployment.node.start()
        worker.expect(lambda: worker.log.count("Joined group") > joins)
        assert [record.value for record in deployment.kafka.read(topic, 100)] == messages
        assert worker.log.count("Starting task") == 1
        assert worker.stop() == 0


def test_only_a_killed_source_warns_about_a_sender_that_requests_no_acknowledgements(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    with deployed(tmp_path) as deployment:
        worker = deployment.worker
        topic = deployment.kafka.topic()
        worker.put("in", "MllpSource", topic=topic, port=port)

        def deliver(number: int, *, starts: int) -> None:
            worker.expect(lambda: worker.log.count("Starting task"), equals=starts)
            worker.expect(lambda: [task["state"] for task in worker.tasks("in")], equals=["RUNNING"])
            with socket.create_connection(("127.0.0.1", port)) as sender:
                sender.sendall(frame(admission(number, acks="NE|NE")))
            deployment.kafka.read(topic, number)

        deliver(1, starts=1)
        assert worker.request("POST", "/connectors/in/tasks/0/restart")[0] < 300
        deliver(2, starts=2)
        assert "may be lost" not in worker.log

        worker.expect(lambda: "at risk" in str(worker.request("GET", "/connectors/in/offsets")))
        worker.stop(signal.SIGKILL)
        worker.start()
        worker.expect(lambda: "may be lost" in str(worker.tasks("in")))


@pytest.mark.slow
def test_a_source_moves_to_a_new_worker_only_after_its_backlog_reaches_kafka(
    tmp_path: Path,
) -> None:
    ports = free_ports(2)
    with deployed(tmp_path, task_shutdown_graceful_timeout_ms="200") as deployment:
        worker = deployment.worker
        topic = deployment.kafka.topic()
        worker.put("first", "MllpSource", topic=topic, port=ports[0])
        worker.put("last", "MllpSource", topic=topic, port=ports[1])
        worker.expect(lambda: [task["state"] for task in worker.tasks("last")], equals=["RUNNING"])
        with (
            socket.create_connection(("127.0.0.1", ports[1])) as sender,
            WorkerProcess(tmp_path, worker.bootstrap, distributed("workers")) as other,
        ):
            sender.sendall(b"".join(frame(admission(number, acks="NE|NE")) for number in range(8_000)))
            other.start().expect(lambda: "Starting task last-0" in other.log)
        assert len(deployment.kafka.read(topic, 8_000)) == 8_000


class Hospital:
    """A sender that repeats each message until it is acknowledged, and a receiver. Both can be killed."""

    def __init__(self, source_port: int, port: int) -> None:
        self._source_port, self._port = source_port, port
        self.acknowledged, self.received = 0, list[int]()
        self.is_sending = True

    def start(self) -> None:
        self._sockets, self._is_alive = ExitStack(), True
        listener = self._keep(socket.create_server(("127.0.0.1", self._port)))
        self.sender = threading.Thread(target=self._send)
        self.sender.start()
        threading.Thread(target=self._accept, args=(listener,)).start()

    def kill(self) -> None:
        self._is_alive = False
        self._sockets.close()
        self.sender.join()

    def _keep(self, connection: socket.socket) -> socket.socket:
        def end() -> None:
            with connection, suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

        self._sockets.callback(end)
        return connection

    def _send(self) -> None:
        while self._is_alive and self.is_sending:
            with suppress(OSError), socket.create_connection(("127.0.0.1", self._source_port), 2) as sender:
                while self._is_alive and self.is_sending:
                    sender.sendall(frame(admission(self.acknowledged)))
                    if b"MSA|AA|%d\r" % self.acknowledged not in read_frame(sender):
                        break
                    self.acknowledged += 1
            time.sleep(0.05)

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._receive, args=(self._keep(listener.accept()[0]),)).start()

    def _receive(self, connection: socket.socket) -> None:
        with suppress(OSError):
            while message := read_frame(connection):
                number = int(message.split(b"|")[9])
                self.received.append(number if message == admission(number) else -1)
                connection.sendall(frame(b"MSH|^~\\&\rMSA|AA|%d\r" % number))


@pytest.mark.slow
def test_no_outage_loses_or_reorders_an_acknowledged_message(deployment: Deployment) -> None:
    (source_port, port), topic, worker = free_ports(2), deployment.kafka.topic(), deployment.worker
    json_keys = {"value_converter": "JsonConverter", "value_converter_schemas_enable": "false"}
    worker.put("in", "MllpSource", topic=topic, port=source_port, **json_keys)
    relayed = deployment.through_network(port)
    worker.put(
        "out", "MllpSink", topics=topic, host="127.0.0.1", port=relayed, ack_timeout_ms=2000, **json_keys
    )
    hospital = Hospital(deployment.through_network(source_port), port)
    hospital.start()

    def wait_for_progress() -> None:
        goal = hospital.acknowledged + 50
        worker.expect(lambda: goal in hospital.received)

    try:
        for outage in OUTAGES:
            wait_for_progress()
            deployment.interrupt(outage, hospital)
        wait_for_progress()
        hospital.is_sending = False
        hospital.sender.join()
        worker.expect(lambda: hospital.acknowledged - 1 in hospital.received)
    finally:
        hospital.kill()
    stored = [
        int(from_json(json.loads(each.value or b"")).get("MSH-10")) for each in deployment.kafka.read(topic)
    ]
    expected = list(range(hospital.acknowledged))
    assert stored == sorted(stored)
    assert len(stored) - len(set(stored)) <= 1, "only the killed worker forgets a message"
    for numbers in (stored, hospital.received):
        assert list(dict.fromkeys(numbers))[: len(expected)] == expected
