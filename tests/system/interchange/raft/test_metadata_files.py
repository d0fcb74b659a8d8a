"""Tests that Ottla reads and writes the same metadata files as Apache Kafka, and that Kafka's tools can read
them."""

from pathlib import Path

import pytest

from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.replay import apply
from ottla.server.core.raft.batches import read_batches, read_metadata_records
from ottla.server.core.raft.control_records import recover_voters
from ottla.server.core.raft.election_state import decode_quorum_state, encode_quorum_state
from ottla.server.core.raft.positions import BOOTSTRAP_SNAPSHOT, EpochAndOffset
from ottla.server.core.raft.snapshots import snapshot_content, snapshot_name
from ottla.server.core.raft.voters import VoterSet
from tests.server.core.raft.replica_in_memory import ReplicaInMemory
from tests.support.oracle.apache_kafka import ApacheKafka, run_tool
from tests.system.interchange.raft.metadata_files import PARTITION, log_batches, rebuilt

pytestmark = pytest.mark.needs("kafka")


@pytest.fixture(scope="module", params=["standalone", "static voter"])
def stopped_node(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> ApacheKafka:
    """A node of Apache Kafka that was started and stopped."""
    node = ApacheKafka(tmp_path_factory.mktemp("kafka"), static_voter=request.param == "static voter")
    node.format()
    node.start()
    node.stop()
    return node


@pytest.mark.slow
def test_kafka_log_batches_are_rebuilt_byte_for_byte(stopped_node: ApacheKafka) -> None:
    batches = log_batches(stopped_node.data)
    assert len(batches) > 3
    assert batches[0].is_control
    for batch in batches:
        assert rebuilt(batch) == bytes(batch.data)


def test_kafka_records_can_be_applied_to_a_metadata_image(stopped_node: ApacheKafka) -> None:
    image = EMPTY
    for batch in log_batches(stopped_node.data):
        for record in [] if batch.is_control else read_metadata_records(batch):
            if "Transaction" not in type(record).__name__:
                image = apply(image, record)
    assert [broker.id for broker in image.brokers.sorted()] == [1]


def test_the_kafka_quorum_state_is_rewritten_byte_for_byte(stopped_node: ApacheKafka) -> None:
    content = (stopped_node.data / PARTITION / "quorum-state").read_bytes()
    state = decode_quorum_state(content)
    assert state.leader_id == 1
    assert encode_quorum_state(state, 0 if stopped_node.static_voter else 1, [1]) == content


def test_kafka_checkpoints_are_rebuilt_byte_for_byte(stopped_node: ApacheKafka) -> None:
    checkpoints = sorted(stopped_node.data.rglob("*.checkpoint"))
    assert stopped_node.data / PARTITION / snapshot_name(BOOTSTRAP_SNAPSHOT) in checkpoints
    for checkpoint in checkpoints:
        content = checkpoint.read_bytes()
        assert b"".join(rebuilt(batch) for batch in read_batches(content)) == content


def test_voters_are_read_from_a_kafka_log(stopped_node: ApacheKafka) -> None:
    if stopped_node.static_voter:
        return
    snapshot = (stopped_node.data / PARTITION / snapshot_name(BOOTSTRAP_SNAPSHOT)).read_bytes()
    first = bytes(next(iter(read_batches(snapshot))).data)
    history = recover_voters(VoterSet.of(), BOOTSTRAP_SNAPSHOT, first, log_batches(stopped_node.data))
    assert history.kraft_version == 1
    assert history.last.by_id[1].endpoints["CONTROLLER"].port == stopped_node.controller_port
    assert history.last_offset is not None
    assert history.last_offset >= 0


def test_the_kafka_dump_tool_reads_an_ottla_log(tmp_path: Path) -> None:
    replica = ReplicaInMemory()
    replica.start()
    replica.propose(FeatureLevelRecord(name="metadata.version", feature_level=25))
    segment = tmp_path / "00000000000000000000.log"
    segment.write_bytes(b"".join(bytes(batch.data) for batch in replica.batches))
    output = dump(segment)
    assert "isvalid: true" in output
    assert (
        'LeaderChange: {"version":0,"leaderId":1,"voters":[{"voterId":1}],"grantingVoters":[{"voterId":1}]}'
        in output
    )
    assert (
        '{"type":"FEATURE_LEVEL_RECORD","version":0,"data":{"name":"metadata.version","featureLevel":25}}'
        in output
    )


def test_the_kafka_dump_tool_reads_an_ottla_snapshot(tmp_path: Path) -> None:
    snapshot = EpochAndOffset(epoch=3, offset=40)
    path = tmp_path / snapshot_name(snapshot)
    level = FeatureLevelRecord(name="metadata.version", feature_level=25)
    content = snapshot_content(snapshot, [(level, 0)], last_contained_log_timestamp_ms=7, now_ms=9)
    path.write_bytes(b"".join(content))
    output = dump(path)
    assert 'SnapshotHeader {"version":0,"lastContainedLogTimestamp":7}' in output
    assert 'SnapshotFooter {"version":0}' in output
    assert '"FEATURE_LEVEL_RECORD"' in output


def dump(path: Path) -> str:
    done = run_tool(
        "org.apache.kafka.tools.DumpLogSegments", "--cluster-metadata-decoder", "--files", str(path)
    )
    assert done.returncode == 0, done.stderr
    return done.stdout
