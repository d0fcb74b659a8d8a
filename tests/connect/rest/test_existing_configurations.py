"""Tests that each setting of a connector we replace is applied, warned about, or rejected with a fix."""

import asyncio
import re

import pytest

from ottla.connect import ConfigException
from ottla.connect.connectors.generator import GeneratorSource
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.rest.validation import validate
from ottla.connect.tasks.runner import create_runner
from ottla.testing import SourceDriver
from tests.connect.rest.test_validation import errors_of, validated
from tests.connect.tasks.running import Storage, worker_config

BASES = {
    "capture": "Postgres topic.prefix=a database.hostname=h database.user=u database.dbname=d",
    "source": "JdbcSource connection.url=jdbc:mysql://h/lab mode=bulk",
    "sink": "JdbcSink connection.url=jdbc:postgresql://h/lab topics=a",
    "s3": "S3Sink s3.bucket.name=b topics=a",
    "http": "HttpSink http.api.url=https://h topics=a",
    "mqtt": "MqttSource mqtt.server.uri=tcp://h mqtt.topics=a",
    "webhook": "WebhookSource topic=a port=1",
    "json": "FileStreamSink topics=a value.converter=JsonSchemaConverter "
    "value.converter.schema.registry.url=http://h",
    "outbox": "FileStreamSink topics=a transforms=t transforms.t.type=EventRouter",
    "unwrap": "FileStreamSink topics=a transforms=t transforms.t.type=ExtractNewRecordState",
    "helpers": "FileStreamSink topics=a transforms=t transforms.t.type=ReplaceField$Value "
    "value.converter=AvroConverter value.converter.schema.registry.url=http://h",
}
APPLIED = {
    "json": "value.converter.object.additional.properties=true",
    "capture": "table.include.list=a column.exclude.list=b column.mask.with.3.chars=c "
    "config.action.reload=none",
    "source": "catalog.pattern=lab dialect.name=MySqlDatabaseDialect "
    "connection.url=jdbc:mysql://h/lab?useSSL=true",
    "s3": "store.kafka.keys=true store.kafka.headers=true behavior.on.null.values=write s3.ssea.name=AES256",
    "http": "reporter.bootstrap.servers=k:1 reporter.producer.acks=1 behavior.on.error=log "
    "https.ssl.key.password=p",
    "helpers": "transforms.t.exclude=a value.converter.schema.registry.basic.auth.user.info=a:b",
}
HARMLESS = {
    "capture": """poll.interval.ms=1 max.queue.size=1 database.history.producer.ssl.key.password=p
        database.server.id=1 include.schema.changes=true slot.drop.on.stop=FALSE snapshot.fetch.size=1
        provide.transaction.metadata=false heartbeat.action.query= errors.max.retries=1 topic.delimiter=.""",
    "source": "_comment=a #mode=b connection.attempts=1 quote.sql.identifiers=never topics=a query.suffix=",
    "sink": "max.retries=1 retry.backoff.ms=1 poll.interval.ms=1 table.types=TABLE plugin.version=1",
    "s3": "schema.generator.class=a s3.part.retries=1 locale=en path.format=YYYY s3.object.tagging=false",
    "http": "confluent.topic.ssl.key.password=p https.ssl.truststore.type=JKS http.connect.timeout.ms=1",
    "mqtt": "confluent.license= confluent.topic.replication.factor=1 records.buffer.queue.size=1",
    "helpers": "value.converter.schemas.enable=false key.converter.schemas.enable=false transforms.u.field=A",
}
REFUSED = [
    ("capture", "slot.drop.on.stop=true", "pg_drop_replication_slot"),
    ("capture", "provide.transaction.metadata=true", "workers.md"),
    ("capture", "database.sslfactory=a", "database.sslmode"),
    ("capture", "plugin.name=wal2json", "needs a publication"),
    ("capture", "table.include.lst=a", "Did you mean table.include.list"),
    ("capture", "column.blacklist=a", "column.exclude.list"),
    ("helpers", "transforms.t.blacklist=a", "exclude"),
    ("capture", "colum.mask.with.3.chars=a", "Did you mean column.mask.with.3.chars"),
    ("capture", "column.mask.with.3.char=a", "column.mask.with.N.chars"),
    ("capture", "column.mask.hash.CRC.with.salt.a=a", "SHA-256"),
    ("capture", "column.exclude=a", "column.exclude.list"),
    ("source", "query.suffix=a", "batch.max.rows"),
    ("source", "catalog.pattern=other", "connection.url"),
    ("source", "connection.useSSL=true", "sslmode=verify-full"),
    ("source", "connection.url=jdbc:oracle:thin:@h", "workers.md"),
    ("source", "column.mask.with.3.chars=a", "MaskField"),
    ("sink", "connection.url=jdbc:postgresql://h/lab?useSSL=true", "sslmode=verify-full"),
    ("sink", "connection.url=jdbc:sqlserver://h;databaseName=a", "workers.md"),
    ("sink", "consumer.overide.group.id=a", "Did you mean consumer.override.group.id"),
    ("s3", "s3.sse.customer.key=hush", "s3.ssea.name"),
    ("http", "regex.patterns=a", "MaskField"),
    ("http", "reporter.result.topic.name=a", "not used for anything else"),
    ("mqtt", "ssl.truststore.location=a", "mqtt.ssl.trust.store.path"),
    ("webhook", "auth.type=BASIC", "bearer.token"),
    ("helpers", "transforms.t.exlude=a", "Did you mean transforms.t.exclude"),
    ("helpers", "value.converter.use.schema.id=3", "use.latest.version"),
]


def parsed(text: str) -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in text.split())


def errors(base: str, text: str) -> dict[str, list[str]]:
    return errors_of(validated(parsed(f"name=lab connector.class={BASES[base]} {text}")))


@pytest.mark.parametrize("base", APPLIED)
def test_applied_settings_cause_no_warning(base: str, caplog: pytest.LogCaptureFixture) -> None:
    assert not errors(base, APPLIED[base])
    assert not caplog.messages


@pytest.mark.parametrize("base", HARMLESS)
def test_one_warning_lists_all_harmless_settings(base: str, caplog: pytest.LogCaptureFixture) -> None:
    assert not errors(base, HARMLESS[base])
    assert caplog.messages == [f"The connector lab ignores these settings: {sorted(parsed(HARMLESS[base]))}"]


@pytest.mark.parametrize(("base", "entry", "remedy"), REFUSED)
def test_a_setting_that_would_change_the_result_is_rejected_with_a_fix(
    base: str, entry: str, remedy: str
) -> None:
    key = entry.partition("=")[0].replace(".salt.a", ".salt.[hidden]")
    assert remedy in errors(base, entry)[key][0]


@pytest.mark.parametrize("entry", ["column.mask.with.3.chars=a", "column.exclude.list=a"])
@pytest.mark.parametrize("tables", ["", "table.include.list=.*", "table.include.list=public.a,public.b.+"])
def test_excluding_a_column_requires_a_table_include_list(entry: str, tables: str) -> None:
    assert "table.include.list" in str(errors("capture", f"{entry} {tables}"))


def test_a_setting_overrides_its_alternative_name(caplog: pytest.LogCaptureFixture) -> None:
    assert not errors("http", "ssl.cipher.suites=a https.ssl.cipher.suites=b")
    assert "['https.ssl.cipher.suites']" in caplog.text


OBSOLETE = [
    ("capture", "database.server.name", "topic.prefix"),
    *(
        ("capture", f"{kind}.{old}", f"{kind}.{new}.list")
        for kind in ("schema", "table", "column")
        for old, new in (("whitelist", "include"), ("blacklist", "exclude"))
    ),
    ("capture", "sanitize.field.names", "field.name.adjustment.mode"),
    ("capture", "toasted.value.placeholder", "unavailable.value.placeholder"),
    ("outbox", "transforms.t.table.field.event.payload.id", "table.field.event.key"),
    ("outbox", "transforms.t.debezium.op.invalid.behavior", "table.op.invalid.behavior"),
    ("unwrap", "transforms.t.delete.handling.mode", "delete.tombstone.handling.mode"),
    ("unwrap", "transforms.t.drop.tombstones", "delete.tombstone.handling.mode"),
    ("helpers", "transforms.t.blacklist", "exclude"),
    ("helpers", "transforms.t.whitelist", "include"),
]


def start_stored(base: str, text: str) -> None:
    """Create a task from a configuration that a Java worker or an earlier release has stored."""
    properties = parsed(f"name=lab connector.class={BASES[base]} task.class=a.Task {text}")
    create_runner(TaskSpec(TaskId("lab", 0), 1, properties), worker_config(), Storage())


@pytest.mark.parametrize(
    ("base", "entry", "remedy"),
    [
        *REFUSED,
        *((base, f"{key}=a", f"Use {current} instead") for base, key, current in OBSOLETE),
        ("helpers", "transforms.mask.type=MaskField$Value", "would never run"),
    ],
)
def test_a_rejected_setting_in_a_stored_configuration_stops_the_task(
    base: str, entry: str, remedy: str
) -> None:
    with pytest.raises(ConfigException, match=re.escape(remedy)):
        start_stored(base, entry)


@pytest.mark.parametrize(("base", "text"), [*APPLIED.items(), *HARMLESS.items()])
def test_a_stored_configuration_without_rejected_settings_starts_silently(
    base: str, text: str, caplog: pytest.LogCaptureFixture
) -> None:
    start_stored(base, text)
    assert not caplog.messages


def test_reporter_clients_can_read_only_allowed_files() -> None:
    assert "allowed.paths" in str(errors("http", "reporter.producer.ssl.keystore.location=/etc/key"))


def test_the_error_for_a_java_connector_explains_how_to_run_it() -> None:
    given = {"name": "a", "connector.class": "io.debezium.connector.mysql.MySqlConnector"}
    assert "workers.md" in str(asyncio.run(validate(worker_config(), given, [])))


def test_a_test_driver_detects_a_misspelled_setting() -> None:
    with pytest.raises(ConfigException, match=r"Did you mean errors\.tolerance"):
        SourceDriver(GeneratorSource, {"topic": "a", "errors.tolerence": "all"})
