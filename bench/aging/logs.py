"""Operations that read, rewrite or delete the aged segments. Broker 1 leads their partitions."""

import time
from collections.abc import Callable
from contextlib import closing, suppress

from tests.support.aged.logs import HOUR_MS
from tests.support.frames import MIB
from tests.support.waiting import wait_until

from bench.aging.cluster import BILLS, IMPORTED, PATIENCE_S, READINGS, WARDS, AgedCluster
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.core.log.files.segment_files import LOG, file_name

_FETCHES = 200
_FETCH_BYTES = 64 * 1024
"""Large enough for a response to include aborted transactions."""
_READ_COMMITTED = 1
_HIGH_WATERMARK = -1


def find_by_time(cluster: AgedCluster, partition: TopicPartition) -> None:
    _offset_an_hour_ago(cluster, partition)


def fetch_committed(cluster: AgedCluster) -> None:
    """Fetch repeatedly from late in the segment, after most of its aborted transactions."""
    [topic] = cluster.admin.describe_topics([BILLS.topic])
    offset = _offset_an_hour_ago(cluster, BILLS)
    wanted = FetchPartition(partition=0, fetch_offset=offset, partition_max_bytes=_FETCH_BYTES)
    request = FetchRequest(
        max_wait_ms=500,
        min_bytes=1,
        isolation_level=_READ_COMMITTED,
        topics=[FetchTopic(topic=topic.name, topic_id=topic.id, partitions=[wanted])],
    )

    with closing(cluster.nodes.client()) as client:
        for _ in range(_FETCHES):
            wait_until(lambda: client.ask(request).responses[0].partitions[0].aborted_transactions)


def move_between_disks(cluster: AgedCluster) -> None:
    log = cluster.log(1, BILLS)
    [target] = set(cluster.disks(1)) - {log.parent}
    errors = cluster.admin.alter_log_dirs(1, {BILLS: str(target)})
    assert not any(errors.values()), errors
    _wait(lambda: (target / log.name).exists() and not log.exists())


def roll(cluster: AgedCluster) -> None:
    for partition in (READINGS, BILLS):
        cluster.admin.alter_configs(partition.topic, {"segment.bytes": MIB})
    logs = [cluster.log(broker_id, partition) for broker_id in (1, 2) for partition in (READINGS, BILLS)]
    _wait(lambda: all(len(list(log.glob("*.log"))) > 1 for log in logs))


def compact(cluster: AgedCluster) -> None:
    cluster.admin.alter_configs(READINGS.topic, {"cleanup.policy": "compact"})
    _wait(lambda: all(_aged_bytes(cluster, broker_id, READINGS) < MIB for broker_id in (1, 2)))


def expire(cluster: AgedCluster) -> None:
    cluster.admin.alter_configs(IMPORTED.topic, {"retention.ms": 1})
    _wait(lambda: not _aged_bytes(cluster, 1, IMPORTED))


def delete_records(cluster: AgedCluster) -> None:
    cluster.admin.delete_records(dict.fromkeys(WARDS, _HIGH_WATERMARK)).complete()


def upload(cluster: AgedCluster) -> None:
    cluster.admin.alter_configs(BILLS.topic, {"remote.storage.enable": "true", "local.retention.bytes": 1})
    _wait(lambda: not _aged_bytes(cluster, 1, BILLS))


def _offset_an_hour_ago(cluster: AgedCluster, partition: TopicPartition) -> int:
    found = cluster.admin.find_offsets({partition: int(time.time() * 1e3) - HOUR_MS}).complete()[partition]
    assert found.offset > 0, "the log has older and newer records"
    return found.offset


def _aged_bytes(cluster: AgedCluster, broker_id: int, partition: TopicPartition) -> int:
    """Return the size of the generated segment, or 0 if it has been deleted."""
    with suppress(FileNotFoundError):
        return (cluster.log(broker_id, partition) / file_name(0, LOG)).stat().st_size
    return 0


def _wait(condition: Callable[[], bool]) -> None:
    wait_until(condition, timeout_s=PATIENCE_S)
