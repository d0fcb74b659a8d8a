"""Tests for the pages, metric and commands that report a blocked reader."""

import json
import re
import shlex
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple
from uuid import uuid4

import pytest

from ottla.cli.main import run
from ottla.client import ConsumerRecord
from ottla.client.blocking import Consumer, Producer
from ottla.testing import Kafka
from tests.console.conftest import Audit
from tests.support.console import Visitor, console
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


class Blocked(NamedTuple):
    """A consumer that waits at offset 1 of 3. Its topic and its group have the same name."""

    topic: str
    reader: str
    handled: list[int]


@pytest.fixture
def blocked(kafka: Kafka, visitor: Visitor) -> Iterator[Blocked]:
    topic = uuid4().hex
    handled: list[int] = []

    def handle(record: ConsumerRecord[Any, Any]) -> None:
        if record.offset == 1:
            raise ConnectionError("Quixote")
        handled.append(record.offset)

    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for _ in range(3):
            producer.send(topic, b"Quixote", key=b"bed", partition=0)
    with (
        Consumer(
            topic,
            bootstrap_servers=kafka.bootstrap,
            group_id=topic,
            auto_offset_reset="earliest",
            stall_timeout_ms=200,
        ) as consumer,
        ThreadPoolExecutor() as pool,
    ):
        serving = pool.submit(consumer.process, handle, dead_letter_topic=f"{topic}.failed")
        try:
            wait_until(lambda: f'"{topic}",partition="0",offset="1"' in visitor.get("/metrics").html)
            wait_until(lambda: f"{topic}-0@1" in visitor.get(f"/consumers/group:{topic}").text)
            yield Blocked(topic, f"group:{topic}", handled)
        finally:
            consumer.stop()
            serving.result()


def test_pages_and_commands_show_the_offset_and_the_error_class(
    blocked: Blocked, visitor: Visitor, kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    paths = ("/", f"/groups/{blocked.topic}", f"/consumers/{blocked.reader}")
    texts = [visitor.get(path).text for path in paths]
    for words in (["groups"], ["status", "group", blocked.topic]):
        run([*words, kafka.bootstrap])
        texts.append(capsys.readouterr().out)
    for text in texts:
        assert (f"{blocked.topic}-0@1" in text, "ConnectionError" in text, "Quixote" in text) == (
            True,
            True,
            False,
        )


def test_the_suggested_command_skips_the_record(
    blocked: Blocked, kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["groups", blocked.topic, kafka.bootstrap]) == 0
    [command] = re.findall(r"ottla (groups skip .*)", capsys.readouterr().out)
    assert run([*shlex.split(command), "--yes", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["id"] == "0@0"
    wait_until(lambda: blocked.handled, equals=[0, 2])


def test_the_reprocess_command_reports_whether_the_reader_has_finished(
    blocked: Blocked, kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    send = ["groups", "reprocess", blocked.topic, kafka.bootstrap, "--topic", blocked.topic, "--yes"]
    assert run([*send, "--partition=0", "--offsets=1", "--timeout=0.5"]) == 3
    assert "hasn't processed any messages yet" in capsys.readouterr().out
    run(["groups", kafka.bootstrap])
    assert re.search(f"reprocess +{blocked.topic}-0@1 +requested", capsys.readouterr().out)
    assert run(["groups", "cancel", blocked.topic, kafka.bootstrap]) == 0
    assert capsys.readouterr().out == "Requests cancelled: 1.\n"


def test_a_group_that_no_longer_exists_still_accepts_and_shows_requests(
    kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    topic = kafka.topic(1)
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send(topic, b"72")
    with (
        Consumer(topic, bootstrap_servers=kafka.bootstrap, group_id=topic) as consumer,
        ThreadPoolExecutor() as pool,
    ):
        pool.submit(consumer.process, lambda _: None, dead_letter_topic=f"{topic}.failed")
        try:
            wait_until(lambda: run(["groups", "cancel", topic, kafka.bootstrap]) == 0)
        finally:
            consumer.stop()
    run(["groups", "delete", topic, kafka.bootstrap, "--yes"])
    target = [topic, kafka.bootstrap, "--yes", "--timeout=0"]
    assert run(["groups", "skip", *target, f"--at={topic}-0@0"]) == 3
    assert run(["groups", "reprocess", *target, f"--topic={topic}", "--since=1h"]) == 3
    for name in ([], [topic]):
        capsys.readouterr()
        run(["groups", *name, kafka.bootstrap, "--json"])
        group = json.loads(capsys.readouterr().out)[topic]
        assert (group["state"], len(group["skips"]), len(group["reprocessing"])) == ("Dead", 1, 1)


def audited(kafka: Kafka, topic: str) -> list[dict[str, Any]]:
    with Consumer[bytes, bytes](
        topic, bootstrap_servers=kafka.bootstrap, auto_offset_reset="earliest"
    ) as reader:
        entries: list[dict[str, Any]] = []
        while not entries or entries[-1]["action"] != "consumer.cancel":
            records = reader.poll(timeout_ms=10_000)
            assert records
            entries += [json.loads(record.value) for record in records if record.key.startswith(b"audit ")]
    return entries


@pytest.mark.parametrize("has_audit_topic", [False, True])
def test_each_command_leaves_an_audit_entry(blocked: Blocked, kafka: Kafka, has_audit_topic: bool) -> None:
    topic = kafka.topic(1) if has_audit_topic else f"{blocked.topic}.failed.replay-state"
    target = [blocked.reader, kafka.bootstrap, *([f"--audit-topic={topic}"] if has_audit_topic else [])]
    run(["groups", "skip", *target, f"--at={blocked.topic}-0@1", "--yes", "--timeout=0"])
    offsets = [f"--topic={blocked.topic}", "--partition=0", "--offsets=0"]
    run(["groups", "reprocess", *target, *offsets, "--yes", "--timeout=0"])
    run(["groups", "cancel", *target])
    skip, send, cancel = audited(kafka, topic)
    assert (skip["action"], skip["origin"]) == ("consumer.skip", f"{blocked.topic}-0@1")
    assert (send["action"], send["topic"], send["ranges"]) == ("consumer.reprocess", blocked.topic, ["0@0"])
    assert (cancel["consumer"], bool(cancel["user"])) == (blocked.reader, True)


def test_a_command_makes_no_request_if_its_audit_entry_cannot_be_stored(
    blocked: Blocked, kafka: Kafka
) -> None:
    skip = ["groups", "skip", blocked.reader, kafka.bootstrap, f"--at={blocked.topic}-0@1", "--yes"]
    assert run([*skip, "--audit-topic=missing"]) == 1
    assert blocked.handled == [0]


def test_skip_and_reprocess_requests_are_audited(blocked: Blocked, visitor: Visitor, audit: Audit) -> None:
    topic, reader, handled = blocked
    assert visitor.post("/skip", consumer=reader, topic=topic, partition="0", offset="1").status == 303
    wait_until(lambda: handled, equals=[0, 2])
    assert visitor.post(f"/consumers/{reader}/reprocess", topic=topic, ranges="0@0").status == 303
    wait_until(lambda: handled, equals=[0, 2, 0])
    skipped, sent = (entry for entry in audit() if entry["action"].startswith("consumer."))
    assert (skipped["origin"], sent["ranges"]) == (f"{topic}-0@1", ["0@0"])


def test_a_read_only_console_rejects_skip_and_reprocess_requests(blocked: Blocked, kafka: Kafka) -> None:
    topic, reader, _ = blocked
    with console(kafka.bootstrap, {"read.only": "true"}) as visitor:
        assert "Skip the message" not in visitor.get(f"/consumers/{reader}").html
        assert visitor.post("/skip", consumer=reader, topic=topic, partition="0", offset="1").status == 403
        assert visitor.post(f"/consumers/{reader}/reprocess", topic=topic, ranges="0@0").status == 403
