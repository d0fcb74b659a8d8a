"""Tests for blocking clients with threads, child processes and signals."""

import subprocess
import sys

import pytest

from ottla.client.blocking import Consumer

pytestmark = pytest.mark.integration


def output_of(program: str, *arguments: str) -> str:
    command = [sys.executable, "-W", "ignore", "-c", program, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100)
    assert not done.returncode, done.stderr
    return done.stdout.strip()


CHILD = """
import multiprocessing, sys

servers, topic, importer = sys.argv[1:]
if importer == "parent":
    import ottla.client.blocking

def write():
    from ottla.client.blocking import Producer

    producer = Producer(bootstrap_servers=servers, linger_ms=60_000)
    producer.start()
    producer.enqueue(topic, "last words")

multiprocessing.get_context("fork").Process(target=write).start()
"""


@pytest.mark.parametrize("importer", ["parent", "child"])
def test_a_multiprocessing_child_flushes_its_records_before_exiting(
    ottla_servers: str, topic: str, importer: str
) -> None:
    output_of(CHILD, ottla_servers, topic, importer)
    with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        assert [record.value for record in consumer.poll(timeout_ms=10_000)] == [b"last words"]


THREADS = """
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier
from ottla.client.blocking.loop_bridge import background_loop

def first_use(_):
    together.wait()
    return background_loop()

together = Barrier(8)
print(len(set(ThreadPoolExecutor(8).map(first_use, range(8)))))
"""


def test_threads_that_start_concurrently_share_one_event_loop() -> None:
    assert output_of(THREADS) == "1"


FORK = """
import os, sys
from ottla.client.blocking import Consumer, Producer

servers, topic = sys.argv[1:]
with Producer(bootstrap_servers=servers) as producer:
    for value in "abc":
        producer.send(topic, value)
with Consumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest") as consumer:
    next(consumer)
    if os.fork() == 0:
        try:
            print(next(consumer), flush=True)
        except RuntimeError as error:
            print(error, flush=True)
        os._exit(0)
    os.wait()
"""


def test_a_forked_process_does_not_inherit_queued_records(ottla_servers: str, topic: str) -> None:
    assert "can't be used after a fork" in output_of(FORK, ottla_servers, topic)


INTERRUPTS = """
import sys
from ottla.client.blocking import Producer

def interrupt(frame, event, argument):
    global left
    if event == "c_call" and argument.__qualname__ == "SimpleQueue.get":  # where a call waits
        left -= 1
        if left == 0:
            raise KeyboardInterrupt

servers, topic = sys.argv[1:]
with Producer(bootstrap_servers=servers, transactional_id=topic) as producer:
    for left in (1, 2, 3):
        sys.setprofile(interrupt)
        try:
            with producer.transaction():
                producer.send(topic)
        except KeyboardInterrupt:
            print(producer.transaction_state.name)
"""


def test_ctrl_c_in_a_transaction_block_never_leaves_the_transaction_open(
    ottla_servers: str, topic: str
) -> None:
    states = output_of(INTERRUPTS, ottla_servers, topic).split()
    assert len(states) == 3
    assert set(states) <= {"READY", "ABORTED", "COMMITTED"}
