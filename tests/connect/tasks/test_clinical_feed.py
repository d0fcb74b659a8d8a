"""Tests that each message in a corrupt HL7 feed reaches unreliable receivers in order or is dead-lettered."""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from random import Random

import pytest

from ottla.connect import ConnectError, Sink, SinkRecord
from ottla.connect.connectors.hl7.sink import MllpSink
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.connect.connectors.http.sink import HttpSink
from ottla.connect.core.task_spec import TaskProgress
from ottla.testing import Kafka
from tests.connect.connectors.hl7.samples import ack, control_id, frame, receiver
from tests.connect.connectors.http.peers import Call, Reply, WebServer
from tests.connect.tasks.running import (
    TOLERANT,
    Storage,
    context,
    exactly_once,
    in_loop,
    read,
    runner,
    running,
    until,
)
from tests.schemas.hl7_samples import admission
from tests.support.oracle.ports import free_ports

pytestmark = pytest.mark.integration

MARKER = "Quixote"
REASON = f"{MARKER} is unknown. " * 200
DAMAGES: list[Callable[[bytes], bytes]] = [
    lambda data: frame(data + b"a raw line break\r"),
    lambda data: frame(data + b"OBX|1|ED|||" + b"x" * 1_500_000),
    lambda data: frame(data + b"OBX|1|ED|||" + b"x" * 30_000),
    lambda data: frame(data + b"NTE|\x0b"),
    lambda data: b"\x0b" + data,
]
REFUSALS = ("refuse", "refuse late", "reject")
HICCUPS = ("stall", "disconnect")


class Unreliable:
    """A receiver that refuses some messages, and fails at the first attempt of others."""

    def __init__(self, ids: list[str], random: Random) -> None:
        self.faults = dict(zip(random.sample(ids, 10), (*REFUSALS, *HICCUPS) * 2, strict=True))
        self.attempts = Counter[str]()
        self.accepted: list[str] = []

    def decide(self, id_: str) -> str:
        self.attempts[id_] += 1
        fault = self.faults.get(id_, "")
        if fault in REFUSALS or (fault and self.attempts[id_] == 1):
            return fault
        self.accepted.append(id_)
        return "accept"

    def mllp(self, message: bytes) -> bytes | None:
        id_ = control_id(message)
        return {
            "accept": ack(id_),
            "refuse": ack(id_, "AE", f"NTE|{REASON}"),
            "refuse late": ack(id_, "CA") + ack(id_, "AE", f"NTE|{REASON}"),
            "reject": ack(id_, "AR", f"NTE|{REASON}"),
            "stall": b"",
            "disconnect": None,
        }[self.decide(id_)]

    def http(self, call: Call) -> Reply:
        decision = self.decide(control_id(call.body))
        if decision == "disconnect":
            raise ConnectionResetError
        return Reply({"accept": 200, "stall": 504}.get(decision, 422), REASON.encode())


async def receive(
    kafka: Kafka,
    topic: str,
    data: bytes,
    count: int,
    storage: Storage,
    worker: dict[str, str] | None = None,
    more: dict[str, str] | None = None,
) -> TaskProgress:
    """Send bytes to a source without reading. Stop the source when it has handled `count` messages."""
    (port,) = free_ports(1)
    keys = MllpSource.with_defaults({"topic": topic, "value.converter": "Hl7Converter", **(more or {})})
    source = MllpSource(topic=topic, host="127.0.0.1", port=port)
    async with running(runner(kafka.bootstrap, source, keys, worker, storage)) as task:
        await until(lambda: task.progress.is_started)
        _, sender = await asyncio.open_connection("127.0.0.1", port)
        sender.write(data)
        sender.close()
        await until(lambda: task.progress.records + task.progress.failed_records >= count)
    return task.progress


async def check_delivery(kafka: Kafka, topic: str, ids: list[str], sink: Sink, peer: Unreliable) -> None:
    """Deliver a topic with a restart in its backlog."""
    failed = kafka.topic()
    keys = {**TOLERANT, "name": failed, "topics": topic, "errors.deadletterqueue.topic.name": failed}
    async with running(runner(kafka.bootstrap, sink, keys)) as first:
        await until(lambda: len(peer.attempts) > 5)
    refused = [id_ for id_ in ids if peer.faults.get(id_) in REFUSALS]
    async with running(runner(kafka.bootstrap, sink, keys)) as second:
        await until(
            lambda: (
                len(peer.accepted) + first.progress.failed_records + second.progress.failed_records
                >= len(ids)
            )
        )
    letters = await read(kafka, failed)
    assert peer.accepted == [id_ for id_ in ids if id_ not in refused]
    assert sorted(control_id(letter.value or b"") for letter in letters) == sorted(refused)
    for headers in map(context, letters):
        assert REASON in headers.pop("response")
        assert headers["response.code"] in ("AE", "AR", "422")
        assert headers["attempts"] == ("5" if headers["response.code"] == "AR" else "1")
        assert MARKER not in str(headers)
    assert MARKER not in f"{first.progress} {second.progress}", "statuses and metrics show the progress"


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 6))])
@in_loop
async def test_each_message_is_delivered_once_in_order_or_dead_lettered(
    kafka: Kafka, seed: int, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "ottla")
    random = Random(seed)
    topic = kafka.topic(max_message_bytes=20_000)
    messages = {str(number): admission(number, name=MARKER, acks="NE|NE") for number in range(50)}
    damages = dict(zip(random.sample(list(messages), len(DAMAGES)), DAMAGES, strict=True))
    feed = b"".join(damages.get(id_, frame)(data) for id_, data in messages.items())
    progress = await receive(kafka, topic, feed, len(messages), Storage())
    kept = [letter.value or b"" for letter in await read(kafka, f"{topic}.failed")]
    assert list(map(control_id, kept)) == sorted(damages, key=int)
    assert (progress.failed_records, max(map(len, kept)) > 900_000) == (len(damages), True)

    ids = [id_ for id_ in messages if id_ not in damages]
    lab = Unreliable(ids, random)
    portal = Unreliable(ids, random)
    with receiver(lab.mllp) as port, WebServer(portal.http) as server:
        await asyncio.gather(
            check_delivery(
                kafka,
                topic,
                ids,
                MllpSink(host="127.0.0.1", port=port, ack_timeout_ms=1000, retry_attempts=5),
                lab,
            ),
            check_delivery(kafka, topic, ids, HttpSink(http_api_url=server.url, retry_backoff_ms=1), portal),
        )
    assert MARKER not in f"{progress} {caplog.text}"


@in_loop
async def test_a_stopping_source_stores_the_messages_it_has_received(kafka: Kafka, kafka_topic: str) -> None:
    feed = b"".join(frame(admission(number)) for number in range(30))
    await receive(kafka, kafka_topic, feed, 1, Storage())
    assert len(await read(kafka, kafka_topic)) == 30


@pytest.mark.parametrize("is_exactly_once", [False, True])
@in_loop
async def test_a_resent_message_that_was_dead_lettered_does_not_count_as_a_duplicate(
    kafka: Kafka, is_exactly_once: bool
) -> None:
    topic = kafka.topic(max_message_bytes=1_000)
    storage = Storage()
    worker = exactly_once(kafka.topic()) if is_exactly_once else None
    progress = await receive(kafka, topic, frame(admission(name="x" * 2_000)) * 2, 2, storage, worker)
    assert (progress.failed_records, storage.offsets) == (2, [])
    assert len(await read(kafka, f"{topic}.failed")) == 2


@pytest.mark.parametrize("crashes", [False, True])
@in_loop
async def test_an_interrupted_backlog_repeats_at_most_the_in_flight_message(
    kafka: Kafka, kafka_topic: str, crashes: bool
) -> None:
    offsets: list[int] = []

    class Interrupting(Sink):
        commits_each_write = True

        async def write(self, records: Sequence[SinkRecord]) -> None:
            offsets.append(records[0].offset)
            if len(offsets) == 3:
                if crashes:
                    raise ConnectError("The sink has crashed.")
                first.stop()

    await receive(kafka, kafka_topic, b"".join(frame(admission(number)) for number in range(5)), 5, Storage())
    keys = {"name": kafka_topic, "topics": kafka_topic}
    first = runner(kafka.bootstrap, Interrupting(), keys)
    with suppress(ConnectError):
        await first.run()
    assert offsets == [0, 1, 2]
    async with running(runner(kafka.bootstrap, Interrupting(), keys)):
        await until(lambda: 4 in offsets)
    assert offsets[3:] == ([2, 3, 4] if crashes else [3, 4])
