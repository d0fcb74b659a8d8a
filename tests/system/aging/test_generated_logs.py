"""Tests that generated logs match the ones that a broker writes."""

from pathlib import Path

from ottla.client.blocking import Admin
from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from tests.support.aged import shapes
from tests.support.aged.logs import age_metadata, age_partition, imported
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until

_SETTINGS = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}


def test_a_broker_loads_generated_logs_and_rebuilds_identical_indexes_and_snapshots(tmp_path: Path) -> None:
    logs = {
        "aged-readings": shapes.readings(),
        "aged-transactions": shapes.transactions(),
        GROUP_METADATA_TOPIC: shapes.offset_commits("other"),
        TRANSACTION_STATE_TOPIC: shapes.transaction_states("other"),
    }
    with our_cluster(tmp_path, combined=1, properties=_SETTINGS) as cluster:
        node = cluster.nodes[1]
        data = node.directory / "data"
        with Admin(bootstrap_servers=node.bootstrap) as admin:
            for topic in (*logs, "aged-import", "other"):
                admin.create_topic(topic)
        node.stop()

        for topic, batches in logs.items():
            marker_count = 1_000 if topic == GROUP_METADATA_TOPIC else 0
            age_partition([data / f"{topic}-0"], batches, 100_000, marker_count=marker_count)
        age_partition([data / "aged-import-0"], shapes.readings(), 100_000, imported())
        age_metadata([data], days=0.01)
        derived = {file: file.read_bytes() for file in data.glob("aged-*/0*") if file.suffix != ".log"}
        for file in derived:
            file.unlink()

        node.start()
        with Admin(bootstrap_servers=node.bootstrap) as admin:
            wait_until(lambda: len(admin.list_groups()), equals=shapes.GROUPS)
            wait_until(lambda: len(admin.list_transactions()), equals=shapes.TRANSACTIONAL_IDS)
        node.stop()

    assert {file.suffix for file in derived} == {".index", ".timeindex", ".txnindex", ".snapshot"}
    assert [file for file, content in derived.items() if file.read_bytes() != content] == []
