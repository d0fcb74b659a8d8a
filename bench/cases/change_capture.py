"""Change data capture from PostgreSQL, compared with Debezium on a warmed-up Apache Kafka worker."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import astuple
from functools import partial
from pathlib import Path
from zipfile import ZipFile

from confluent_kafka import Consumer, TopicPartition
from tests.support.paths import ROOT
from tests.support.postgres import Database, postgres_server
from tests.system.connectors.debezium_cases import CONNECTOR
from tests.system.registry.apicurio import apicurio_registry
from tests.system.registry.registry_process import RegistryProcess

from bench.cases.case import Case
from bench.cases.connect import Worker, new_worker
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_PER_RECORD, Figures
from bench.harness.nodes import TIMEOUT_S
from bench.harness.results import POSTGRES
from bench.harness.warm_up import when_warm
from bench.programs.readings import CREATE_TABLE, reading

_ROWS = 10_000
_ROWS_OF_DEBEZIUM = 50_000
_TOPIC = "ward.public.readings"
_ROW = reading(0)
_INSERT = f"insert into readings select generate_series(%s::int, %s::int){', %s' * (len(astuple(_ROW)) - 1)}"
_JSON = {"": "JsonConverter", ".schemas.enable": "false"}
_APICURIO = "io.apicurio.registry.utils.converter.AvroConverter"
"""Debezium's docs suggest either this converter or Confluent's, which isn't on Maven Central."""
_DEBEZIUM_TUNING = {"max.batch.size": "8192", "max.queue.size": "32768", "poll.interval.ms": "100"}


def _capture(contender: Contender, *, is_avro: bool) -> Figures:
    return contender.enter_once(f"capture, Avro: {is_avro}", _capturing(contender, is_avro=is_avro))()


@contextmanager
def _capturing(contender: Contender, *, is_avro: bool) -> Iterator[Callable[[], Figures]]:
    """Start a database and a connector, and yield a function that measures the connector's worker."""
    captured = 0

    def measure(count: int) -> Figures:
        nonlocal captured
        before_s = worker.cpu_s
        database.execute(_INSERT, captured + 1, captured + count, *astuple(_ROW)[1:])
        captured += count
        worker.expect(partial(_end_offset, consumer), equals=captured)
        cpu_s = worker.cpu_s - before_s

        consumer.assign([TopicPartition(_TOPIC, 0, captured - 1)])
        last = consumer.poll(TIMEOUT_S)
        assert last is not None, "the last record can be read"
        assert _ROW.note.encode() in (last.value() or b""), "the last record has its row"
        consumer.unassign()
        return {CPU_PER_RECORD: cpu_s / count * 1e6}

    def measure_when_warm() -> Figures:
        count = int((_ROWS_OF_DEBEZIUM if contender.apache else _ROWS) * contender.scale)
        rows = partial(measure, count)
        return when_warm(rows, lambda: worker.pids, contender.scale, is_first=captured < count)

    with ExitStack() as stack:
        database = stack.enter_context(postgres_server()).database()
        database.execute(CREATE_TABLE)
        worker = stack.enter_context(new_worker(contender, [_TOPIC]))

        settings = database.capture_keys() | {"plugin.name": "pgoutput", "topic.prefix": "ward"}
        if worker.is_java:
            _install_debezium(worker.directory / "plugins")
            settings |= _DEBEZIUM_TUNING
        converter = stack.enter_context(_avro(worker)) if is_avro else _JSON
        for part in ("key", "value"):
            settings |= {f"{part}.converter{suffix}": text for suffix, text in converter.items()}

        worker.start()
        consumer = Consumer({"bootstrap.servers": worker.bootstrap, "group.id": "bench"})
        stack.callback(consumer.close)
        if is_avro and worker.is_java:
            settings |= _register_schemas(worker, database, settings, consumer)
            captured = 1

        worker.put("capture", CONNECTOR, **settings)
        measure(1)  # absorbs the connector's startup time
        yield measure_when_warm


@contextmanager
def _avro(worker: Worker) -> Iterator[dict[str, str]]:
    """Run the registry that the worker's Avro converter needs, and yield the converter's settings."""
    if worker.is_java:
        with apicurio_registry(worker.directory / "apicurio", TIMEOUT_S) as apis:
            yield {
                "": _APICURIO,
                ".apicurio.registry.url": f"{apis}/registry/v2",
                ".apicurio.registry.auto-register": "true",
                ".apicurio.registry.headers.enabled": "false",
                ".apicurio.registry.check-period-ms": "3600000",
            }
    else:
        with RegistryProcess(worker.directory, worker.bootstrap) as registry:
            yield {"": "AvroConverter", ".schema.registry.url": registry.url}


def _register_schemas(
    worker: Worker, database: Database, settings: dict[str, str], consumer: Consumer
) -> dict[str, str]:
    """Register the schemas by capturing one row with another connector. Return settings to reuse them.

    With auto-registration enabled, Apicurio's converter would serialize the schema for every record.
    """
    database.execute(_INSERT, 1, 1, *astuple(_ROW)[1:])
    worker.put("register", CONNECTOR, **settings, snapshot_mode="initial_only", slot_name="register")
    worker.expect(partial(_end_offset, consumer), equals=1)

    worker.request("DELETE", "/connectors/register")
    database.execute("truncate readings")
    return {
        f"{part}.converter.apicurio.registry.{name}": text
        for part in ("key", "value")
        for name, text in (("auto-register", "false"), ("find-latest", "true"))
    }


def _end_offset(consumer: Consumer) -> int:
    return consumer.get_watermark_offsets(TopicPartition(_TOPIC, 0), TIMEOUT_S)[1]


def _install_debezium(plugins: Path) -> None:
    """Install Debezium and the converter as plug-ins, adding the manifest that the converter lacks."""
    (plugins / "avro").mkdir()
    (plugins / "debezium").symlink_to(ROOT / "build/peers/debezium")
    for jar in (ROOT / "build/peers/avro-converter").glob("*.jar"):
        (plugins / "avro" / jar.name).symlink_to(jar)

    with ZipFile(plugins / "avro/manifest.jar", "w") as manifest:
        manifest.writestr("META-INF/services/org.apache.kafka.connect.storage.Converter", _APICURIO)


CASES = [
    Case("change data capture with Avro", partial(_capture, is_avro=True), needs=POSTGRES),
    Case("change data capture with JSON", partial(_capture, is_avro=False), needs=POSTGRES),
]
