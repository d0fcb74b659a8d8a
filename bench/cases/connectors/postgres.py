"""Change capture. In the place of a library stands Debezium, in a warm worker of Apache Kafka."""

from tests.support.paths import ROOT
from tests.support.postgres import Postgres, postgres_server
from tests.system.connect.worker_process import distributed
from tests.system.connectors.debezium_cases import CONNECTOR

from bench.cases.beside_library import OURS, rates, running_worker, worker_cpu_s
from bench.cases.case import case
from bench.cases.connect import Worker
from bench.cases.connectors.sql import CREATE, PLAIN_JSON, insert, wait_for_records
from bench.contenders import Contender
from bench.figures import Figures

_ROWS = 100_000


def _cpu_s(worker: Worker, server: Postgres, count: int, warm_ups: int) -> float:
    database = server.database()
    database.execute(CREATE)

    def capture(first: int, last: int) -> None:
        insert(database, first, last)
        wait_for_records(worker, f"{database.name}.public.results", last + 1)

    keys = database.capture_keys() | PLAIN_JSON | {"plugin.name": "pgoutput", "slot.name": database.name}
    keys |= {"key.converter": "JsonConverter", "key.converter.schemas.enable": "false"}
    worker.put("capture", CONNECTOR, topic_prefix=database.name, **keys)
    capture(0, 0)
    warm = 1 + warm_ups * count
    capture(1, warm)
    return worker_cpu_s(worker, lambda: capture(warm + 1, warm + count))


@case("change capture, beside Debezium", OURS)
def capture(contender: Contender) -> Figures:
    count = int(_ROWS * contender.scale)
    with postgres_server() as server, running_worker(contender) as worker:
        connector_s = _cpu_s(worker, server, count, warm_ups=0)
        plugins = worker.directory / "plugins"
        plugins.mkdir()
        (plugins / "debezium").symlink_to(ROOT / "build/peers/debezium")
        keys = distributed("java") | {"plugin.path": str(plugins), "offset.flush.interval.ms": "10000"}
        with Worker(worker.directory, worker.bootstrap, keys, is_java=True) as java:
            library_s = _cpu_s(java.start(), server, count, warm_ups=3)
    return rates(count, connector_s=connector_s, library_s=library_s)


CASES = [capture]
