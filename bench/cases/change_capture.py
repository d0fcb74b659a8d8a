"""Change capture from PostgreSQL, beside Debezium in a warm worker of Apache Kafka."""

import itertools

from tests.support.paths import ROOT
from tests.support.postgres import Postgres, postgres_server
from tests.system.connect.worker_process import distributed
from tests.system.connectors.debezium_cases import CONNECTOR

from bench.cases.case import case
from bench.cases.connect import TUNING, Worker, new_worker
from bench.contenders import Contender
from bench.figures import CONNECTOR_RATE, LIBRARY_RATE, SHARE_OF_LIBRARY, Figures
from bench.warm_up import when_warm
from ottla.client.blocking import Consumer

_ROWS = 100_000
_NOTE = "7" * 80
_PLAIN_JSON = {
    "key.converter": "JsonConverter",
    "key.converter.schemas.enable": "false",
    "value.converter": "JsonConverter",
    "value.converter.schemas.enable": "false",
}


def _cpu_s(worker: Worker, server: Postgres, scale: float) -> float:
    """Return the CPU time that a warm worker needs to capture the rows of one measurement."""
    database = server.database()
    count = int(_ROWS * scale)
    database.execute("create table results (id bigint primary key, bpm int, note text)")

    def capture_rows(first: int, last: int) -> None:
        database.execute(f"insert into results select generate_series({first}, {last}), 72, '{_NOTE}'")
        topic = f"{database.name}.public.results"
        with Consumer(topic, bootstrap_servers=worker.bootstrap) as consumer:
            next(record for record in consumer if record.offset == last)

    settings = database.capture_keys() | _PLAIN_JSON | {"plugin.name": "pgoutput", "slot.name": database.name}
    worker.put("capture", CONNECTOR, topic_prefix=database.name, **settings)
    capture_rows(0, 0)
    firsts = itertools.count(1, count)

    def measure() -> float:
        first = next(firsts)
        before_s = worker.cpu_s
        capture_rows(first, first + count - 1)
        return worker.cpu_s - before_s

    return when_warm(measure, lambda: worker.pids, scale)


@case("change capture, beside Debezium", (Contender,))
def capture(contender: Contender) -> Figures:
    """Measure rows per second of CPU time. Debezium's figure is that of the library."""
    count = int(_ROWS * contender.scale)
    with postgres_server() as server, new_worker(contender) as worker:
        connector_s = _cpu_s(worker.start(), server, contender.scale)
        plugins = worker.directory / "plugins"
        plugins.mkdir()
        (plugins / "debezium").symlink_to(ROOT / "build/peers/debezium")
        settings = distributed("java") | TUNING | {"plugin.path": str(plugins)}
        with Worker(worker.directory, worker.bootstrap, settings, is_java=True) as java:
            debezium_s = _cpu_s(java.start(), server, contender.scale)
    return {
        CONNECTOR_RATE: count / connector_s,
        SHARE_OF_LIBRARY: debezium_s / connector_s,
        LIBRARY_RATE: count / debezium_s,
    }


CASES = [capture]
