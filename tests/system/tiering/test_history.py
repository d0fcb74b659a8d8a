"""Tests that readers receive the same records from the store as from disk, despite broker and store
failures."""

import shutil
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, TopicPartition

from tests.support.waiting import wait_until
from tests.system.backup.commands import committed
from tests.system.tiering.tiered_cluster import TOPIC, TieredCluster, tiered_cluster


def offset(tiered: TieredCluster, time: object) -> int:
    return int(tiered.tool("get-offsets", "--topic", TOPIC, f"--time={time}").split(":")[-1])


def consumer_of(tiered: TieredCluster, start: int) -> Consumer:
    settings = {"group.id": "ward", "auto.offset.reset": "error", "enable.auto.commit": False}
    consumer = Consumer({"bootstrap.servers": tiered.cluster.bootstrap, **settings})
    consumer.assign([TopicPartition(TOPIC, 0, start)])
    return consumer


def test_a_reader_receives_the_committed_history_even_after_a_kill(tiered: TieredCluster) -> None:
    tiered.cluster.nodes[1].kill()
    tiered.cluster.start_stopped()
    assert committed(tiered.cluster.bootstrap, TOPIC) == tiered.committed
    [local] = tiered.local_segments(1)
    times = ("earliest", 1, "earliest-local", "latest-tiered", "earliest-pending-upload")
    assert [offset(tiered, time) for time in times] == [0, 0, local, local - 1, local]


def test_a_replaced_broker_copies_only_local_segments_but_serves_the_full_history(tmp_path: Path) -> None:
    with tiered_cluster(tmp_path, brokers=3) as tiered:
        tiered.create("1:2")
        tiered.write(6)
        tiered.wait_until_tiered(1, 2)
        replaced = tiered.cluster.nodes[2]
        replaced.stop()
        shutil.rmtree(replaced.directory / "data")
        tiered.cluster.format(replaced)
        replaced.start()
        wait_until(lambda: "Isr: 1,2" in tiered.tool("topics", "--describe", "--topic", TOPIC))
        assert b"after its remote records" in replaced.output_since_start
        tiered.cluster.nodes[1].stop()
        assert committed(tiered.cluster.bootstrap, TOPIC) == tiered.committed


def test_local_segments_are_kept_and_readers_wait_while_the_store_is_unavailable(
    tiered: TieredCluster,
) -> None:
    node = tiered.cluster.nodes[1]
    hidden = tiered.store.rename(tiered.store.with_name("hidden"))
    [local] = tiered.local_segments(1)
    tiered.write(3)
    consumer = consumer_of(tiered, 0)
    wait_until(
        lambda: consumer.poll(0.1) is None and b"tiered records are waiting" in node.output_since_start
    )
    wait_until(lambda: b"Segments are not being copied" in node.output_since_start)
    assert tiered.local_segments(1)[0] == local
    hidden.rename(tiered.store)
    message = consumer.poll(60)
    consumer.close()
    assert message is not None
    assert message.value() == tiered.committed[0]
    tiered.wait_until_tiered(1)


def test_a_corrupt_object_is_reported_by_name(tiered: TieredCluster) -> None:
    damaged = tiered.objects(".log")[0]
    damaged.write_bytes(damaged.read_bytes()[:-1] + b"?")
    consumer = consumer_of(tiered, 0)
    message = consumer.poll(60)
    consumer.close()
    assert message is not None
    assert message.error() == KafkaError.INVALID_MSG
    assert damaged.name.encode() in tiered.cluster.nodes[1].output_since_start


def test_retention_advances_the_start_offset_and_deletes_remote_objects(tiered: TieredCluster) -> None:
    tiered.configure("retention.bytes=60000")
    start = wait_until(lambda: offset(tiered, "earliest"))
    wait_until(lambda: int(tiered.objects()[0].name[:20]), equals=start)
    local = sum(
        file.stat().st_size for file in tiered.cluster.nodes[1].directory.glob(f"data/{TOPIC}-0/*.log")
    )
    assert 60_000 <= local + sum(file.stat().st_size for file in tiered.objects(".log")) < 80_000


def test_a_deleted_topic_leaves_no_objects(tiered: TieredCluster) -> None:
    tiered.tool("topics", "--delete", "--topic", TOPIC)
    wait_until(tiered.objects, equals=[])


def test_turning_tiering_off_deletes_the_history(tiered: TieredCluster) -> None:
    tiered.configure("remote.storage.enable=false,remote.log.delete.on.disable=true")
    wait_until(tiered.objects, equals=[])
    assert [offset(tiered, "earliest")] == tiered.local_segments(1)


def test_a_broker_without_a_store_rejects_a_tiered_topic_before_opening_the_log(
    tiered: TieredCluster,
) -> None:
    node = tiered.cluster.nodes[1]
    node.stop()
    files = {path: path.read_bytes() for path in node.directory.glob(f"data/{TOPIC}-0/*")}
    node.overrides = ["ottla.remote.log.storage.url="]
    node.launch()
    assert node.process is not None
    assert node.process.wait(60) == 1
    assert (
        b"You have to delete all topics with the property remote.storage.enable=true"
        in node.output_since_start
    )
    assert {path: path.read_bytes() for path in files} == files


def test_a_broker_keeps_its_segments_if_it_starts_before_the_store_is_mounted(tiered: TieredCluster) -> None:
    node = tiered.cluster.nodes[1]
    node.stop()
    tiered.store.rename(tiered.store.with_name("hidden"))
    node.start()
    assert not tiered.store.exists()
    [local] = tiered.local_segments(1)
    tiered.write(3)
    wait_until(lambda: b"Segments are not being copied" in node.output_since_start)
    assert tiered.local_segments(1)[0] == local
