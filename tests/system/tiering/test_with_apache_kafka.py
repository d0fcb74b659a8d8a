"""Tests in which Ottla and Apache Kafka (with Aiven's plug-in) share a cluster and a store."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from ottla.server.node.configuration.files import read_properties_file
from tests.support.oracle.apache_kafka import ApacheKafka
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, ottla
from tests.system.tiering.aiven import plugin_settings
from tests.system.tiering.tiered_cluster import QUICK, TOPIC, TieredCluster, tiered_cluster

pytestmark = [pytest.mark.slow, pytest.mark.needs("kafka", "peer-aiven"), pytest.mark.timeout(600)]

OTTLA = 1
APACHE = 2
_WAIT_S = 120


def encryption(directory: Path) -> dict[str, str]:
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    pem = serialization.Encoding.PEM
    private = directory / "tier.key"
    private.write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    public = directory / "tier.pub"
    public.write_bytes(key.public_key().public_bytes(pem, serialization.PublicFormat.SubjectPublicKeyInfo))
    return {
        "rsm.config.encryption.enabled": "true",
        "rsm.config.encryption.key.pair.id": "k1",
        "rsm.config.encryption.key.pairs": "k1",
        "rsm.config.encryption.key.pairs.k1.public.key.file": str(public),
        "rsm.config.encryption.key.pairs.k1.private.key.file": str(private),
    }


@pytest.fixture(params=[False, True], ids=["plain", "encrypted"])
def tiered(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[TieredCluster]:
    """A broker of each system, with the same settings. Each segment has several chunks."""
    store = tmp_path / "store"
    store.mkdir()
    properties = {
        **plugin_settings(store),
        "ottla.remote.log.storage.url": "",
        "rlmm.config.remote.log.metadata.topic.replication.factor": "2",
        "rsm.config.chunk.size": "6000",
        **(encryption(tmp_path) if request.param else {}),
    }
    with tiered_cluster(tmp_path, brokers=2, properties=properties, apache={APACHE}) as tiered:
        yield tiered
        assert all((b"0" * 400 in file.read_bytes()) != request.param for file in tiered.objects(".log"))


def move(tiered: TieredCluster, broker: int) -> None:
    """Give the partition to a broker without a replica. It must continue after the other broker's copies."""
    plan = tiered.store.with_name("plan.json")
    partitions = [{"topic": TOPIC, "partition": 0, "replicas": [broker]}]
    plan.write_text(json.dumps({"version": 1, "partitions": partitions}))
    tiered.tool("reassign-partitions", "--execute", "--reassignment-json-file", str(plan))
    done = f"Leader: {broker}\tReplicas: {broker}\t"
    wait_until(lambda: done in tiered.tool("topics", "--describe", "--topic", TOPIC), timeout_s=_WAIT_S)
    assert tiered.local_segments(broker)[0] > 0


def upload(tiered: TieredCluster, broker: int) -> int:
    """Let the leader copy new transactions. Return the offset after its copies."""
    tiered.write(6)
    tiered.wait_until_tiered(broker)
    return tiered.local_segments(broker)[0]


def expire(tiered: TieredCluster, end: int) -> None:
    """Keep only the bytes from `end` on, and wait until the older objects are gone."""
    newer = [file for file in tiered.objects(".rsm-manifest") if int(file.name[:20]) >= end]
    size = sum(json.loads(file.read_bytes())["chunkIndex"]["originalFileSize"] for file in newer)
    tiered.configure(f"retention.bytes={size}")
    wait_until(lambda: int(tiered.objects()[0].name[:20]) >= end, timeout_s=_WAIT_S)
    tiered.tool("configs", "--alter", "--topic", TOPIC, "--delete-config", "retention.bytes")
    start = int(tiered.objects()[0].name[:20])
    assert tiered.tool("get-offsets", "--topic", TOPIC, "--time=earliest").split() == [f"{TOPIC}:0:{start}"]


def test_each_system_can_replicate_read_and_expire_segments_uploaded_by_the_other(
    tiered: TieredCluster,
) -> None:
    bootstrap = tiered.cluster.bootstrap
    tiered.create(str(OTTLA))
    ends = [upload(tiered, OTTLA)]
    for broker in (APACHE, OTTLA):
        move(tiered, broker)
        assert committed(bootstrap, TOPIC) == tiered.committed
        assert tiered.tool("get-offsets", "--topic", TOPIC, "--time=1").split() == [f"{TOPIC}:0:0"]
        ends.append(upload(tiered, broker))

    for broker, end in zip((APACHE, OTTLA), ends, strict=False):
        move(tiered, broker)
        expire(tiered, end)
        kept = committed(bootstrap, TOPIC)
        assert len(kept) >= len(tiered.committed) // 4
        assert kept == tiered.committed[-len(kept) :]


def test_apache_kafka_serves_and_expires_the_history_of_a_restored_cluster(
    tiered: TieredCluster, tmp_path: Path
) -> None:
    tiered.create(str(APACHE))
    upload(tiered, APACHE)
    move(tiered, OTTLA)  # so the history has several leader epochs
    upload(tiered, OTTLA)
    mirror = tmp_path / "mirror"
    file = tiered.cluster.nodes[APACHE].directory / "server.properties"
    mirroring = ("--tier", file, "--mirror", mirror, "--allow-unencrypted-mirror")
    ottla("backup", "run", tmp_path / "backup", tiered.cluster.bootstrap, *mirroring)
    of_store = {
        name: value for name, value in read_properties_file(str(file)).items() if name.startswith("rsm.")
    }
    new = ApacheKafka(tmp_path / "new", overrides=QUICK | of_store | plugin_settings(mirror))
    config = new.configure()
    ottla("restore", "cluster", tmp_path / "backup", "--config", config, "--brokers=1", "--standalone")
    try:
        new.start()
        wait_until(lambda: committed(new.bootstrap, TOPIC), equals=tiered.committed, timeout_s=_WAIT_S)
        ottla(
            "configs",
            "--bootstrap-server",
            new.bootstrap,
            "--alter",
            "--topic",
            TOPIC,
            "--add-config=retention.bytes=1",
        )
        wait_until(lambda: not list(mirror.glob(f"*/0/{20 * '0'}-*")), timeout_s=_WAIT_S)
    finally:
        new.kill()
