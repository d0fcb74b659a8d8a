"""Tests for the HTTP sink's `reporter.*` and `behavior.on.error` settings."""

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.http.sink import HttpSink
from ottla.connect.tasks.runner import Runner
from ottla.testing import Kafka
from tests.connect.connectors.http.peers import Call, Reply, WebServer
from tests.connect.tasks.running import context, in_loop, read, runner, running, values


def respond(call: Call) -> Reply:
    if b"bad" in call.body:
        return Reply(422, b"no")
    return Reply(200, b"x" * 2**21 if call.body == b"large" else call.body.upper())


def reporting(kafka: Kafka, topic: str, server: WebServer, more: dict[str, str]) -> Runner:
    keys = {
        "name": topic,
        "topics": topic,
        "http.api.url": server.url,
        "reporter.bootstrap.servers": kafka.bootstrap,
    }
    return runner(kafka.bootstrap, HttpSink.from_properties(keys | more), keys | more)


@in_loop
async def test_each_record_in_a_rejected_batch_gets_one_report(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, b"a", b"bad", b"large", b"b", key=b"k")
    keys = {"behavior.on.error": "log", "batch.max.size": "9"}
    with WebServer(respond) as server:
        async with running(reporting(kafka, kafka_topic, server, keys)):
            assert await values(kafka, f"{kafka_topic}-success", 3) == ['"A"', "", '"B"']
    (report,) = await read(kafka, f"{kafka_topic}-error")
    assert (
        context(report).items()
        >= {"input_record_offset": "1", "status_code": "422", "response_content": "no"}.items()
    )


@in_loop
async def test_a_rejection_that_fails_the_task_is_also_reported(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, b"bad")
    keys = {"behavior.on.error": "fail", "errors.tolerance": "all"}
    with WebServer(respond) as server, pytest.raises(ConnectError, match=r"behavior\.on\.error=log"):
        await reporting(kafka, kafka_topic, server, keys).run()
    assert len(await read(kafka, f"{kafka_topic}-error")) == 1
