"""Tests that an Apache Kafka controller and an Ottla voter can follow each other and keep identical logs."""

import asyncio
from pathlib import Path

import pytest

from ottla.protocol.ids import Ticket
from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.election_state import decode_quorum_state
from ottla.server.core.raft.events import Proposed
from ottla.server.core.raft.roles.follower import Follower
from tests.server.core.raft.metadata_batches import metadata_batch
from tests.support.oracle.apache_kafka import CLUSTER_ID, LATEST, ApacheKafka
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async
from tests.system.interchange.raft.live_voter import LiveVoter
from tests.system.interchange.raft.metadata_files import log_batches
from tests.system.interchange.releases import RELEASES

pytestmark = pytest.mark.needs("kafka")
LONG_TIMEOUTS = QuorumConfig(election_timeout_ms=60_000, fetch_timeout_ms=60_000)
SHORT_ELECTION_TIMEOUT = QuorumConfig(election_timeout_ms=50)


def controller(directory: Path, own_port: int, release: str = LATEST) -> ApacheKafka:
    """Return node 1, a controller in a static quorum with node 2."""
    node = ApacheKafka(directory, static_voter=True, version=release)
    node.overrides = {
        "process.roles": "controller",
        "listeners": f"CONTROLLER://127.0.0.1:{node.controller_port}",
        "advertised.listeners": f"CONTROLLER://127.0.0.1:{node.controller_port}",
        "controller.quorum.voters": f"1@127.0.0.1:{node.controller_port},2@127.0.0.1:{own_port}",
    }
    node.format()
    return node


@pytest.mark.parametrize("release", RELEASES[:2])  # `LiveVoter` sends request versions that 4.0 lacks
@pytest.mark.slow
def test_both_voters_become_leader_and_their_logs_stay_equal(tmp_path: Path, release: str) -> None:
    asyncio.run(asyncio.wait_for(_both_lead(tmp_path, release), 120))


async def _both_lead(directory: Path, release: str) -> None:
    (own_port,) = free_ports(1)
    theirs = controller(directory, own_port, release)
    # With a long timeout, Ottla's voter starts no election, so Apache Kafka becomes the first leader.
    ours = LiveVoter(2, {1: theirs.controller_port, 2: own_port}, CLUSTER_ID, LONG_TIMEOUTS)
    try:
        async with ours:
            await _follow_then_lead(theirs, ours)
    finally:
        theirs.kill()
    held = [bytes(batch.data) for batch in log_batches(theirs.data)]
    assert [bytes(batch.data) for batch in ours.batches] == held
    assert len({batch.epoch for batch in ours.batches}) >= 2


async def _follow_then_lead(theirs: ApacheKafka, ours: LiveVoter) -> None:
    await asyncio.to_thread(theirs.start)
    await wait_until_async(lambda: ours.committed > 10, details=ours.describe)
    assert isinstance(ours.core.replica.state, Follower)
    assert decode_quorum_state(ours.quorum_state).leader_id == 1

    ours.core.replica.config = SHORT_ELECTION_TIMEOUT
    await asyncio.to_thread(theirs.stop)
    assert "EndQuorumEpochRequest" in ours.asked
    starting = asyncio.create_task(asyncio.to_thread(theirs.start))
    await wait_until_async(lambda: ours.leads is not None, details=ours.describe)
    for ticket in range(3):
        ours.step(Proposed(Ticket(ticket), ours.leads or 0, (metadata_batch([(NoOpRecord(), 0)], 1_000),)))
    end = ours.core.log_end_offset
    await wait_until_async(lambda: ours.committed >= end, details=ours.describe)
    await starting
