"""Tests for tiered storage on a real S3 server, with encryption and key rotation."""

import asyncio
from pathlib import Path

from Crypto.PublicKey import RSA  # it is pycryptodome

from ottla.host.object_stores.s3 import open_bucket
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed
from tests.system.connectors.s3_server import BUCKET, SECRET, USER, S3Server
from tests.system.tiering.tiered_cluster import TOPIC, tiered_cluster

_PLUGIN = "io.aiven.kafka.tieredstorage"


def key_pairs(directory: Path, *names: str) -> dict[str, str]:
    settings = {"enabled": "true", "key.pair.id": names[0], "key.pairs": ",".join(names)}
    for name in names:
        key = RSA.generate(2048)
        for kind, pem in (("public", key.public_key().export_key()), ("private", key.export_key(pkcs=8))):
            (directory / f"{name}.{kind}").write_bytes(pem)
            settings[f"key.pairs.{name}.{kind}.key.file"] = str(directory / f"{name}.{kind}")
    return {f"rsm.config.encryption.{name}": value for name, value in settings.items()}


def test_history_is_encrypted_in_a_bucket_and_stays_readable_with_a_new_key(tmp_path: Path) -> None:
    with S3Server(tmp_path) as s3:
        settings = {
            "ottla.remote.log.storage.url": "",
            "remote.log.storage.system.enable": "true",
            "remote.log.storage.manager.class.name": f"{_PLUGIN}.RemoteStorageManager",
            "rsm.config.storage.backend.class": f"{_PLUGIN}.storage.s3.S3Storage",
            "rsm.config.storage.s3.bucket.name": BUCKET,
            "rsm.config.storage.s3.endpoint.url": s3.url,
            "rsm.config.storage.aws.access.key.id": USER,
            "rsm.config.storage.aws.secret.access.key": SECRET,
            "rsm.config.key.prefix": "tier/",
            "rsm.config.chunk.size": "3000",
        }
        with tiered_cluster(tmp_path, properties=settings | key_pairs(tmp_path, "old", "new")) as tiered:
            node = tiered.cluster.nodes[1]
            tiered.create()
            tiered.write(3)
            tiered.wait_until_tiered(1)
            node.stop()
            node.overrides = ["rsm.config.encryption.key.pair.id=new"]
            node.start()
            tiered.write(3)
            tiered.wait_until_tiered(1)

            assert committed(tiered.cluster.bootstrap, TOPIC) == tiered.committed
            stored = b"".join(s3.lines("tier"))
            assert b'"old:' in stored
            assert b'"new:' in stored
            assert b"0" * 400 not in stored
            described = tiered.tool("configs", "--describe", "--broker", "1", "--all")
            assert SECRET not in described
            assert SECRET.encode() not in node.output.read_bytes()
            tiered.tool("topics", "--delete", "--topic", TOPIC)
            wait_until(lambda: s3.paths("tier"), equals=[])


def test_reading_past_the_end_of_a_truncated_object_is_not_an_outage(tmp_path: Path) -> None:
    with S3Server(tmp_path) as s3:
        s3.bucket.put("tier/segment.log", b"0123456789")
        options = {"endpoint": s3.url, "access_key_id": USER, "secret_access_key": SECRET}
        store = open_bucket(f"s3://{BUCKET}/tier", options)

        assert asyncio.run(store.get("segment.log", range(5, 20))) == b"56789"
        assert asyncio.run(store.get("segment.log", range(10, 20))) == b""
