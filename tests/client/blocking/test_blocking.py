"""The clients of `ottla.client.blocking` work without an event loop."""

import os
import signal
import subprocess
import sys
import time

import pytest

from ottla.client import ConsumerRecord, Topic, TopicPartition
from ottla.client.blocking import Admin, Consumer, Producer

pytestmark = pytest.mark.integration


def a_member(bootstrap: str, topic: str) -> Consumer[bytes | None, bytes | None]:
    return Consumer(topic, bootstrap_servers=bootstrap, group_id=topic, auto_offset_reset="earliest")


def test_records_are_written_and_read(bootstrap: str, topic: str) -> None:
    numbers = Topic(topic, value=int)
    with Producer(bootstrap_servers=bootstrap) as producer:
        for number in range(2_000):
            producer.enqueue(numbers, number)
        producer.flush()
        assert producer.send(numbers, 2_000).offset == 2_000
    with Consumer(numbers, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
        assert [next(consumer).value for _ in range(2_001)] == [*range(2_001)]


def test_records_that_were_polled_but_not_read_are_not_committed(bootstrap: str, topic: str) -> None:
    with Producer(bootstrap_servers=bootstrap) as producer:
        for number in range(9):
            producer.enqueue(topic, b"%d" % number)
    for expected in (b"0", b"1", b"2"):
        with a_member(bootstrap, topic) as consumer:
            assert next(consumer).value == expected
            consumer.commit()


def test_a_consumer_can_read_from_the_beginning_again(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(topic, b"0")
        producer.enqueue(topic, b"1")
    with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        assert [next(consumer).value, next(consumer).value] == [b"0", b"1"]
        consumer.seek_to_beginning(TopicPartition(topic, 0))
        assert next(consumer).value == b"0"
        consumer.seek_to_end(TopicPartition(topic, 0))
        assert consumer.poll(timeout_ms=100) == []


def test_polled_records_are_read_again_after_an_exception(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for number in range(5):
            producer.enqueue(topic, b"%d" % number)

    def fail_after_three_records() -> None:
        with a_member(ottla_servers, topic) as consumer:
            assert next(consumer).value == b"0"
            assert [record.value for record in consumer.poll(max_records=2)] == [b"1", b"2"]
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        fail_after_three_records()
    with a_member(ottla_servers, topic) as consumer:
        assert next(consumer).value == b"1"


def test_a_slowly_iterating_consumer_rebalances_without_duplicates(ottla_servers: str, topic: str) -> None:
    def member() -> Consumer[bytes | None, bytes | None]:
        return Consumer(
            topic,
            bootstrap_servers=ottla_servers,
            group_id=topic,
            auto_offset_reset="earliest",
            heartbeat_interval_ms=50,
            fetch_max_wait_ms=50,
            client_id="a" if not offsets else "b",  # the first member keeps the partition
        )

    offsets: list[int] = []
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for number in range(500):
            producer.enqueue(topic, b"%d" % number)
    with member() as first:
        offsets.append(next(first).offset)
        generation = first.group_metadata.generation
        with member():
            while first.group_metadata.generation == generation:
                assert len(offsets) < 500, "The rebalance has waited for all records."
                time.sleep(0.02)  # the application's work
                offsets.append(next(first).offset)
    assert offsets == [*range(len(offsets))]


def test_max_poll_records_limits_a_poll(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for number in range(9):
            producer.enqueue(topic, b"%d" % number)
    with Consumer(
        topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest", max_poll_records=2
    ) as consumer:
        assert max(len(consumer.poll()) for _ in range(4)) == 2


def test_a_signal_stops_processing_after_the_current_records(ottla_servers: str, topic: str) -> None:
    done: list[bytes | None] = []

    def handle(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
        if not done:
            os.kill(os.getpid(), signal.SIGTERM)
        done.append(record.value)

    with Producer(bootstrap_servers=ottla_servers) as producer:
        for number in range(1_000):
            producer.enqueue(topic, b"%d" % number)
    with a_member(ottla_servers, topic) as consumer, consumer.stop_on_signals():
        consumer.process(handle)
    with a_member(ottla_servers, topic) as consumer:
        assert next(consumer).value == b"%d" % len(done)


def test_records_are_processed_in_transactions(ottla_servers: str, topic: str) -> None:
    results, failures = f"{topic}.results", [ConnectionError()]
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for number in range(20):
            producer.enqueue(topic, b"%d" % number)
    with (
        Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
        a_member(ottla_servers, topic) as consumer,
    ):

        def handle(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
            producer.enqueue(results, record.value)
            if record.value == b"7" and failures:
                raise failures.pop()
            if record.value == b"19":
                consumer.stop()

        consumer.process_in_transactions(handle, producer, retry_delays_ms=(1,))
    with Consumer(
        results,
        bootstrap_servers=ottla_servers,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
    ) as reader:
        assert [next(reader).value for _ in range(20)] == [b"%d" % number for number in range(20)]


def test_an_exception_aborts_the_transaction(bootstrap: str, topic: str) -> None:
    def fail(producer: Producer) -> None:
        with producer.transaction():
            producer.send(topic, b"lost")
            raise ZeroDivisionError

    with Producer(bootstrap_servers=bootstrap, transactional_id=topic) as producer:
        with pytest.raises(ZeroDivisionError):
            fail(producer)
        with producer.transaction():
            producer.enqueue(topic, b"kept")
    with Consumer(
        topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest", isolation_level="read_committed"
    ) as consumer:
        assert next(consumer).value == b"kept"


FORKING = """
import os, signal, sys
from ottla.client.blocking import Admin, Consumer, Producer

servers, topic = sys.argv[1:]
with (
    Producer(bootstrap_servers=servers) as producer,
    Consumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest") as consumer,
    Admin(bootstrap_servers=servers) as admin,
):
    producer.send(topic, "parent")
    if (child := os.fork()) == 0:
        signal.alarm(20)  # ends the process if it hangs
        for use in (
            lambda: producer.send(topic),
            lambda: producer.enqueue(topic),
            producer.flush,
            producer.close,
            lambda: next(consumer),
            consumer.poll,
            consumer.close,
            admin.list_topics,
        ):
            try:
                use()
            except RuntimeError as error:
                print(error, flush=True)
        with Producer(bootstrap_servers=servers) as own:
            print(own.send(topic, "child").offset, flush=True)
        os._exit(0)
    os.waitpid(child, 0)
    print(producer.send(topic, "parent").offset, next(consumer).offset)
"""


def test_a_forked_process_needs_its_own_clients(ottla_servers: str, topic: str) -> None:
    with Admin(bootstrap_servers=ottla_servers) as admin:
        admin.create_topic(topic)
    command = [sys.executable, "-W", "ignore", "-c", FORKING, ottla_servers, topic]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert not done.stderr
    *errors, own, inherited = done.stdout.splitlines()
    assert (
        errors
        == [
            "This client belongs to the process that started it, and can't be used after a fork. "
            "Create a new client in this process."
        ]
        * 8
    ), done.stderr
    assert (own, inherited) == ("1", "2 0")
