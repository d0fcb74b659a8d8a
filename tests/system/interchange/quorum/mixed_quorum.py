"""Control and check a quorum of Ottla and Apache Kafka controllers."""

from collections.abc import Collection, Iterator

from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.server.core.raft.batches import BatchView, read_records
from tests.support.nodes.our_cluster import OurCluster
from tests.system.interchange.raft.metadata_files import log_batches

_UNCOMMITTED_MAX = 10
"""Batches at the end of a killed controller's log that may differ from the others'."""
_FATAL = ("Encountered fatal fault", "Unexpected error in raft IO thread", "Halting")


def kill_the_leader(cluster: OurCluster) -> None:
    """Kill the active controller, wait for the next one and restart the killed node."""
    epoch, leader = cluster.active_controller()
    cluster.nodes[leader].kill()
    cluster.next_controller(epoch, timeout_s=60)
    check_alive(cluster, except_for=leader)
    cluster.start_stopped()


def let_lead(cluster: OurCluster, candidates: Collection[int]) -> None:
    """Make one of these controllers active, by killing and restarting all others."""
    while (latest := cluster.active_controller())[1] not in candidates:
        for node_id in controllers(cluster):
            if node_id not in candidates:
                cluster.nodes[node_id].kill()
        cluster.start_stopped()
        cluster.next_controller(latest[0], timeout_s=60)


def controllers(cluster: OurCluster) -> list[int]:
    return [node_id for node_id in cluster.nodes if node_id > 100]


def check_alive(cluster: OurCluster, except_for: int | None = None) -> None:
    """Check that no node has stopped or logged a fatal error."""
    for node_id, node in cluster.nodes.items():
        log = node.output.read_text()
        if node_id != except_for:
            assert node.process is not None
            assert node.process.poll() is None, f"node {node_id}: {log[-3_000:]}"
        assert not [text for text in _FATAL if text in log], f"node {node_id}: {log[-3_000:]}"


def shared_log(cluster: OurCluster) -> list[BatchView]:
    """Check that the metadata logs of all controllers are equal, and return the leader's log."""
    logs = {
        node_id: log_batches(cluster.nodes[node_id].directory / "data") for node_id in controllers(cluster)
    }
    leader_log = logs[cluster.active_controller()[1]]
    for node_id, log in logs.items():
        equal = sum(1 for ours, theirs in zip(leader_log, log, strict=False) if ours.data == theirs.data)
        assert equal > max(len(log), len(leader_log)) - _UNCOMMITTED_MAX, f"node {node_id}: {equal} are equal"
    return leader_log


def created_topics(log: list[BatchView]) -> Iterator[str]:
    """Yield the topic name of each TopicRecord in the log."""
    for batch in log:
        if not batch.is_control:
            for _, value in read_records(batch):
                record, _ = decode_metadata_record(value)
                if isinstance(record, TopicRecord):
                    yield record.name
