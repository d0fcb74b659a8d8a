"""Test kafka-python against the broker given as the first argument. Prints "done" at the end."""

import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource, KafkaAdminClient, NewTopic
from kafka.coordinator.assignors.cooperative_sticky import CooperativeStickyAssignor
from kafka.coordinator.assignors.range import RangePartitionAssignor

from tests.support.waiting import wait_until
from tests.system.clients.python.shared import BIG, CODECS, MANY, START_MS

BOOTSTRAP = sys.argv[1]
FIRST, SECOND = TopicPartition("work", 0), TopicPartition("work", 1)


def topics(admin: KafkaAdminClient) -> None:
    admin.create_topics([NewTopic("work", 4, 1), NewTopic("odd", 1, 1), NewTopic("wide", MANY, 1)])
    [work] = admin.describe_topics(["work"])
    assert len(work["partitions"]) == 4
    admin.alter_configs([ConfigResource("topic", "work", {"retention.ms": "-1"})])
    configs = admin.describe_configs([ConfigResource("topic", "work")])["topic"]["work"]
    assert configs["retention.ms"]["value"] == "-1"


def every_codec() -> None:
    for codec in CODECS:
        producer = KafkaProducer(bootstrap_servers=BOOTSTRAP, compression_type=codec, enable_idempotence=True)
        for number in range(40):
            key, headers = str(number).encode(), [("n", str(number).encode())]
            at = {"partition": number % 4, "timestamp_ms": START_MS + number}
            producer.send("work", b"-" * 200, key=key, headers=headers, **at).get(20)
        producer.send("made-by-kafka-python", b"v").get(20)
        producer.close()


def null_and_large_records() -> None:
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP)
    producer.send("odd", None, key=b"k").get(20)
    producer.send("odd", BIG).get(20)
    producer.close()
    consumer = KafkaConsumer("odd", bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    assert [(each.key, each.value) for each in read(consumer, 2)] == [(b"k", None), (None, BIG)]
    consumer.close()


def many_partitions() -> None:
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP)
    for sent in [producer.send("wide", b"v", partition=each) for each in range(MANY)]:
        sent.get(20)
    producer.close()
    consumer = KafkaConsumer("wide", bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    assert {each.partition for each in read(consumer, MANY)} == set(range(MANY))
    consumer.close()


def read(consumer: KafkaConsumer, count: int) -> list[Any]:
    return list(islice(consumer, count))


def seek_and_times() -> None:
    consumer = KafkaConsumer(bootstrap_servers=BOOTSTRAP, group_id="seekers", enable_auto_commit=False)
    consumer.assign([FIRST])
    consumer.seek(FIRST, 20)
    record = next(consumer)
    assert record.offset == 20
    assert list(record.headers) == [("n", record.key)]
    consumer.commit({FIRST: OffsetAndMetadata(17, "why", -1)})
    assert consumer.committed(FIRST) == 17
    assert consumer.offsets_for_times({FIRST: START_MS + 5})[FIRST].offset == 2
    assert consumer.end_offsets([FIRST])[FIRST] == 50
    consumer.close()


def pause_and_resume() -> None:
    consumer = KafkaConsumer(bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    consumer.assign([FIRST, SECOND])
    consumer.pause(FIRST)
    assert {each.partition for each in read(consumer, 50)} == {1}
    consumer.resume(FIRST)
    assert {each.partition for each in read(consumer, 50)} == {0}
    consumer.close()


def members(assignor: Any) -> None:
    """Let two members join, then a third, then let all but one leave. All records are consumed."""
    group = f"team-{assignor.name}"
    all_ = [member(group, assignor) for _ in range(2)]
    poll_until(
        lambda: [len(each.assignment()) for each in all_] == [2, 2], "two members with partitions", all_
    )
    all_.append(member(group, assignor))
    poll_until(lambda: all(each.assignment() for each in all_), "three members with partitions", all_)
    for each in all_[1:]:
        each.close()
    poll_until(lambda: len(all_[0].assignment()) == 4, "one member with all partitions", all_[:1])
    poll_until(lambda: sum(map(all_[0].position, all_[0].assignment())) == 200, "all records", all_[:1])
    all_[0].close()


def static_member_rejoins(admin: KafkaAdminClient) -> None:
    """Restart a static member. The generation stays the same, as there is no rebalance."""
    assert generation_of("desk-1") == generation_of("desk-1")
    [described] = admin.describe_groups(["static"])["static"]["members"]
    assert described["group_instance_id"] == "desk-1"


def generation_of(instance: str) -> int:
    consumer = member("static", RangePartitionAssignor, instance)
    poll_until(lambda: len(consumer.assignment()) == 4, "all partitions", [consumer])
    generation: int = consumer.group_metadata().generation_id
    consumer.close()
    return generation


def member(group: str, assignor: Any, instance: str | None = None) -> KafkaConsumer:
    return KafkaConsumer(
        "work",
        bootstrap_servers=BOOTSTRAP,
        group_id=group,
        group_instance_id=instance,
        auto_offset_reset="earliest",
        partition_assignment_strategy=[assignor],
        heartbeat_interval_ms=200,
    )


def poll_until(holds: Callable[[], bool], what: str, polled: Sequence[KafkaConsumer]) -> None:
    """Poll all consumers in parallel until the condition holds, each for longer than a rebalance takes.

    kafka-python 3.0 can miss the end of a rebalance between two polls, also with Apache Kafka.
    """

    def check_or_poll() -> bool:
        if holds():
            return True
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda consumer: consumer.poll(timeout_ms=1_000), polled))
        return False

    wait_until(check_or_poll, what, interval_s=0)


def transactions(admin: KafkaAdminClient) -> None:
    """Abort a transaction and commit another one with an offset. Only the second one is visible."""
    admin.create_topics([NewTopic("exact", 1, 1)])
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id="kafka-python")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("exact", b"aborted").get(20)
    producer.abort_transaction()
    producer.begin_transaction()
    producer.send("exact", b"committed")
    producer.send_offsets_to_transaction({FIRST: OffsetAndMetadata(11, "", -1)}, "exact")
    producer.commit_transaction()
    producer.close()
    consumer = KafkaConsumer(
        "exact",
        bootstrap_servers=BOOTSTRAP,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
    )
    assert next(consumer).value == b"committed"
    consumer.close()
    assert admin.list_group_offsets("exact")["exact"][FIRST].offset == 11


def manage_groups_and_delete_topics(admin: KafkaAdminClient) -> None:
    assert admin.list_group_offsets("seekers")["seekers"][FIRST][:2] == (17, "why")
    admin.alter_group_offsets("seekers", {FIRST: OffsetAndMetadata(30, "", -1)})
    assert admin.list_group_offsets("seekers")["seekers"][FIRST].offset == 30
    admin.delete_groups(["seekers"])
    groups = {each["group_id"] for each in admin.list_groups()}
    assert "static" in groups
    assert "seekers" not in groups
    admin.delete_topics(["odd"])
    assert "odd" not in admin.list_topics()


admin_client = KafkaAdminClient(bootstrap_servers=BOOTSTRAP)
topics(admin_client)
every_codec()
null_and_large_records()
many_partitions()
seek_and_times()
pause_and_resume()
members(RangePartitionAssignor)
members(CooperativeStickyAssignor)
static_member_rejoins(admin_client)
transactions(admin_client)
manage_groups_and_delete_topics(admin_client)
admin_client.close()
sys.stdout.write("done\n")
