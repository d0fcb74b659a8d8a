"""Tests that a signal handler can call a blocking client, whatever the interrupted thread is doing."""

import subprocess
import sys
from contextlib import suppress

import pytest

from ottla.client.blocking import Producer

pytestmark = pytest.mark.integration

SCRIPT = """
import sys
from ottla.client.blocking import Consumer, Producer

servers, topic, work = sys.argv[1:]

def handle_signal(frame, event, argument):
    if event in ("call", "c_return"):  # where Python runs signal handlers
        consumer.position(*consumer.assignment)
        producer.flush()

with (
    Producer(bootstrap_servers=servers) as producer,
    Consumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest") as consumer,
):
    for number in range(9):
        producer.enqueue(topic, str(number), partition=0, on_delivery=lambda result: None)
    producer.flush()
    next(consumer)
    work = compile(work, "work", "eval")
    sys.setprofile(handle_signal)
    result = eval(work)
    sys.setprofile(None)
    print(result)
"""


@pytest.mark.parametrize(
    ("work", "expected"),
    [
        ("next(consumer).offset", "1"),
        ("[record.offset for record in consumer.poll(max_records=2)]", "[1, 2]"),
        ("consumer.poll(max_records=100)[0].offset", "1"),
        ("producer.flush()", "None"),
    ],
)
def test_a_signal_handler_can_call_clients_at_any_point_during_a_call(
    ottla_servers: str, topic: str, work: str, expected: str
) -> None:
    command = [sys.executable, "-c", SCRIPT, ottla_servers, topic, work]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    assert ended.stdout.strip() == expected, ended.stderr


SLOW_HANDLER = """
import signal, sys, time
from ottla.client.blocking import Consumer

def handle_signal(number, frame):
    consumer.close()
    time.sleep(1.1)  # longer than the interrupted wait

signal.signal(signal.SIGALRM, handle_signal)
with Consumer(sys.argv[2], bootstrap_servers=sys.argv[1]) as consumer:
    signal.setitimer(signal.ITIMER_REAL, 0.2)
    consumer.poll()
"""


def test_poll_raises_after_a_slow_signal_handler_closes_its_consumer(ottla_servers: str, topic: str) -> None:
    command = [sys.executable, "-c", SLOW_HANDLER, ottla_servers, topic]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    assert "The consumer is closed." in ended.stderr


def test_flush_waits_for_callbacks_after_ctrl_c_at_any_point(ottla_servers: str, topic: str) -> None:
    steps_left = 0

    def interrupt(frame: object, event: str, argument: object) -> None:
        nonlocal steps_left
        steps_left -= event in ("call", "c_return")
        if steps_left < 0:
            raise KeyboardInterrupt

    results: list[object] = []
    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(topic, b"0", on_delivery=results.append)
        for step in range(100):
            steps_left = step
            with suppress(KeyboardInterrupt):
                sys.setprofile(interrupt)
                producer.flush()
                sys.setprofile(None)
        producer.enqueue(topic, b"1", on_delivery=lambda _: results.append(producer.send(topic, b"2")))
        producer.flush()
        assert len(results) == 2
