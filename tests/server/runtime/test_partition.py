"""Tests that a partition checks the preconditions for every kind of append."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.config import LogConfig
from ottla.server.core.replication.fetch_plan import FetchingFollower
from ottla.server.runtime.partitions.partition import ALL_IN_SYNC, Partition
from tests.server.core.log.a_log import a_batch, at
from tests.server.runtime.test_fetching import Reader, on_a_loop


def a_partition(*, min_insync_replicas: int) -> Partition:
    """A partition with two of three replicas in sync."""
    partition = Reader(FetchingFollower(2, -1)).partitions.find("orders", 0)
    assert partition is not None
    partition.update_config(LogConfig(min_insync_replicas=min_insync_replicas))
    return partition


def append(partition: Partition, required_acks: int) -> Any:
    return partition.append(bytearray(a_batch(b"x")), at(), Origin.CLIENT, required_acks)


def append_run(partition: Partition, required_acks: int) -> Any:
    return partition.append_run([memoryview(bytearray(a_batch(b"x")))], at(), required_acks)


@pytest.mark.parametrize("write", [append, append_run])
def test_acks_all_needs_min_insync_replicas(write: Any) -> None:
    def scene() -> None:
        partition = a_partition(min_insync_replicas=3)
        with pytest.raises(AppendRefused) as refused:
            write(partition, ALL_IN_SYNC)
        assert refused.value.error is ErrorCode.NOT_ENOUGH_REPLICAS
        assert partition.log.log_end_offset == 0

    on_a_loop(scene)


@pytest.mark.parametrize("write", [append, append_run])
def test_acks_1_needs_only_the_leader(write: Any) -> None:
    def scene() -> None:
        partition = a_partition(min_insync_replicas=3)
        write(partition, 1)
        assert partition.log.log_end_offset == 1

    on_a_loop(scene)
