"""Brokers move a share group past deleted records, so the commands and the node's log report the loss."""

import shlex
from collections.abc import Iterator

import pytest

from ottla.cli.main import run
from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer, ShareConsumer
from ottla.testing import Kafka, broker
from tests.cli.test_deleted_records import deletions
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def admin(kafka: Kafka) -> Iterator[Admin]:
    with Admin(bootstrap_servers=kafka.bootstrap) as client:
        yield client


def worker(kafka: Kafka, topic: str, group: str | None = None) -> ShareConsumer:
    return ShareConsumer(
        topic, group_id=group or topic, bootstrap_servers=kafka.bootstrap, fetch_max_wait_ms=20
    )


def finish(kafka: Kafka, topic: str, count: int, group: str | None = None) -> list[bytes | None]:
    """Run a worker until it has finished `count` jobs."""
    jobs: list[bytes | None] = []
    with worker(kafka, topic, group) as consumer:
        while len(jobs) < count:
            jobs += [record.value for record in consumer.poll()]
        consumer.commit()
    return jobs


def logged(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [message for message in caplog.messages if "may have missed" in message]


def test_emptying_a_topic_names_the_share_groups_with_unfinished_jobs(
    kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    topic, other = kafka.topic(), kafka.topic()
    kafka.produce(topic, b"1")
    kafka.produce(other, b"1")
    finish(kafka, topic, 1, "idle")
    finish(kafka, other, 1, "elsewhere")
    kafka.produce(topic, b"2")
    kafka.produce(other, b"2")
    finish(kafka, topic, 2, "done")

    with worker(kafka, topic, "busy") as busy:
        busy.poll()
        assert run(["topics", "empty", topic, "--dry-run", kafka.bootstrap]) == 0

    output = "".join(capsys.readouterr())
    assert "These share groups lose the jobs that they haven't finished by then: busy, idle." in output
    assert "These idle groups" not in output
    assert "These running groups" not in output


def test_status_and_the_node_report_deleted_jobs(
    kafka: Kafka, admin: Admin, capsys: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"0", b"1")
    finish(kafka, topic, 2)
    kafka.produce(topic, b"2", b"3", b"4", b"kept")
    admin.delete_records({TopicPartition(topic, 0): 5})

    [deletion] = deletions(kafka, topic, capsys)
    assert deletion["severity"] == "warning"
    assert deletion["answer"].startswith(f"It may have missed jobs: at least 3 offsets in {topic}-0 were")

    assert finish(kafka, topic, 1) == [b"kept"]
    kafka.produce(topic, b"next")
    assert finish(kafka, topic, 1) == [b"next"]
    assert logged(caplog) == [
        f"Share group {topic} may have missed records: offsets 2 to 4 of {topic}-0 were deleted "
        "before it finished 3 of them."
    ]


def test_deleted_jobs_are_reported_for_a_group_that_has_never_had_a_job(
    kafka: Kafka, admin: Admin, capsys: pytest.CaptureFixture[str]
) -> None:
    topic = kafka.topic()
    with worker(kafka, topic) as consumer:
        wait_until(lambda: consumer.poll(timeout_ms=50) or consumer.health.is_ready)
    kafka.produce(topic, b"0", b"1")
    admin.delete_records({TopicPartition(topic, 0): 2})
    assert deletions(kafka, topic, capsys)


@pytest.mark.parametrize("is_transactional", [False, True])
def test_deleting_finished_jobs_is_not_reported(
    kafka: Kafka,
    admin: Admin,
    capsys: pytest.CaptureFixture[str],
    caplog: pytest.LogCaptureFixture,
    is_transactional: bool,
) -> None:
    topic = kafka.topic()
    if is_transactional:
        producer = Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic)
        with producer, producer.transaction():
            producer.send(topic, b"done")
    else:
        kafka.produce(topic, b"done")
    finish(kafka, topic, 1)
    admin.delete_records({TopicPartition(topic, 0): -1})
    kafka.produce(topic, b"waiting")

    assert not deletions(kafka, topic, capsys)
    assert finish(kafka, topic, 1) == [b"waiting"]
    assert not logged(caplog)


def test_skipping_deleted_jobs_does_not_repeat_the_finished_jobs_of_other_partitions(
    kafka: Kafka, admin: Admin, capsys: pytest.CaptureFixture[str]
) -> None:
    topic = kafka.topic(2)
    for partition in (0, 1):
        kafka.produce(topic, b"done", partition=partition)
    finish(kafka, topic, 2)
    kafka.produce(topic, b"deleted", partition=0)
    admin.delete_records({TopicPartition(topic, 0): 2})

    for _ in range(2):  # the second time, there is nothing to move
        assert run(["groups", "reset-offsets", topic, "--shift-by=0", "--yes", kafka.bootstrap]) == 0
    assert not deletions(kafka, topic, capsys)
    kafka.produce(topic, b"new", partition=1)
    assert finish(kafka, topic, 1) == [b"new"]


def test_deleted_jobs_fail_the_cluster_status_until_the_suggested_command_is_run(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with broker() as kafka, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        topic = kafka.topic()
        kafka.produce(topic, b"done")
        finish(kafka, topic, 1)
        kafka.produce(topic, b"waiting", b"waiting")
        assert run(["status", kafka.bootstrap]) == 0

        admin.delete_records({TopicPartition(topic, 0): 3})
        assert run(["status", kafka.bootstrap]) == 3

        [deletion] = deletions(kafka, topic, capsys)
        _, *words = shlex.split(deletion["nextSteps"][0]["command"])
        assert run([*words, "--yes"]) == 0
        assert run(["status", kafka.bootstrap]) == 0


def test_a_consumer_group_that_missed_records_does_not_fail_the_cluster_status() -> None:
    with broker() as kafka, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        topic = kafka.topic()
        kafka.produce(topic, b"0", b"1")
        admin.alter_group_offsets("ward", {TopicPartition(topic, 0): 0})
        admin.delete_records({TopicPartition(topic, 0): 2})
        assert run(["status", kafka.bootstrap]) == 0
