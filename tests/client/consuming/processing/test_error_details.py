"""Full error messages reach the log only if their logger is enabled by name."""

import asyncio
import logging
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NoReturn

import pytest

from ottla.client import Consumer, ShareConsumer, Topic, blocking
from ottla.connect import Retry, SinkRecord
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams import App, TopologyTestDriver, log_and_continue
from ottla.testing import Kafka, broker
from tests.connect.tasks.running import Collector, runner, running
from tests.connect.tasks.sink.test_sinks import keys_of
from tests.support.paths import ROOT
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

LOGGER = "ottla.error_details"
NAME = "Ana Rivera"
TWO_FAILURES = """
import logging, sys
from ottla.client import Topic
from ottla.streams import App, TopologyTestDriver, log_and_continue

if sys.argv[1:]:
    logging.getLogger("ottla.error_details").setLevel("DEBUG")

names = Topic("names", value=str)
app = App("app", error_handler=log_and_continue, retry_delays_ms=[])
app.stream(names).foreach(lambda key, value: int(value))
driver = TopologyTestDriver(app)
for name in ("Ana", "Luis"):
    driver.send(names, name)
"""


def quote(*_: object) -> NoReturn:
    raise ValueError(NAME)


class Refusing:
    """A serde whose errors quote the data."""

    serialize = deserialize = staticmethod(quote)


def process(kafka: Kafka, consumer: Consumer[Any, Any] | ShareConsumer[Any, Any], **options: Any) -> None:
    """Process records until one of them has become a dead letter."""
    failed = kafka.topic()

    async def work() -> None:
        async with consumer:
            await consumer.process(quote, dead_letter_topic=failed, **options)

    with kafka.running(work()):
        kafka.read(failed, 1)


def consumer_of(kafka: Kafka, value: Any = bytes) -> Consumer[Any, Any]:
    kafka.produce(name := kafka.topic(), b"x")
    topic = Topic[Any, Any](name, value=value)
    return Consumer(topic, bootstrap_servers=kafka.bootstrap, group_id="ward", auto_offset_reset="earliest")


def fail_in_a_handler(kafka: Kafka) -> None:
    process(kafka, consumer_of(kafka), retry_delays_ms=[1])


def fail_in_a_deserializer(kafka: Kafka) -> None:
    process(kafka, consumer_of(kafka, Refusing()))


def fail_in_a_share_consumer(kafka: Kafka) -> None:
    kafka.produce(name := kafka.topic(), b"x")
    with blocking.Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.alter_configs(
            ConfigResource(ConfigResourceType.GROUP, "ward"), {"share.auto.offset.reset": "earliest"}, []
        )
    consumer = ShareConsumer(name, bootstrap_servers=kafka.bootstrap, group_id="ward")
    process(kafka, consumer, retry_delays_ms=[])


def fail_in_a_delivery_callback(kafka: Kafka) -> None:
    with blocking.Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.enqueue(kafka.topic(), b"x", on_delivery=quote)


def fail_in_a_step(_: Kafka) -> None:
    app = App("app", error_handler=log_and_continue, retry_delays_ms=[])
    app.stream(names := Topic("names")).foreach(quote)
    TopologyTestDriver(app).send(names, b"x")


def fail_in_a_sink(kafka: Kafka) -> None:
    class Waiting(Collector):
        attempts = 0

        async def write(self, records: Sequence[SinkRecord]) -> None:
            self.attempts += 1
            raise Retry("The laboratory is down.") from ValueError(NAME)

    async def work() -> None:
        async with running(runner(kafka.bootstrap, sink, keys_of(name))):
            await wait_until_async(lambda: sink.attempts > 1)

    sink = Waiting()
    kafka.produce(name := kafka.topic(), b"x")
    asyncio.run(work())


@pytest.fixture
def kafka() -> Iterator[Kafka]:
    with broker() as node:
        yield node


@pytest.fixture
def details_log() -> Iterator[logging.Logger]:
    yield (logger := logging.getLogger(LOGGER))
    logger.setLevel(logging.NOTSET)


@pytest.mark.parametrize("is_enabled", [False, True])
@pytest.mark.parametrize(
    "fail",
    [
        fail_in_a_handler,
        fail_in_a_deserializer,
        fail_in_a_share_consumer,
        fail_in_a_delivery_callback,
        fail_in_a_step,
        fail_in_a_sink,
    ],
)
def test_only_the_logger_that_was_enabled_by_name_shows_an_error_message(
    kafka: Kafka,
    caplog: pytest.LogCaptureFixture,
    details_log: logging.Logger,
    fail: Callable[[Kafka], None],
    *,
    is_enabled: bool,
) -> None:
    caplog.set_level(logging.DEBUG)
    caplog.set_level(logging.DEBUG, "ottla")
    if is_enabled:
        details_log.setLevel(logging.DEBUG)

    fail(kafka)

    quoting = {record.name for record in caplog.records if NAME in record.getMessage()}
    assert quoting == ({LOGGER} if is_enabled else set())


def log_of_two_failures(*arguments: str) -> str:
    command = [sys.executable, "-c", TWO_FAILURES, *arguments]
    return subprocess.run(command, cwd=ROOT / "src", capture_output=True, text=True, check=True).stderr


def test_only_the_first_error_line_mentions_the_logger() -> None:
    lines = [line for line in log_of_two_failures().splitlines() if line.startswith("Skipped")]
    assert [LOGGER in line for line in lines] == [True, False]


def test_the_logger_works_in_a_program_that_has_not_configured_logging() -> None:
    log = log_of_two_failures("enable")
    assert "Traceback (most recent call last)" in log
    assert "'Ana'" in log
    assert "'Luis'" in log
    assert LOGGER not in log
