"""A FHIR server responds to a batch with 200 even if it has rejected some of the entries."""

import json

import pytest

from ottla.connect.connectors.http.sink import HttpSink
from ottla.testing import Kafka, SinkDriver
from tests.connect.connectors.http.peers import Reply, WebServer
from tests.connect.tasks.running import in_loop, read, runner, running, until
from tests.connect.tasks.sink.test_partial_failures import IMPATIENT, skip

pytestmark = pytest.mark.integration


def batch(*methods: str) -> bytes:
    entries = [{"request": {"method": method, "url": "Patient"}} for method in methods]
    return json.dumps({"resourceType": "Bundle", "type": "batch", "entry": entries}).encode()


def response(*statuses: str) -> bytes:
    entries = [{"response": {"status": status}} for status in statuses]
    return json.dumps({"resourceType": "Bundle", "type": "batch-response", "entry": entries}).encode()


HALF_FAILED = response("201 Created", "422 Jane Doe is unknown")


@pytest.mark.parametrize(
    ("request_body", "response_body", "is_rejected"),
    [
        (batch("POST", "POST"), HALF_FAILED, True),
        (batch("PUT"), response("503"), True),
        (batch("PUT"), response("404 Not Found"), True),
        (batch("POST", "POST"), response("201 Created"), True),
        (batch("POST", "PUT", "DELETE"), response("201 Created", "200", "204 No Content"), False),
        (batch("DELETE", "DELETE"), response("404 Not Found", "410 Gone"), False),
        (batch("POST"), b"", False),
        (HALF_FAILED, HALF_FAILED, False),  # a stored bundle, which the server echoes
        (b'"text"', b"batch-response", False),
    ],
    ids=range(9),
)
def test_a_batch_is_invalid_if_an_entry_has_failed(
    request_body: bytes, response_body: bytes, is_rejected: bool
) -> None:
    with WebServer(lambda _: Reply(200, response_body)) as server:
        with SinkDriver(HttpSink, {"http.api.url": server.url, "errors.tolerance": "all"}) as sink:
            sink.write(request_body)
        assert (bool(sink.failed_offsets), len(server.calls)) == (is_rejected, 1)


def task(kafka: Kafka, topic: str, server: WebServer, settings: dict[str, str]):
    sink = HttpSink.from_properties({"http.api.url": server.url})
    settings = {"name": topic, "topics": topic, "errors.retry.delay.max.ms": "1"} | settings
    return running(runner(kafka.bootstrap, sink, settings, IMPATIENT))


@pytest.mark.parametrize("tolerance", ["all", "none"])
@in_loop
async def test_the_dead_letter_of_a_batch_has_the_response(
    kafka: Kafka, kafka_topic: str, tolerance: str
) -> None:
    kafka.produce(kafka_topic, batch("POST", "POST"), b"next")
    settings = {"errors.tolerance": tolerance, "errors.deadletterqueue.topic.name": f"{kafka_topic}.failed"}
    with WebServer(lambda _: Reply(200, HALF_FAILED)) as server:
        async with task(kafka, kafka_topic, server, settings) as sink:
            if tolerance == "none":
                await skip(sink)
            await until(lambda: len(server.calls) >= 2)
            [letter] = await read(kafka, f"{kafka_topic}.failed", 1)
    assert [call.body for call in server.calls] == [batch("POST", "POST"), b"next"]
    assert HALF_FAILED in dict(letter.headers).values()


@in_loop
async def test_without_error_tolerance_a_batch_waits_and_does_not_repeat_its_creates(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, batch("POST", "POST"), b"next")
    with WebServer(lambda _: Reply(200, HALF_FAILED)) as server:
        async with task(kafka, kafka_topic, server, {}) as sink:
            await until(lambda: sink.progress.waiting_records or len(server.calls) > 1)
    assert len(server.calls) == 1
    assert "entry 2 (422)" in sink.progress.last_error
    assert "Jane" not in sink.progress.last_error
    assert "will be retried" not in sink.progress.last_error
