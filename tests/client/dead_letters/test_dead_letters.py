"""Tests that a failed record of any size is dead-lettered, and that its content is never logged."""

import asyncio
import re
from random import Random
from typing import Any

import pytest
from pydantic import BaseModel

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, Topic
from ottla.client.serdes.serde import RawBytes
from ottla.protocol.errors import KafkaError
from tests.client.consuming.processing.test_processing import a_consumer, write
from tests.client.running import run

pytestmark = pytest.mark.integration

LARGE = Random(0).randbytes(2_000_000)


class Dose(BaseModel):
    milligrams: int


def dead_letter_of(
    servers: str,
    topic: str,
    value: bytes,
    *,
    in_transactions: bool,
    bytes_max: int = 1_000_000,
    error: type[Exception] = LookupError,
) -> ConsumerRecord[Any, Any]:
    """Process a record that fails and then a valid one. `bytes_max` is the dead-letter topic's limit."""
    dead, letters = f"{topic}.dead", []

    async def work() -> None:
        async with Admin(bootstrap_servers=servers) as admin:
            await admin.create_topic(topic, configs={"max.message.bytes": "3000000"})
            await admin.create_topic(dead, configs={"max.message.bytes": str(bytes_max)})
        async with Producer(bootstrap_servers=servers, max_request_size=3_000_000) as producer:
            await producer.send(topic, value, key=b"key", headers=[("ward", b"3")], partition=0)
            await producer.send(topic, b'{"milligrams":1}', key=b"key", partition=0)
        doses = Topic(topic, value=Dose)
        async with Consumer(
            doses, bootstrap_servers=servers, group_id=topic, auto_offset_reset="earliest"
        ) as consumer:

            async def handle(record: ConsumerRecord[Any, Dose]) -> None:
                if record.offset == 0:
                    raise error(record.value)
                consumer.stop()

            if in_transactions:
                async with Producer(
                    bootstrap_servers=servers, transactional_id=topic, max_request_size=3_000_000
                ) as producer:
                    await consumer.process_in_transactions(
                        handle, producer, retry_delays_ms=(1,), dead_letter_topic=dead
                    )
            else:
                await consumer.process(handle, retry_delays_ms=(1,), dead_letter_topic=dead)
        async with Consumer(dead, bootstrap_servers=servers, auto_offset_reset="earliest") as reader:
            letters.append(await anext(aiter(reader)))

    run(work)
    return letters[0]


@pytest.mark.parametrize("in_transactions", [False, True])
@pytest.mark.parametrize(
    ("value", "reason"),
    [(b'{"milligrams":"Ana 987654321"}', "$.milligrams"), (b'{"milligrams":987654321}', "LookupError")],
)
def test_the_log_shows_the_position_and_reason_but_not_the_data(
    ottla_servers: str,
    topic: str,
    caplog: pytest.LogCaptureFixture,
    value: bytes,
    reason: str,
    in_transactions: bool,
) -> None:
    assert dead_letter_of(ottla_servers, topic, value, in_transactions=in_transactions).value == value
    assert "987654321" not in caplog.text
    assert f"{topic}-0 at offset 0" in caplog.text
    assert reason in caplog.text


@pytest.mark.parametrize("in_transactions", [False, True])
def test_a_large_record_is_dead_lettered_if_the_topic_accepts_it(
    ottla_servers: str, topic: str, in_transactions: bool
) -> None:
    letter = dead_letter_of(ottla_servers, topic, LARGE, in_transactions=in_transactions, bytes_max=3_000_000)
    assert (letter.key, letter.value) == (b"key", LARGE)


def test_a_large_record_is_dead_lettered_if_it_fits_when_compressed(ottla_servers: str, topic: str) -> None:
    value = b"x" * 2_000_000
    assert dead_letter_of(ottla_servers, topic, value, in_transactions=False).value == value


@pytest.mark.parametrize("in_transactions", [False, True])
def test_only_the_record_position_is_dead_lettered_if_the_record_is_too_large(
    ottla_servers: str, topic: str, in_transactions: bool
) -> None:
    letter = dead_letter_of(ottla_servers, topic, LARGE, in_transactions=in_transactions)
    assert (letter.key, letter.value) == (f"{topic}-0, offset 0".encode(), None)
    assert dict(letter.headers)["__connect.errors.offset"] == b"0"


def test_a_record_waits_while_its_serde_is_disconnected(ottla_servers: str, topic: str) -> None:
    failures = [ConnectionResetError(), TimeoutError()]
    handled: list[bytes | None] = []

    class Decrypting(RawBytes):
        def deserialize(self, data: bytes | None) -> bytes | None:
            if failures:
                raise failures.pop()
            return data

    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for value in (b"1", b"2", b"3"):
                await producer.send(topic, value, partition=0)
        async with Consumer(
            Topic(topic, value=Decrypting()), bootstrap_servers=ottla_servers, auto_offset_reset="earliest"
        ) as consumer:

            async def handle(record: ConsumerRecord[Any, Any]) -> None:
                handled.append(record.value)
                consumer.stop()

            await consumer.process(handle, dead_letter_topic=f"{topic}.dead")

    run(work)
    assert handled[0] == b"1"


def test_a_dead_letter_that_fails_again_is_not_copied_forever(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, b"1")
        async with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:

            async def fail(record: ConsumerRecord[Any, Any]) -> None:
                consumer.stop()
                raise LookupError

            await consumer.process(fail, retry_delays_ms=(), dead_letter_topic=topic)
            assert list((await consumer.end_offsets(consumer.assignment)).values()) == [1]

    run(work)


@pytest.mark.parametrize(("base", "in_transactions"), [(Exception, False), (KafkaError, True)])
def test_an_error_that_cannot_be_printed_still_produces_a_dead_letter(
    ottla_servers: str, topic: str, base: type[Exception], in_transactions: bool
) -> None:
    error = type("Unprintable", (base,), {"__str__": lambda self: self.missing})
    value = b'{"milligrams":5}'
    letter = dead_letter_of(ottla_servers, topic, value, in_transactions=in_transactions, error=error)
    assert ("__connect.errors.exception.class.name", b"Unprintable") in letter.headers


def test_a_new_dead_letter_topic_has_30_days_of_retention(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async def handle(record: ConsumerRecord[Any, Any]) -> None:
            consumer.stop()
            raise LookupError

        async with Producer(bootstrap_servers=bootstrap) as producer:
            await producer.send(topic, b"order")
        async with Consumer(topic, bootstrap_servers=bootstrap, group_id=topic) as consumer:
            await consumer.process(handle, retry_delays_ms=(), dead_letter_topic=f"{topic}.dead")
        async with Admin(bootstrap_servers=bootstrap) as admin:
            [configs] = (await admin.describe_configs([f"{topic}.dead"])).values()
        assert ("retention.ms", "2592000000") in [(entry.name, entry.value) for entry in configs]

    run(work)


def test_a_dead_letter_and_its_warning_include_the_stack_frames_but_not_the_error_message(
    ottla_servers: str, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    attempts = []

    def look_up(name: bytes) -> None:
        raise KeyError(name)

    async def admit(record: Any) -> None:
        attempts.append(record.attempt)
        try:
            look_up(record.value)
        except KeyError as error:
            raise ValueError(record.value) from error

    async def work() -> None:
        await write(ottla_servers, topic, b"Ana")
        async with (
            a_consumer(ottla_servers, topic) as consumer,
            a_consumer(ottla_servers, f"{topic}.failed") as dead,
        ):
            options: dict[str, Any] = {"retry_delays_ms": [1, 1], "dead_letter_topic": f"{topic}.failed"}
            processing = asyncio.create_task(consumer.process(admit, **options))
            letter = await anext(aiter(dead))
            consumer.stop()
            await processing
        frames = letter.header("__connect.errors.exception.stacktrace") or ""
        assert re.findall(r'test_dead_letters.py", line \d+, in (\w+)', frames) == [
            "admit",
            "admit",
            "look_up",
        ]
        assert "Caused by KeyError" in frames
        assert frames in caplog.text
        assert "Ana" not in caplog.text

    run(work)
    assert attempts == [1, 2, 3]
