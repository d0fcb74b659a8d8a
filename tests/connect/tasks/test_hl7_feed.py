"""Tests for HL7 connectors in real tasks, covering each acknowledgement code and duplicates."""

from collections import Counter

import pytest

from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.connect import ConfigException
from ottla.connect.connectors.hl7.sink import MllpSink
from ottla.connect.tasks.runner import Runner
from ottla.overview import reader_requests
from ottla.overview.readers import Readers
from ottla.testing import Kafka
from tests.connect.connectors.hl7.samples import ack, control_id, frame, receiver
from tests.connect.tasks.running import Storage, context, in_loop, read, runner, running, until
from tests.connect.tasks.sink.test_partial_failures import IMPATIENT, skip
from tests.connect.tasks.test_clinical_feed import receive
from tests.schemas.hl7_samples import admission

pytestmark = pytest.mark.integration


class Lab:
    """Responds to the messages 1 to 3 with `codes`, and accepts all others."""

    def __init__(self, codes: str) -> None:
        self._codes = codes.split()
        self.attempts = Counter[str]()

    def respond(self, message: bytes) -> bytes:
        id_ = control_id(message)
        self.attempts[id_] += 1
        return b"".join(ack(id_, code) for code in (self._codes if id_ in "123" else ["AA"]))


def sink_of(kafka: Kafka, topic: str, port: int, more: dict[str, str]) -> Runner:
    keys = {"name": topic, "topics": topic, "host": "127.0.0.1", "port": str(port)}
    keys = MllpSink.with_defaults(keys | {"value.converter": "Hl7Converter"} | more)
    return runner(kafka.bootstrap, MllpSink.from_properties(keys), keys, IMPATIENT)


@pytest.mark.parametrize(
    ("codes", "retry_attempts", "letter_attempts"),
    [
        *((codes, None, None) for codes in ("AA", "CA", "CA AA")),
        *((codes, None, 1) for codes in ("AE", "CR", "CA AE", "CA AR", "CA CE", "CA CR")),
        *((codes, 2, 2) for codes in ("AR", "CE")),
        ("AE", 2, 1),
    ],
)
@in_loop
async def test_a_message_is_either_accepted_or_dead_lettered_with_its_response_code(
    kafka: Kafka, kafka_topic: str, codes: str, retry_attempts: int | None, letter_attempts: int | None
) -> None:
    kafka.produce(kafka_topic, *map(admission, "1234"))
    lab = Lab(codes)
    more = {"retry.attempts": str(retry_attempts)} if retry_attempts else {}
    with receiver(lab.respond) as port:
        async with running(sink_of(kafka, kafka_topic, port, more)):
            await until(lambda: "4" in lab.attempts)
    letters = [context(letter) for letter in await read(kafka, f"{kafka_topic}.failed")]
    found = [(letter["response.code"], int(letter["attempts"])) for letter in letters]
    assert found == ([(codes[-2:], letter_attempts)] * 3 if letter_attempts else [])
    assert lab.attempts == dict.fromkeys("123", letter_attempts or 1) | {"4": 1}


@pytest.mark.parametrize("code", ["AR", "CE"])
@in_loop
async def test_a_rejected_message_blocks_its_partition_by_default_until_it_is_skipped(
    kafka: Kafka, kafka_topic: str, code: str
) -> None:
    kafka.produce(kafka_topic, admission(3), key=b"a")
    kafka.produce(kafka_topic, admission(4), key=b"b")
    lab = Lab(code)
    with receiver(lab.respond) as port:
        async with running(sink_of(kafka, kafka_topic, port, {})) as task:
            await until(
                lambda: (lab.attempts["3"] > 10 and task.progress.waiting_records) or "4" in lab.attempts
            )
            assert list(lab.attempts) == ["3"]
            assert task.progress.waiting_records[0].error_class == "MessageNotAccepted"
            await skip(task)
            await until(lambda: "4" in lab.attempts)
    [letter] = await read(kafka, f"{kafka_topic}.failed")
    assert f"returned {code}" in context(letter)["exception.message"]
    assert any(f"MSA|{code}|3".encode() in (value or b"") for _, value in letter.headers)


@pytest.mark.parametrize("setting", [{"errors.tolerance": "none"}, {"errors.deadletterqueue.topic.name": ""}])
def test_sink_dead_letters_cannot_be_disabled(setting: dict[str, str]) -> None:
    with pytest.raises(ConfigException, match="needs dead letters"):
        MllpSink.with_defaults({"name": "lab", **setting})


@in_loop
async def test_a_filtered_out_message_is_stored_when_it_is_resent(kafka: Kafka, kafka_topic: str) -> None:
    storage = Storage()
    feed = frame(admission(1)) * 2
    drop = {"transforms": "drop", "transforms.drop.type": "Filter"}
    progress = await receive(kafka, kafka_topic, feed + frame(b"junk"), 1, storage, more=drop)
    assert (progress.duplicates, storage.offsets) == (0, [])
    await receive(kafka, kafka_topic, feed + frame(admission(2)), 1, storage)
    assert len(await read(kafka, kafka_topic)) == 2


@in_loop
async def test_dropped_duplicates_are_counted(kafka: Kafka, kafka_topic: str) -> None:
    progress = await receive(kafka, kafka_topic, frame(admission(1)) * 3 + frame(admission(2)), 2, Storage())
    assert (progress.records, progress.duplicates) == (2, 2)


@in_loop
async def test_an_operator_skips_one_message_and_resends_another(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, *map(admission, "34"))
    lab = Lab("AR")
    name = f"sink:{kafka_topic}"
    with receiver(lab.respond) as port:
        async with (
            running(sink_of(kafka, kafka_topic, port, {})),
            Admin(bootstrap_servers=kafka.bootstrap) as admin,
        ):
            readers = Readers(cluster_of(admin))
            while not (name in readers.names() and readers.waits(name)):
                await readers.refresh()
            [report] = readers.waits(name)
            await reader_requests.skip(
                readers, await reader_requests.plan_skip(readers, name, *report.record[:2]), 10
            )
            await until(lambda: "4" in lab.attempts)
            selection = [reader_requests.OffsetSelection(0, 1, 1)]
            plan = await reader_requests.plan_resend(readers, name, kafka_topic, selection)
            await reader_requests.execute_resend(readers, plan, 10)
    [letter] = await read(kafka, f"{kafka_topic}.failed")
    assert (control_id(letter.value or b""), lab.attempts["4"]) == ("3", 2)


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        ("ERR|||206^Jane Doe^HL70357|E", "AR, with the error 206 (record locked)."),
        ("ERR|^^^207&Jane Doe", "AR, with the error 207 (internal error)."),
        ("ERR|||Jane Doe", "AR."),
    ],
)
@pytest.mark.parametrize("logs_content", [False, True])
@in_loop
async def test_the_rejection_reason_is_shown_but_the_receiver_text_is_logged_only_on_request(
    kafka: Kafka, caplog: pytest.LogCaptureFixture, error: str, reason: str, logs_content: bool
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, admission(3))
    keys = {"errors.log.enable": "true", "errors.log.include.messages": str(logs_content)}
    with receiver(lambda _: ack("3", "AR", error)) as port:
        async with running(sink_of(kafka, topic, port, keys)) as task:
            await until(lambda: any(record.error_class for record in task.progress.waiting_records))
            assert f"The receiver returned {reason}" in str(task.progress.waiting_reason)
    assert "Jane Doe" not in repr(task.progress)
    assert caplog.text.count("Jane Doe") == logs_content
