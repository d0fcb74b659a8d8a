"""Tests for `log.flush.interval.ms`."""

import asyncio

import pytest

from ottla.server.config.defaults import WITHOUT_FSYNC
from tests.sim.one_node import OneNode, on_one_node, produce_request
from tests.sim.small_cluster import replica_at


@pytest.mark.integration
def test_records_are_flushed_after_the_flush_interval_without_another_write() -> None:
    async def check(node: OneNode) -> None:
        await node.produce(produce_request())
        segment = node.machine.disk.inode(replica_at(node.machine).log.segments.active.file.path)
        assert not segment.durable
        await asyncio.sleep(7)
        assert segment.durable == segment.content

    on_one_node(
        check, {**WITHOUT_FSYNC, "log.flush.interval.ms": "5000", "log.flush.scheduler.interval.ms": "1000"}
    )
