"""Tests for operator mistakes that would lose tiered history."""

import json
from pathlib import Path

from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, ottla
from tests.system.tiering.test_s3 import key_pairs
from tests.system.tiering.tiered_cluster import TOPIC, TieredCluster, tiered_cluster


def test_no_request_can_delete_remote_log_metadata_records(tiered: TieredCluster, tmp_path: Path) -> None:
    target = ("--bootstrap-server", tiered.cluster.bootstrap, "--topic", REMOTE_LOG_METADATA_TOPIC)
    for setting in (
        "remote.storage.enable=true",
        "cleanup.policy=compact",
        "retention.ms=1",
        "retention.bytes=1",
    ):
        assert "tracks the remote segments" in ottla(
            "configs", *target, "--alter", "--add-config", setting, code=1
        )
    assert "tracks the remote segments" in ottla("topics", *target, "--delete", code=1)
    file = tmp_path / "offsets.json"
    file.write_text(
        json.dumps({"partitions": [{"topic": REMOTE_LOG_METADATA_TOPIC, "partition": 0, "offset": -1}]})
    )
    assert "PolicyViolation" in tiered.tool("delete-records", "--offset-json-file", str(file))

    tiered.tool("topics", "--delete", "--topic", TOPIC)
    ottla("topics", *target, "--delete")


def test_a_follower_with_another_key_keeps_its_segments(tmp_path: Path) -> None:
    with tiered_cluster(tmp_path, 2, key_pairs(tmp_path, "k1")) as tiered:
        follower = tiered.cluster.nodes[2]
        follower.stop()
        key_pairs(tmp_path, "k1")  # the leader has already read the old files
        follower.start()
        tiered.create("1:2")
        tiered.write(3)
        tiered.wait_until_tiered(1)
        wait_until(lambda: b"the same store and key pairs" in follower.output_since_start)
        tiered.cluster.nodes[1].stop()
        assert committed(follower.bootstrap, TOPIC) == tiered.committed
