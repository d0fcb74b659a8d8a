"""Counts a backlog per ward and minute, after a repartition, with Ottla and with Kafka Streams.

    python -m bench.event_time           how many records each library counts
    python -m bench.event_time --cost    the CPU time of merging by timestamp, also with one hot key

Within each input partition, the records are in timestamp order.
"""

import argparse
import time
from collections.abc import Sequence
from tempfile import TemporaryDirectory
from typing import NamedTuple
from uuid import uuid4

from confluent_kafka import Consumer as OffsetReader
from confluent_kafka import TopicPartition
from tests.support.waiting import wait_until

from bench.cases.streams import running_app
from ottla.client import Topic
from ottla.client.blocking import Admin, Consumer, Producer
from ottla.testing import broker

_OTTLA = "ottla.streams"
_NOT_WAITING = "ottla.streams with max_task_idle_ms=-1"
_JAVA = "Kafka Streams in Java"
_HOUR_MS = 3_600_000


class _Backlog(NamedTuple):
    """An hour of records."""

    records: Sequence[int]
    """The number of records in each partition."""
    wards: int

    def write(self, bootstrap: str) -> str:
        """Write the records to a new topic, and return the topic's name."""
        name = f"doses-{uuid4().hex}"
        start_ms = int(time.time() * 1000) - _HOUR_MS
        with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
            admin.create_topic(name, len(self.records))
            admin.create_topic(f"{name}-out", 1)

            for partition, count in enumerate(self.records):
                for number in range(count):
                    time_ms = start_ms + number * _HOUR_MS // count
                    ward = f"ward-{number % self.wards}"
                    producer.enqueue(name, ward, key="ana", partition=partition, timestamp_ms=time_ms)
        return name


def _is_processed(offsets: OffsetReader, topics: Sequence[str]) -> bool:
    """Return whether the application has committed up to each partition's end, or its last marker."""
    metadata = offsets.list_topics(timeout=60).topics
    return all(topic in metadata for topic in topics) and all(
        max(0, partition.offset) >= offsets.get_watermark_offsets(partition, 60)[1] - (topic != topics[0])
        for topic in topics
        for partition in offsets.committed(
            [TopicPartition(topic, index) for index in metadata[topic].partitions], 60
        )
    )


def _run(bootstrap: str, library: str, step: str, backlog: _Backlog) -> tuple[int, float]:
    """Return the sum of the final counts, and the CPU time of the application in seconds."""
    name = backlog.write(bootstrap)
    offsets = OffsetReader({"bootstrap.servers": bootstrap, "group.id": name, "log_level": 0})
    with TemporaryDirectory() as directory, running_app(library, step, bootstrap, name, directory) as pid:
        topics = [name, f"{name}-counts-repartition"]
        wait_until(lambda: _is_processed(offsets, topics), timeout_s=600, interval_s=0.5)
        cpu_s = time.clock_gettime(~pid << 3 | 2)
    offsets.close()

    counts = {}
    results = Topic(f"{name}-out", value=int)
    with Consumer(results, bootstrap_servers=bootstrap) as consumer:
        while records := consumer.poll(timeout_ms=3_000):
            counts |= {record.key: record.value for record in records}
    return sum(counts.values()), cpu_s


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--cost", action="store_true", help="measure CPU time instead")

    with broker() as node:
        if not parser.parse_args().cost:
            for library in (_OTTLA, _NOT_WAITING, _JAVA):
                counted, _ = _run(node.bootstrap, library, "wards", _Backlog([1_800] * 4, wards=10))
                print(f"{library}: {counted:,} of 7,200 records are counted", flush=True)
            return

        for title, backlog in {
            "Even partitions": _Backlog([100_000] * 4, wards=100),
            "Skewed partitions and one hot key": _Backlog([300_000, 90_000, 9_000, 1_000], wards=1),
        }.items():
            # The grace period keeps records from being dropped, so both runs do the same work.
            _, merged_s = _run(node.bootstrap, _OTTLA, "wards-with-grace", backlog)
            _, plain_s = _run(node.bootstrap, _NOT_WAITING, "wards-with-grace", backlog)
            ratio = merged_s / plain_s
            print(f"{title}: {merged_s:.1f} s of CPU time, {ratio:.2f} times as much as without merging")


if __name__ == "__main__":
    main()
