"""Runs all operations on one aged cluster.

The order matters. Broker 2 replicates its logs first, which leaves it without recent producer snapshots, like
a broker that has been running since the last segment roll. It must truncate before a restart writes new
snapshots. The operations that destroy the aged segments come last.
"""

from collections.abc import Callable, Generator
from functools import partial
from typing import NamedTuple

from bench.aging import backups, failures, logs
from bench.aging.cluster import BILLS, IMPORTED, READINGS, AgedCluster, aged_cluster
from bench.aging.probes import observe
from bench.harness.contenders import Contender
from bench.harness.figures import LOOP_PAUSE, Figures

SIZES_MB = (50, 120)
"""The size of each log. Even the smaller logs fill a follower's fetch and a restore's read-ahead buffer."""


class Operation(NamedTuple):
    """One step of the scenario. `prepare` runs before the measurement."""

    title: str
    run: Callable[[AgedCluster], float | None]
    prepare: Callable[[AgedCluster], None] | None = None
    is_in_kafka: bool = True


OPERATIONS = (
    # The backup runs while broker 1 still leads every partition. That is the worst case for its memory,
    # because one response then fills a whole round of fetches.
    Operation("backup", backups.back_up, is_in_kafka=False),
    Operation("restore", backups.restore, is_in_kafka=False),
    Operation("standby catches up", backups.follow, is_in_kafka=False),
    Operation("promotion", backups.promote, is_in_kafka=False),
    Operation("promotion after a kill", backups.promote, backups.kill_new_standby, is_in_kafka=False),
    Operation("22 replicas catch up", failures.catch_up),
    Operation("preferred election", failures.elect, failures.lead_on_broker_2),
    Operation("clean shutdown", failures.shut_down, partial(failures.lead_on_broker_2, partition=READINGS)),
    Operation("clean start", failures.start),
    Operation("killed leader", failures.kill_leader, failures.lead_on_watched_broker_2),
    Operation("crash recovery", failures.start),
    Operation("start with a missing index", failures.start, failures.remove_index),
    Operation("coordinator failover", failures.move_coordinators),
    Operation("ListOffsets by time", partial(logs.find_by_time, partition=BILLS)),
    Operation("ListOffsets after an import", partial(logs.find_by_time, partition=IMPORTED)),
    Operation("200 read_committed fetches", logs.fetch_committed),
    Operation("move between disks", logs.move_between_disks),
    Operation("segment roll", logs.roll),
    Operation("compaction", logs.compact),
    Operation("retention", logs.expire),
    Operation("DeleteRecords", logs.delete_records),
    Operation("tier upload", logs.upload),
    Operation("200 tiered read_committed fetches", logs.fetch_committed),
)


def measure_all(contender: Contender, size_mb: float) -> Generator[tuple[str, Figures], None, None]:
    """Yield the title and the figures of each operation that the contender supports."""
    with aged_cluster(contender, int(size_mb * 1e6)) as cluster:
        for operation in OPERATIONS:
            if contender.apache and not operation.is_in_kafka:
                continue
            if operation.prepare is not None:
                operation.prepare(cluster)

            figures = observe(cluster.nodes, partial(operation.run, cluster))
            if contender.apache:
                del figures[LOOP_PAUSE]  # Apache Kafka doesn't have a single event loop
            yield operation.title, figures
