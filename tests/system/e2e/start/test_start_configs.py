"""Tests that topic, log and group settings take effect on a running node."""

import time
from itertools import count
from pathlib import Path

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import read_header
from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from tests.server.requests.configs.conversation import BROKER, SET, TOPIC, change
from tests.support.nodes.served import Served, serving
from tests.support.waiting import wait_until

_SOON_S = 15
"""Shorter than the defaults of the intervals under test, so that an ignored configuration fails."""


def test_auto_create_topics_enable_false_prevents_automatic_creation(tmp_path: Path) -> None:
    with serving(tmp_path, "auto.create.topics.enable=false") as node:
        node.metadata("t", create=True)
        time.sleep(0.3)
        assert node.metadata("t").topics[0].error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def test_message_max_bytes_limits_the_size_of_a_batch(tmp_path: Path) -> None:
    with serving(tmp_path, "message.max.bytes=1000") as node:
        node.create("t")
        node.create("own", max_message_bytes="3000")
        assert node.produce("t", 2_000) is ErrorCode.MESSAGE_TOO_LARGE
        assert node.produce("t", 200) is ErrorCode.NONE
        assert node.produce("own", 2_000) is ErrorCode.NONE


def test_fetch_max_bytes_limits_the_size_of_a_response(tmp_path: Path) -> None:
    with serving(tmp_path, "fetch.max.bytes=1500") as node:
        node.create("t")
        for _ in range(4):
            node.produce("t", 1_000)
        assert 1_000 < len(node.fetch("t")) <= 1_500


def test_compression_type_sets_the_codec_of_stored_batches(tmp_path: Path) -> None:
    with serving(tmp_path, "compression.type=gzip", "compression.gzip.level=9") as node:
        node.create("t")
        node.produce("t", 5_000)
        stored = node.fetch("t")
        assert read_header(stored).attributes & 7 == Codec.GZIP
        assert len(stored) < 1_000


def test_log_segment_delete_delay_ms_delays_the_deletion_of_files(tmp_path: Path) -> None:
    keys = (
        "log.roll.ms=1",
        "log.retention.ms=1",
        "log.retention.check.interval.ms=50",
        "log.segment.delete.delay.ms=0",
    )
    with serving(tmp_path, *keys) as node:
        node.create("t")
        node.produce("t")
        wait_until(lambda: node.first_offset("t"), equals=1, timeout_s=_SOON_S)
        wait_until(lambda: not list((tmp_path / "data/t-0").glob("*.deleted")), timeout_s=_SOON_S)


def test_checkpoints_are_written_at_the_configured_intervals(tmp_path: Path) -> None:
    keys = ("replica.high.watermark.checkpoint.interval.ms=50", "log.flush.offset.checkpoint.interval.ms=50")
    with serving(tmp_path, *keys) as node:
        node.create("t")
        node.produce("t")
        wait_until(
            lambda: "t 0 1" in _read_if_exists(tmp_path / "data/replication-offset-checkpoint"),
            timeout_s=_SOON_S,
        )
        wait_until(
            lambda: "t 0 0" in _read_if_exists(tmp_path / "data/recovery-point-offset-checkpoint"),
            timeout_s=_SOON_S,
        )


def _read_if_exists(path: Path) -> str:
    return path.read_text() if path.exists() else ""


def test_log_flush_interval_ms_flushes_logs_periodically(tmp_path: Path) -> None:
    keys = (
        f"log.flush.interval.messages={2**63 - 1}",
        "log.flush.interval.ms=1",
        "log.flush.scheduler.interval.ms=50",
        "log.flush.offset.checkpoint.interval.ms=50",
    )
    with serving(tmp_path, *keys) as node:
        node.create("t")
        node.produce("t")
        node.produce("t")  # the checkpoint stays one record before the end
        wait_until(
            lambda: "t 0 1" in _read_if_exists(tmp_path / "data/recovery-point-offset-checkpoint"),
            timeout_s=_SOON_S,
        )


def test_partitions_go_in_log_dirs_and_the_metadata_log_goes_in_metadata_log_dir(tmp_path: Path) -> None:
    directories = f"{tmp_path / 'one'},{tmp_path / 'two'}"
    keys = (f"log.dirs={directories}", f"metadata.log.dir={tmp_path / 'meta'}")
    with serving(tmp_path, *keys) as node:
        node.create("t", partitions=2)
        response = node.ask(DescribeLogDirsRequest(topics=None), 1)
        assert {result.log_dir for result in response.results if result.topics} == set(directories.split(","))
        assert (tmp_path / "meta/__cluster_metadata-0").is_dir()


def test_the_offsets_topic_uses_the_configured_properties(tmp_path: Path) -> None:
    keys = ("offsets.topic.num.partitions=2", "offsets.topic.segment.bytes=2000000")
    with serving(tmp_path, *keys) as node:
        wait_until(
            lambda: node.ask(FindCoordinatorRequest(key="g"), 0).error_code,
            equals=ErrorCode.NONE,
            timeout_s=_SOON_S,
        )
        assert len(node.metadata("__consumer_offsets").topics[0].partitions) == 2
        assert node.configs("__consumer_offsets")["segment.bytes"] == "2000000"


def test_the_offsets_topic_needs_as_many_brokers_as_replicas(tmp_path: Path) -> None:
    with serving(tmp_path, "offsets.topic.replication.factor=3") as node:
        for _ in range(5):
            response = node.ask(FindCoordinatorRequest(key="g"), 0)
            assert response.error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE


def test_classic_group_session_timeouts_must_be_within_the_configured_bounds(tmp_path: Path) -> None:
    keys = ("group.min.session.timeout.ms=5000", "group.max.session.timeout.ms=7000")
    with serving(tmp_path, *keys) as node:
        wait_until(
            lambda: node.ask(FindCoordinatorRequest(key="g"), 0).error_code,
            equals=ErrorCode.NONE,
            timeout_s=_SOON_S,
        )
        found = []
        for timeout_ms in (4_999, 7_001):
            request = JoinGroupRequest(
                group_id="g",
                session_timeout_ms=timeout_ms,
                rebalance_timeout_ms=1_000,
                protocol_type="consumer",
                protocols=[JoinGroupRequestProtocol(name="range", metadata=b"")],
            )
            found.append(node.ask(request, 5).error_code)
        assert found == [ErrorCode.INVALID_SESSION_TIMEOUT] * 2


def test_altered_topic_configurations_apply_immediately(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        node.create("t")
        assert node.produce("t", 2_000) is ErrorCode.NONE
        node.ask(*change(TOPIC, "t", (SET, "max.message.bytes", "1000")))
        wait_until(lambda: node.produce("t", 2_000), equals=ErrorCode.MESSAGE_TOO_LARGE, timeout_s=_SOON_S)


@pytest.mark.parametrize("broker", ["1", ""])
def test_altered_broker_configs_apply_immediately_to_topics_without_overrides(
    tmp_path: Path, broker: str
) -> None:
    with serving(tmp_path) as node:
        node.create("t")
        node.create("own", max_message_bytes="5000")
        node.ask(*change(BROKER, broker, (SET, "message.max.bytes", "1000")))
        wait_until(lambda: node.produce("t", 2_000), equals=ErrorCode.MESSAGE_TOO_LARGE, timeout_s=_SOON_S)
        assert node.produce("own", 2_000) is ErrorCode.NONE


def test_altered_broker_configurations_persist_after_a_restart(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        node.create("t")
        node.ask(*change(BROKER, "", (SET, "message.max.bytes", "1000")))
        wait_until(lambda: node.produce("t", 2_000), equals=ErrorCode.MESSAGE_TOO_LARGE, timeout_s=_SOON_S)
    with serving(tmp_path) as node:
        assert node.produce("t", 2_000) is ErrorCode.MESSAGE_TOO_LARGE


def test_the_log_cleaner_checks_for_work_after_its_backoff(tmp_path: Path) -> None:
    with serving(tmp_path, "log.cleaner.backoff.ms=50") as node:
        _fill_a_compacted_topic(node)
        wait_until(lambda: read_header(node.fetch("t")).base_offset > 0, timeout_s=_SOON_S)


def test_log_cleaner_enable_false_prevents_compaction(tmp_path: Path) -> None:
    with serving(tmp_path, "log.cleaner.backoff.ms=50", "log.cleaner.enable=false") as node:
        _fill_a_compacted_topic(node)
        time.sleep(0.5)
        assert read_header(node.fetch("t")).base_offset == 0


def _fill_a_compacted_topic(node: Served) -> None:
    """Produce records with the same key. All but the last are in inactive segments."""
    node.create("t", cleanup_policy="compact", segment_ms="1", min_cleanable_dirty_ratio="0")
    for timestamp in (1_000, 1_100, 1_200):
        node.produce("t", timestamp=timestamp)


def test_producer_id_expiration_ms_expires_idle_producer_state(tmp_path: Path) -> None:
    keys = ("producer.id.expiration.ms=2000", "producer.id.expiration.check.interval.ms=50")
    with serving(tmp_path, *keys) as node:
        node.create("t")
        ids = count(5)

        def is_known(producer_id: int) -> bool:
            """Return whether the broker detects a gap in the sequence numbers of this producer."""
            response = node.produce("t", producer_id=producer_id, sequence=9)
            return response is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER

        def is_known_at_first() -> bool:
            producer_id = next(ids)
            assert node.produce("t", producer_id=producer_id, sequence=0) is ErrorCode.NONE
            return is_known(producer_id)

        wait_until(is_known_at_first, timeout_s=_SOON_S)
        idle = next(ids) - 1
        wait_until(lambda: not is_known(idle), timeout_s=_SOON_S)
