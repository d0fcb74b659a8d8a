"""Tests that Apache Kafka and Ottla controllers fetch each other's snapshots."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from ottla.protocol.ids import Ticket
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.events import LogCleaned, Proposed, SnapshotCreated
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshots import SnapshotReader, snapshot_content, snapshot_name
from tests.server.core.raft.metadata_batches import metadata_batch
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka, run_tool
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async
from tests.system.interchange.raft.live_voter import LiveVoter
from tests.system.interchange.raft.metadata_files import PARTITION, log_batches
from tests.system.interchange.raft.test_mixed_quorum import controller

pytestmark = pytest.mark.needs("kafka")


@pytest.mark.slow
def test_an_ottla_observer_fetches_a_snapshot_from_kafka(tmp_path: Path) -> None:
    asyncio.run(asyncio.wait_for(_observe(tmp_path), 120))


async def _observe(directory: Path) -> None:
    theirs = ApacheKafka(directory, overrides={"metadata.log.max.record.bytes.between.snapshots": "300"})
    theirs.format()
    (own_port,) = free_ports(1)
    config = QuorumConfig(fetch_snapshot_max_bytes=200)
    ours = LiveVoter(7, {1: theirs.controller_port, 7: own_port}, CLUSTER_ID, config, observes=True)
    try:
        await asyncio.to_thread(theirs.start)
        async with ours:
            await wait_until_async(lambda: ours.snapshots and len(ours.batches) > 3, details=ours.describe)
            output = await asyncio.to_thread(_describe, theirs)
    finally:
        theirs.kill()
    assert [line.split()[-1] for line in output.splitlines() if line.startswith("7")] == ["Observer"]
    snapshot, content = max(ours.snapshots.items())
    assert (theirs.data / PARTITION / snapshot_name(snapshot)).read_bytes() == content
    assert ours.core.replica.voters.kraft_version == 1
    assert ours.core.replica.voter_set.ids == [1]
    held = {batch.base_offset: bytes(batch.data) for batch in log_batches(theirs.data)}
    assert all(held[batch.base_offset] == bytes(batch.data) for batch in ours.batches)


def _describe(theirs: ApacheKafka) -> str:
    tool = "org.apache.kafka.tools.MetadataQuorumCommand"
    return run_tool(tool, "--bootstrap-server", theirs.bootstrap, "describe", "--replication").stdout


@pytest.mark.slow
def test_a_kafka_follower_fetches_a_snapshot_from_ottla(tmp_path: Path) -> None:
    asyncio.run(asyncio.wait_for(_lead_with_a_snapshot(tmp_path), 120))


async def _lead_with_a_snapshot(directory: Path) -> None:
    (own_port,) = free_ports(1)
    theirs = controller(directory, own_port)
    config = QuorumConfig(election_timeout_ms=50)
    ours = LiveVoter(2, {1: theirs.controller_port, 2: own_port}, CLUSTER_ID, config)
    try:
        async with ours:
            starting = asyncio.create_task(asyncio.to_thread(theirs.start))
            await wait_until_async(lambda: ours.leads is not None, details=ours.describe)
            level = FeatureLevelRecord(name="metadata.version", feature_level=25)
            _propose(ours, [(level, 0)])
            await wait_until_async(lambda: ours.committed == ours.core.log_end_offset, details=ours.describe)
            await starting
            theirs.kill()
            # The follower restarts with an empty log, so it needs the snapshot.
            for path in (theirs.data / PARTITION).iterdir():
                path.unlink()
            snapshot = EpochAndOffset(ours.core.epoch, ours.committed)
            content = snapshot_content(snapshot, [(level, 0)], last_contained_log_timestamp_ms=1, now_ms=1)
            ours.snapshots[snapshot] = b"".join(content)
            ours.step(SnapshotCreated(snapshot, len(ours.snapshots[snapshot])))
            ours.step(LogCleaned(snapshot))
            starting = asyncio.create_task(asyncio.to_thread(theirs.start))
            await wait_until_async(lambda: "FetchSnapshotRequest" in ours.asked, details=ours.describe)
            await wait_until_async(lambda: ours.leads is not None, details=ours.describe)
            _propose(ours, [(NoOpRecord(), 0)])
            await wait_until_async(
                lambda: ours.committed == ours.core.log_end_offset > snapshot.offset, details=ours.describe
            )
            await starting
    finally:
        theirs.kill()
    stored = (theirs.data / PARTITION / snapshot_name(snapshot)).read_bytes()
    reader = SnapshotReader()
    assert [record for batch in reader.feed(stored) for record in batch] == [level]
    reader.finish()
    assert log_batches(theirs.data)[0].base_offset == snapshot.offset


def _propose(ours: LiveVoter, records: list[tuple[Any, int]]) -> None:
    ours.step(Proposed(Ticket(1), ours.leads or 0, (metadata_batch(records, 1_000),)))
