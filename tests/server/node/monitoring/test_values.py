"""Tests that a node's metrics report accurate values."""

import asyncio
import re
import sys
from collections.abc import Sequence
from typing import Any

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.net.channel import Channel
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.testing import Kafka
from tests.cli.test_deleted_jobs import finish
from tests.support.paths import ROOT
from tests.support.scraping import Scrape
from tests.support.waiting import wait_until

TOPICS = "kafka_server_brokertopicmetrics_"
BATCH = bytes(
    build_batch([Record(0, 1_700_000_000_000, None, b"a"), Record(1, 1_700_000_000_000, None, b"b")])
)


def ask(kafka: Kafka, version: int, *rounds: Sequence[Message]) -> list[Any]:
    """Send the requests of each round together, on one connection. Repeats take the fast paths."""

    async def send() -> list[Any]:
        host, port = kafka.bootstrap.split(":")
        channel, responses = Channel(host, int(port), "test"), []
        await channel.open()
        for requests in rounds:
            responses += await asyncio.gather(*(channel.send(each, version=version) for each in requests))
        channel.close()
        await channel.wait_closed()
        return responses

    return asyncio.run(send())


def produce(topic: str) -> ProduceRequest:
    data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=BATCH)])
    return ProduceRequest(acks=-1, timeout_ms=5_000, topic_data=[data])


def fetch(topic: str, offset: int) -> FetchRequest:
    partition = FetchPartition(partition=0, fetch_offset=offset, partition_max_bytes=1 << 20)
    return FetchRequest(max_bytes=1 << 20, topics=[FetchTopic(topic=topic, partitions=[partition])])


def test_every_write_path_counts_requests_records_and_bytes(kafka: Kafka, address: str) -> None:
    topic = kafka.topic()
    ask(kafka, 9, [produce(topic)], [produce(topic)], [produce(topic)] * 8)
    scrape = Scrape(address)
    assert scrape(f"{TOPICS}totalproducerequests_total", topic=topic) == 10
    assert scrape(f"{TOPICS}messagesin_total", topic=topic) == 20
    assert scrape(f"{TOPICS}bytesin_total", topic=topic) == 10 * len(BATCH)
    assert scrape("kafka_log_log_size", topic=topic, partition=0) == 10 * len(BATCH)


def test_every_read_path_counts_requests_and_bytes(kafka: Kafka, address: str) -> None:
    topic = kafka.topic()
    ask(kafka, 9, [produce(topic)])
    ask(kafka, 11, [fetch(topic, 0)], [fetch(topic, 0)], [fetch(topic, 2)])
    scrape = Scrape(address)
    assert scrape(f"{TOPICS}totalfetchrequests_total", topic=topic) == 3
    assert scrape(f"{TOPICS}bytesout_total", topic=topic) == 2 * len(BATCH)


@pytest.mark.parametrize(
    ("config", "error", "failures"),
    [
        ({"cleanup_policy": "compact"}, "INVALID_RECORD", 2),
        ({"max_message_bytes": 20}, "MESSAGE_TOO_LARGE", 0),
    ],
)
def test_rejected_writes_count_as_failures_unless_they_are_oversized(
    kafka: Kafka, address: str, config: dict[str, Any], error: str, failures: int
) -> None:
    topic = kafka.topic(**config)
    ask(kafka, 9, [produce(topic)], [produce(topic)])
    scrape = Scrape(address)
    assert scrape(f"{TOPICS}totalproducerequests_total", topic=topic) == 2
    assert scrape(f"{TOPICS}failedproducerequests_total", topic=topic) == failures
    assert scrape(f"{TOPICS}bytesin_total", topic=topic) == 0
    assert scrape("kafka_network_requestmetrics_errors_total", request="Produce", error=error) == 2


def test_a_deleted_topic_loses_its_series_but_still_counts_towards_the_total(
    kafka: Kafka, address: str
) -> None:
    topic = kafka.topic()
    ask(kafka, 9, [produce(topic)])
    before = Scrape(address)(f"{TOPICS}bytesin_total")
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.delete_topics([topic])
    wait_until(lambda: topic not in Scrape(address).text)
    assert before is not None
    assert (Scrape(address)(f"{TOPICS}bytesin_total") or 0) >= before >= len(BATCH)


def test_metrics_show_an_open_transaction_holding_back_records_until_it_ends(
    kafka: Kafka, address: str
) -> None:
    topic = kafka.topic()
    hidden = "kafka_cluster_partition_laststableoffsetlag"
    with (
        Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer,
        producer.transaction(),
    ):
        producer.send(topic, b"a")
        producer.flush()
        scrape = Scrape(address)
    assert (scrape("ottla_transactions_open"), scrape(hidden, topic=topic, partition=0)) == (1, 1)
    assert scrape("ottla_transactions_held_offset", topic=topic, partition=0) == 0
    assert 0 < scrape.total("ottla_transactions_oldest_age_seconds") < 120
    wait_until(lambda: Scrape(address)("ottla_transactions_open"), equals=0)
    assert Scrape(address)(hidden, topic=topic, partition=0) == 0
    assert Scrape(address)("ottla_transactions_held_offset", topic=topic, partition=0) is None


def test_a_single_node_leads_the_quorum_and_all_partitions(kafka: Kafka, address: str) -> None:
    topic = kafka.topic(3)
    scrape = Scrape(address)
    assert scrape("kafka_server_raftmetrics_current_state", current_state="leader") == 1
    assert scrape("kafka_server_raftmetrics_current_leader") == 1
    assert scrape("kafka_server_raftmetrics_current_vote") == 1
    assert scrape.total("kafka_server_raftmetrics_append_records_rate") > 0
    assert scrape.total("kafka_server_raftmetrics_commit_latency_avg") >= 0
    assert scrape("kafka_controller_kafkacontroller_activecontrollercount") == 1
    assert scrape("kafka_controller_kafkacontroller_offlinepartitionscount") == 0
    assert scrape.total("kafka_server_replicamanager_leadercount") >= 3
    assert scrape.total("kafka_cluster_partition_replicascount", topic=topic) == 3
    assert scrape.total("kafka_cluster_partition_atminisr", topic=topic) == 3
    assert scrape.total("kafka_cluster_partition_underminisr") == 0


def test_request_duration_is_counted_in_the_correct_histogram_buckets(kafka: Kafka, address: str) -> None:
    def faster_than(seconds: str) -> float:
        return Scrape(address).total(
            "ottla_request_duration_seconds_bucket", request="FetchConsumer", le=seconds
        )

    waiting = fetch(kafka.topic(), 0)
    waiting.max_wait_ms, waiting.min_bytes = 70, 1
    before = faster_than("0.065536"), faster_than("33.554432")
    ask(kafka, 11, [waiting])
    assert (faster_than("0.065536"), faster_than("33.554432")) == (before[0], before[1] + 1)


@pytest.mark.skipif(sys.platform != "linux", reason="some metrics come from /proc")
def test_the_reference_lists_exactly_the_metrics_that_a_node_serves(address: str) -> None:
    served = set(re.findall(r"^# TYPE (\w+)", Scrape(address).text, re.MULTILINE))
    reference = (ROOT / "docs/operations/monitoring.md").read_text().split("<!-- node metrics -->")[1]
    rows = re.findall(r"^\| `(\w+)` \| (.*?) \|", reference, re.MULTILINE)
    listed = {prefix + name for prefix, names in rows for name in re.findall(r"`(\w+)`", names)}
    assert listed == served


@pytest.mark.integration
def test_only_jobs_that_were_deleted_unfinished_are_counted(kafka: Kafka, address: str) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"done", b"done")
    finish(kafka, topic, 2)
    kafka.produce(topic, b"lost", b"lost", b"lost", b"kept")
    assert Scrape(address)("ottla_share_deleted_records_total") == 0

    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.delete_records({TopicPartition(topic, 0): 5})
    assert finish(kafka, topic, 1) == [b"kept"]
    assert Scrape(address)("ottla_share_deleted_records_total") == 3
