"""Tests that `process_in_transactions` can restart after any exit and still process each record once."""

import asyncio
import signal
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import pytest

from ottla.client import Consumer, Producer, TransactionState, blocking
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import KafkaError
from tests.client.running import run


def settings_for(servers: str, group: str) -> dict[str, Any]:
    return {"bootstrap_servers": servers, "group_id": group, "auto_offset_reset": "earliest"}


def write(servers: str, topic: str) -> None:
    with blocking.Producer(bootstrap_servers=servers) as producer:
        producer.send(topic, b"first")
        producer.send(topic, b"last")


def results_of(servers: str, topic: str) -> list[bytes | None]:
    values: list[bytes | None] = []
    with blocking.Consumer(
        f"{topic}.results",
        bootstrap_servers=servers,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
    ) as consumer:
        while b"last" not in values:
            values += [record.value for record in consumer.poll()]
    return values


def test_a_new_producer_continues_after_a_commit_whose_outcome_is_unknown(
    ottla_servers: str, topic: str
) -> None:
    producer = Producer(bootstrap_servers=ottla_servers, transactional_id=topic)

    async def disconnect_in_commit() -> None:
        while producer.transaction_state is not TransactionState.COMMITTING:
            await asyncio.sleep(0)
        await cluster_of(producer).close()

    async def handle(record: RawRecord) -> None:
        await producer.enqueue(f"{topic}.results", record.value)
        if record.value == b"last":
            consumer.stop()

    async def work() -> None:
        nonlocal producer
        async with consumer:
            with suppress(RuntimeError, KafkaError):
                async with producer:
                    disconnecting = asyncio.create_task(disconnect_in_commit())
                    await consumer.process_in_transactions(
                        handle, producer, max_records=1, retry_delays_ms=()
                    )
            await disconnecting
            async with Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer:
                await consumer.process_in_transactions(handle, producer)

    write(ottla_servers, topic)
    consumer: Consumer = Consumer(topic, **settings_for(ottla_servers, topic))
    run(work)
    assert results_of(ottla_servers, topic) == [b"first", b"last"]


@pytest.fixture
def _ctrl_c_interrupts() -> Iterator[None]:
    """Make SIGINT raise KeyboardInterrupt, even if the tests run in the background, where it is ignored."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, previous)


@pytest.mark.usefixtures("_ctrl_c_interrupts")
def test_a_handler_interrupted_by_ctrl_c_cannot_write_to_a_later_transaction(
    ottla_servers: str, topic: str
) -> None:
    calls: list[int] = []

    def handle(record: RawRecord) -> None:
        calls.append(record.offset)
        if len(calls) == 1:
            producer.send(f"{topic}.results", b"aborted")
            signal.raise_signal(signal.SIGINT)
        producer.send(f"{topic}.results", record.value)
        if record.value == b"last":
            consumer.stop()

    write(ottla_servers, topic)
    with (
        blocking.Consumer(topic, **settings_for(ottla_servers, topic)) as consumer,
        blocking.Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
    ):
        with pytest.raises(KeyboardInterrupt):
            consumer.process_in_transactions(handle, producer, max_records=1)
        consumer.process_in_transactions(handle, producer)
    assert calls == [0, 0, 1]
    assert results_of(ottla_servers, topic) == [b"first", b"last"]
