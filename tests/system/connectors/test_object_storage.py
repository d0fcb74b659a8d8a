"""Tests for the object storage sink with an S3 server."""

import asyncio
import json
import shutil
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from io import BytesIO
from pathlib import Path
from uuid import uuid4

import pytest
from pyarrow import parquet

from ottla.client.blocking import Admin
from ottla.connect import ConnectError
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.testing import SinkDriver
from tests.connect.connectors.http.peers import Call, Reply, WebServer
from tests.docs.page import blocks
from tests.support.certificates import create_certificates
from tests.support.paths import ROOT
from tests.system.connectors.deployment import OUTAGES, Deployment, deployed
from tests.system.connectors.s3_server import SECRET, S3Server

JSON = "org.apache.kafka.connect.json.JsonConverter"
ROLE = "arn:aws:iam::123456789012:role/archive"
PLAIN_JSON = {"value.converter": JSON, "value.converter.schemas.enable": "false"}


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Server]:
    with S3Server(tmp_path_factory.mktemp("s3")) as started:
        yield started


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(
        tmp_path_factory.mktemp("deployment"), offset_flush_interval_ms="600000", **PLAIN_CONVERTERS
    ) as started:
        yield started


def test_a_multipart_object_arrives_intact(server: S3Server) -> None:
    topic, value = uuid4().hex, "7" * 6_000_000
    keys = server.keys | {"topics": topic, "s3.part.size": "5242880"}
    with SinkDriver(S3SinkConnector, keys, timeout_ms=60_000) as sink:
        sink.write(value)
        sink.commit()
    assert list(map(json.loads, server.lines(f"topics/{topic}"))) == [value]


def test_a_missing_bucket_is_reported_clearly(server: S3Server) -> None:
    with pytest.raises(ConnectError, match=r"NoSuchBucket\. Check the bucket"):
        SinkDriver(S3SinkConnector, server.keys | {"s3.bucket.name": "missing"}, timeout_ms=60_000)


def test_a_wrong_secret_fails_the_task(server: S3Server) -> None:
    if server.minio is None:
        pytest.skip("minio is not installed")
    with pytest.raises(ConnectError, match=r"SignatureDoesNotMatch\. Check"):
        SinkDriver(S3SinkConnector, server.keys | {"aws.secret.access.key": "wrong"}, timeout_ms=60_000)


def role_at(endpoint: str) -> dict[str, str]:
    return {"aws.sts.role.arn": ROLE, "aws.sts.config.endpoint": endpoint}


@pytest.mark.parametrize("prefix", ["aws.sts.role", "s3.credentials.provider.sts.role"])
def test_an_object_is_written_with_an_assumed_role(server: S3Server, prefix: str) -> None:
    topic = uuid4().hex
    role = {f"{prefix}.arn": ROLE, f"{prefix}.session.name": "ward", "aws.sts.config.endpoint": server.url}
    with SinkDriver(S3SinkConnector, server.keys | role | {"topics": topic}, timeout_ms=60_000) as sink:
        sink.write(7)
        sink.commit()
    assert server.lines(f"topics/{topic}") == [b"7"]


def test_a_role_is_assumed_through_the_proxy_and_renewed_before_it_expires(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def answer(call: Call) -> Reply:
        if call.method != "POST":
            return Reply(body=b"<ListBucketResult/>") if call.method == "GET" else Reply(403)
        expiry = (datetime.now(UTC) + timedelta(minutes=4)).isoformat()
        texts = {
            "AccessKeyId": "a",
            "SecretAccessKey": "b",
            "SessionToken": uuid4().hex,
            "Expiration": expiry,
        }
        return Reply(body="".join(f"<{name}>{text}</{name}>" for name, text in texts.items()).encode())

    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "worker")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    with WebServer(answer) as proxy:
        keys = {"s3.bucket.name": "b", "store.url": "http://s3.invalid", "s3.proxy.url": proxy.url}
        keys |= role_at("http://sts.invalid") | {"aws.sts.role.external.id": "ward-7"}
        with pytest.raises(ConnectError, match="s3:PutObject"):
            SinkDriver(S3SinkConnector, keys, timeout_ms=60_000)
    assert "Credential=worker/" in proxy.calls[0].headers["Authorization"]
    assert b"ExternalId=ward-7" in proxy.calls[0].body
    assert "x-amz-security-token" in proxy.calls[1].headers
    assert [call.method for call in proxy.calls] == ["POST", "GET", "POST", "PUT"]


def test_a_role_outlives_a_failed_renewal_until_it_expires() -> None:
    expiry = (datetime.now(UTC) + timedelta(minutes=9)).isoformat()
    texts = {"AccessKeyId": "a", "SecretAccessKey": "b", "SessionToken": "c", "Expiration": expiry}
    replies = iter([Reply(body="".join(f"<{name}>{text}</{name}>" for name, text in texts.items()).encode())])

    async def read(url: str) -> list[bytes | None]:
        keys = {
            "s3.bucket.name": "b",
            "store.url": url,
            "aws.access.key.id": "a",
            "aws.secret.access.key": "b",
        }
        store = S3SinkConnector.from_properties(keys | role_at(url)).new_store()
        return [await store.get("key") for _ in range(3)]

    with WebServer(lambda call: next(replies, Reply(503)) if call.method == "POST" else Reply(404)) as peer:
        assert asyncio.run(read(peer.url)) == [None] * 3
    assert [call.method for call in peer.calls] == ["POST", "GET", "POST", "GET", "GET"]


def test_a_denied_role_fails_the_task_with_a_suggested_fix(server: S3Server) -> None:
    with (
        WebServer(lambda _: Reply(403, b"<Error><Code>AccessDenied</Code></Error>")) as sts,
        pytest.raises(ConnectError, match=r"AccessDenied\..*trust policy"),
    ):
        SinkDriver(S3SinkConnector, server.keys | role_at(sts.url), timeout_ms=60_000)


@pytest.mark.slow
def test_a_private_ca_is_trusted_only_if_it_is_configured(tmp_path: Path) -> None:
    if shutil.which("minio") is None:
        pytest.skip("minio is not installed")
    certificates = create_certificates(tmp_path)
    with S3Server(tmp_path, certificates) as secured:
        with pytest.raises(ConnectError, match=r"InvalidCertificate.*ssl\.truststore\.location"):
            SinkDriver(S3SinkConnector, secured.keys, timeout_ms=60_000)
        saved = tmp_path / "saved.pem"  # with a byte order mark, and a comment in another encoding
        saved.write_bytes(certificates.authority.read_text().encode("utf-8-sig") + b"# Espa\xf1a\n")
        keys = secured.keys | role_at(secured.url) | {"ssl.truststore.location": str(saved)}
        with SinkDriver(S3SinkConnector, keys, timeout_ms=60_000) as sink:
            sink.write(7)
            sink.commit()
    assert list(tmp_path.glob("minio/archive/topics/test/*/*"))


def test_the_documented_example_archives_a_quiet_topic(deployment: Deployment, server: S3Server) -> None:
    properties, path = (block.text for block in blocks(ROOT / "docs/connectors/object-storage.md"))
    lines = properties.replace("http://localhost:9000", server.url).splitlines()
    keys, value = dict(line.split("=", 1) for line in lines), b'{"time":"2026-01-02T03:04:05Z","bpm":72}'
    deployment.kafka.produce("pulse", value)
    deployment.worker.put(keys.pop("name"), keys.pop("connector.class"), **keys)
    deployment.worker.expect(lambda: server.paths("topics/pulse"), equals=[path.strip()])
    assert server.lines("topics/pulse") == [value]
    assert SECRET not in deployment.worker.log


@pytest.mark.slow
def test_plain_json_is_written_as_parquet_and_invalid_records_become_dead_letters(
    deployment: Deployment, server: S3Server
) -> None:
    topic, failed = deployment.kafka.topic(), deployment.kafka.topic()
    deployment.kafka.produce(topic, b'{"bpm":71}', b"private", None, b'{"bpm":72}')
    keys = {
        "format.class": "io.confluent.connect.s3.format.parquet.ParquetFormat",
        "value.converter": JSON,
        "value.converter.schemas.enable": "true",
        "value.converter.schema.content": '{"type":"struct","fields":[{"field":"bpm","type":"int32"}]}',
        "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": failed,
    }
    deployment.worker.put(topic, "S3SinkConnector", topics=topic, flush_size=2, **server.keys, **keys)
    (path,) = deployment.worker.expect(lambda: server.paths(f"topics/{topic}"))
    assert parquet.read_table(BytesIO(server.bucket.get(path).bytes())).to_pydict() == {"bpm": [71, 72]}
    assert [each.value for each in deployment.kafka.read(failed)] == [b"private", None]
    assert "private" not in deployment.worker.log


@pytest.mark.slow
def test_a_recreated_topic_does_not_overwrite_objects(deployment: Deployment, server: S3Server) -> None:
    topic = deployment.kafka.topic()
    deployment.kafka.produce(topic, b"1", b"2", b"3")
    deployment.worker.put(topic, "S3SinkConnector", topics=topic, flush_size=1, **server.keys, **PLAIN_JSON)
    deployment.worker.expect(lambda: len(server.paths(f"topics/{topic}")), equals=3)
    with Admin(bootstrap_servers=deployment.node.bootstrap) as admin:
        admin.delete_topics([topic])
    deployment.kafka.produce(topic, b"4")
    deployment.worker.expect(lambda: "deleted and recreated" in deployment.worker.log)
    assert server.lines(f"topics/{topic}") == [b"1", b"2", b"3"]
    deployment.worker.request("DELETE", f"/connectors/{topic}")


@pytest.mark.slow
@pytest.mark.parametrize("outage", OUTAGES)
def test_each_record_is_stored_in_exactly_one_object(
    deployment: Deployment, server: S3Server, outage: str
) -> None:
    """Folders and objects depend on the clock, so a second attempt would not replace those of the first."""
    topic, sent = deployment.kafka.topic(2), [b"%d" % each for each in range(30_000)]
    for partition in range(2):
        deployment.kafka.produce(topic, *sent[partition::2], partition=partition)
    keys = server.keys | {
        "store.url": f"http://127.0.0.1:{deployment.through_network(server.port)}",
        "partitioner.class": "io.confluent.connect.storage.partitioner.TimeBasedPartitioner",
        "timestamp.extractor": "Wallclock",
        "path.format": "HH/mm",
        "partition.duration.ms": "60000",
        "rotate.schedule.interval.ms": "100",
        "flush.size": "333",
        "tasks.max": "2",
    }
    deployment.worker.put(topic, "S3SinkConnector", topics=topic, **keys, **PLAIN_JSON)
    folder = f"topics/{topic}"
    deployment.worker.expect(lambda: server.paths(folder))
    assert len(server.lines(folder)) < len(sent), "the outage must meet the sink at work"
    deployment.interrupt(outage, server)
    for partition in range(2):
        sent.append(b"%d" % len(sent))
        deployment.kafka.produce(topic, sent[-1], partition=partition)
    deployment.worker.expect(lambda: set(sent[-2:]) <= set(server.lines(folder)))
    assert sorted(server.lines(folder), key=int) == sent
    deployment.worker.request("DELETE", f"/connectors/{topic}")
