"""Tests that metrics, commands and the console can show and read a tiered topic's history."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.client.blocking import Producer
from ottla.client.connecting.cluster import Cluster
from ottla.overview.brokers import probe_brokers
from ottla.overview.disks import fetch_disks
from ottla.overview.findings import Finding
from ottla.overview.tier_findings import upload_lag_findings
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.tiering.tiers import Tier
from ottla.overview.topics import fetch_topics
from tests.overview.records.topics import with_cluster
from tests.support.console import console
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.scraping import get
from tests.support.waiting import wait_until
from tests.system.backup.commands import ottla
from tests.system.tiering.tiered_cluster import TIERED, TOPIC, TieredCluster, tiered_cluster

_PREFIX = "kafka_server_brokertopicmetrics_"


@pytest.fixture(scope="module")
def address() -> str:
    return f"127.0.0.1:{free_ports(1)[0]}"


@pytest.fixture(scope="module")
def tiered(tmp_path_factory: pytest.TempPathFactory, address: str) -> Iterator[TieredCluster]:
    """One broker, whose disk has only the active segment of partition 0. Partition 1 is all local."""
    with tiered_cluster(tmp_path_factory.mktemp("tiered")) as tiered:
        node = tiered.cluster.nodes[1]
        node.stop()
        node.overrides = [f"ottla.metrics.listener={address}"]
        node.start()
        configs = [f"--config={name}={value}" for name, value in TIERED.items()]
        run(tiered, "topics", "create", TOPIC, "--partitions=2", *configs)
        tiered.write(6)
        with Producer(bootstrap_servers=tiered.cluster.bootstrap) as producer:
            producer.send(TOPIC, b"local", partition=1)
        tiered.wait_until_tiered(1)
        yield tiered


def run(tiered: TieredCluster, *arguments: str) -> str:
    return ottla(*arguments, "--bootstrap-server", tiered.cluster.bootstrap)


def stored_bytes(tiered: TieredCluster) -> int:
    return sum(file.stat().st_size for file in tiered.objects(".log"))


def test_the_topics_command_shows_local_and_remote_sizes(tiered: TieredCluster) -> None:
    first, second = json.loads(run(tiered, "topics", TOPIC, "--json"))[TOPIC]
    [local] = (tiered.cluster.nodes[1].directory / f"data/{TOPIC}-0").glob("*.log")
    assert (first["size"], first["localStartOffset"]) == (local.stat().st_size, int(local.stem))
    assert (first["remoteSize"], second["remoteSize"]) == (stored_bytes(tiered), 0)
    assert "LOCAL SIZE  REMOTE SIZE" in run(tiered, "topics")


def test_the_console_shows_the_remote_size_and_hides_the_remote_log_metadata_topic(
    tiered: TieredCluster,
) -> None:
    with console(tiered.cluster.bootstrap) as visitor:
        assert "Remote size" in visitor.get(f"/topics/{TOPIC}").text
        assert "Remote size" in visitor.get("/topics").text
        assert "__remote_log_metadata" not in visitor.get("/topics").text + visitor.get("/map").text


def test_tail_reads_the_whole_history(tiered: TieredCluster) -> None:
    lines = run(tiered, "tail", TOPIC, "--from-beginning", "--no-follow", "--json").splitlines()
    assert len(lines) == len(tiered.committed) + 1


def test_status_does_not_mention_uploads_when_the_cluster_is_keeping_up(tiered: TieredCluster) -> None:
    assert "Uploads" not in run(tiered, "status")


def test_a_failure_to_read_remote_log_metadata_is_reported(tiered: TieredCluster) -> None:
    async def find(cluster: Cluster) -> Finding | None:
        topics = await fetch_topics(cluster, TOPIC, RemoteCopies(timeout_s=-1))
        return await upload_lag_findings(cluster, await probe_brokers(cluster), topics.partitions, [])

    finding = with_cluster(tiered.cluster.bootstrap, find)
    assert finding is not None
    assert "Can't tell whether tiered storage is keeping up" in finding.what


def test_the_late_upload_finding_predicts_when_the_disk_will_be_full(tiered: TieredCluster) -> None:
    async def find(cluster: Cluster) -> Finding | None:
        partition = (await fetch_topics(cluster, TOPIC, RemoteCopies())).partitions[TOPIC][1]
        assert partition.tier is not None
        late = partition._replace(tier=partition.tier._replace(is_behind=True))
        brokers = await probe_brokers(cluster)
        return await upload_lag_findings(cluster, brokers, {TOPIC: [late]}, await fetch_disks(cluster, [1]))

    finding = with_cluster(tiered.cluster.bootstrap, find)
    assert finding is not None
    assert re.search(r"behind for vitals-1\. .* on broker 1 in about \d+ d", finding.what)


def test_the_page_lists_exactly_the_tiered_storage_metrics(tiered: TieredCluster, address: str) -> None:
    served = set(re.findall(r"^# TYPE (\w*(?:remote|tiering)\w*)", get(address, "/metrics")[1], re.MULTILINE))
    page = (ROOT / "docs/operations/tiered-storage.md").read_text().split("<!-- tiering metrics -->")[1]
    rows = re.findall(r"^\| `(\w+)` \| (.*?) \|", page, re.MULTILINE)
    assert {prefix + name for prefix, names in rows for name in re.findall(r"`(\w+)`", names)} == served


def test_metrics_count_the_bytes_in_the_store(tiered: TieredCluster, address: str) -> None:
    expected = {
        f'{_PREFIX}remotecopybytes_total{{topic="{TOPIC}"}} {stored_bytes(tiered)}',
        f'{_PREFIX}remotelogsizebytes{{topic="{TOPIC}"}} {stored_bytes(tiered)}',
        f"{_PREFIX}remotecopylagsegments 0",
    }
    wait_until(lambda: expected - set(get(address, "/metrics")[1].splitlines()), equals=set())


def test_apply_keeps_remote_log_metadata_and_warns_before_disabling_tiering(
    tiered: TieredCluster, tmp_path: Path
) -> None:
    file = tmp_path / "topics.yaml"
    file.write_text(f"topics: {{{TOPIC}: {{config: {{remote.log.delete.on.disable: true}}}}}}")
    plan = run(tiered, "apply", str(file), "--prune", "--dry-run")
    assert "Loses data: the history in tiered storage is deleted." in plan
    run(tiered, "export", str(tmp_path / "exported"))
    exported = "".join(path.read_text() for path in tmp_path.glob("exported/*.yaml"))
    assert "remote.storage.enable" in exported
    assert "__remote_log_metadata" not in plan + exported


def test_dump_log_decodes_remote_log_metadata(tiered: TieredCluster) -> None:
    files = tiered.cluster.nodes[1].directory.glob("data/__remote_log_metadata-*/*.log")
    text = ottla("dump-log", "--remote-log-metadata-decoder", "--files", ",".join(map(str, files)))
    assert text.count("state=COPY_SEGMENT_FINISHED") == len(tiered.objects(".log"))
    assert "startOffset=0, " in text


def test_segments_are_overdue_only_while_the_store_is_unavailable(
    tiered: TieredCluster, address: str
) -> None:
    none_due = f'ottla_tiering_due_bytes{{topic="{TOPIC}",partition="0"}} 0\n'
    hidden = tiered.store.rename(tiered.store.with_name("hidden"))
    tiered.write(2)
    wait_until(lambda: f"{_PREFIX}remotecopyerrors_total 0\n" not in get(address, "/metrics")[1])
    assert none_due not in get(address, "/metrics")[1]
    hidden.rename(tiered.store)
    wait_until(lambda: none_due in get(address, "/metrics")[1])
    tiered.wait_until_tiered(1)


def test_late_uploads_on_a_restored_cluster_suggest_a_handover(tiered: TieredCluster) -> None:
    async def find(cluster: Cluster) -> Finding | None:
        partition = (await fetch_topics(cluster, TOPIC)).partitions[TOPIC][1]
        brokers = await probe_brokers(cluster)
        cluster.view.cluster_id = "restoredAAAAAAAAAAAAAA"
        return await upload_lag_findings(
            cluster, brokers, {TOPIC: [partition._replace(tier=Tier(is_behind=True))]}, []
        )

    assert "ottla backup hand-over" in str(with_cluster(tiered.cluster.bootstrap, find))
