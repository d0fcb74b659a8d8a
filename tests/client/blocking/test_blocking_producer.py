"""Tests that the blocking producer writes exactly what the caller passed, in call order."""

import itertools
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from ottla.client import RecordTooLarge, Topic
from ottla.client.blocking import Consumer, Producer
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def test_enqueue_captures_the_value_at_call_time(ottla_servers: str, topic: str) -> None:
    doses, dose = Topic(topic, value=dict), {}
    headers: list[tuple[str, bytes | None]] = []
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for number in range(20):
            dose["mg"] = number
            headers[:] = [("patient", b"%d" % number)]
            producer.enqueue(doses, dose, headers=headers)
    with Consumer(doses, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        for number in range(20):
            record = next(consumer)
            assert (record.value, list(record.headers)) == ({"mg": number}, [("patient", b"%d" % number)])


def test_send_does_not_overtake_enqueued_records(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(f"{topic}.other", "0")
        producer.enqueue(topic, "1", key="ana")
        producer.enqueue(topic, "2", key="ana")
        assert producer.send(topic, "3", key="ana").offset == 2


def test_enqueue_raises_immediately_on_invalid_arguments_or_a_closed_producer(
    ottla_servers: str, topic: str
) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer, pytest.raises(ValueError, match="since 1970"):
        producer.enqueue(topic, "1", timestamp_ms=-5)
    with pytest.raises(RuntimeError, match="The producer is closed"):
        producer.enqueue(topic, "1")


def test_flush_returns_while_records_keep_arriving(ottla_servers: str, topic: str) -> None:
    is_flushed, delivered = threading.Event(), list[object]()
    with Producer(bootstrap_servers=ottla_servers) as producer, ThreadPoolExecutor() as threads:

        def keep_writing() -> None:
            while not is_flushed.is_set():
                producer.enqueue(topic, "other")

        try:
            threads.submit(keep_writing)
            producer.enqueue(topic, "first", on_delivery=delivered.append)
            wait_until(threads.submit(producer.flush).done, "the end of flush", timeout_s=20)
            assert delivered
        finally:
            is_flushed.set()


def test_enqueue_rejects_an_oversized_record_immediately(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(topic, "small")
        with pytest.raises(RecordTooLarge):
            producer.enqueue(topic, bytes(2_000_000))
        assert producer.send(topic, "small").offset == 1


def test_close_writes_exactly_the_records_that_other_threads_managed_to_enqueue(
    ottla_servers: str, topic: str
) -> None:
    def write_until_closed(key: str) -> int:
        for count in itertools.count():
            try:
                producer.enqueue(topic, str(count), key=key)
            except RuntimeError:
                break
        return count

    with ThreadPoolExecutor() as threads, Producer(bootstrap_servers=ottla_servers) as producer:
        producer.send(topic, "first")
        counts = threads.map(write_until_closed, "abc")
        producer.flush()
    with Producer(bootstrap_servers=ottla_servers) as producer:
        assert producer.send(topic, "last").offset == 1 + sum(counts)


BLOCKING = """
import sys
from ottla.client.blocking import Producer

producer = Producer(bootstrap_servers=sys.argv[1], compression_type="gzip", linger_ms=60_000)
producer.start()
for _ in range(100):
    producer.enqueue(sys.argv[2], "dose")
"""
ASYNCIO = """
import asyncio, sys
from ottla.client import Producer

async def main():
    producer = Producer(bootstrap_servers=sys.argv[1], linger_ms=60_000)
    await producer.start()
    await producer.enqueue(sys.argv[2], "dose")

asyncio.run(main())
"""


def errors_of(program: str, *arguments: str) -> str:
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    command = [sys.executable, "-c", program, *arguments]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stderr


def test_an_unclosed_producer_flushes_its_records_at_exit(ottla_servers: str, topic: str) -> None:
    assert errors_of(BLOCKING, ottla_servers, topic) == ""
    with Producer(bootstrap_servers=ottla_servers) as producer:
        assert producer.send(topic, "last").offset == 100


def test_an_unclosed_asyncio_producer_warns_about_lost_records(ottla_servers: str, topic: str) -> None:
    assert "A producer was not closed, and records were lost" in errors_of(ASYNCIO, ottla_servers, topic)
