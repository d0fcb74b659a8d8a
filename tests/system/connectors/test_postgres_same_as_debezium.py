"""Tests that our connector captures the same changes as Debezium. Both records and schemas are compared."""

import json
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ottla.client.blocking import Admin
from ottla.testing import Kafka
from tests.support.oracle.apache_kafka import PREVIOUS
from tests.support.paths import ROOT
from tests.support.postgres import Database, Postgres
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.connectors.debezium_cases import BEFORE, CASES, CHANGES, CONNECTOR, LAST_RECORDS
from tests.system.connectors.deployment import deployed
from tests.system.connectors.test_postgres import drop_slots

pytestmark = [pytest.mark.slow, pytest.mark.needs("postgres", f"kafka-{PREVIOUS}", "peer-debezium")]
Topics = dict[str, list[dict[str, Any]]]
_JSON = "org.apache.kafka.connect.json.JsonConverter"
_STREAMING = "select count(*) from pg_stat_replication where state = 'streaming'"


def start(worker: WorkerProcess, database: Database, side: str) -> None:
    """The last transformation gives the topics of each side their own names."""
    for name, keys in CASES.items():
        config = {**database.capture_keys(), **keys, "topic.prefix": name, "slot.name": f"{side}_{name}"}
        config |= {
            "value.converter.replace.null.with.default": "false",
            "transforms": "t,side" if "transforms" in keys else "side",
            "transforms.side.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.side.regex": ".*",
            "transforms.side.replacement": f"{side}.$0",
        }
        worker.put(
            name, CONNECTOR, key_converter=_JSON, value_converter=_JSON, plugin_name="pgoutput", **config
        )


def captured(kafka: Kafka, side: str) -> Topics:
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        topics = sorted(each.name for each in admin.list_topics() if each.name.startswith(f"{side}."))
    return {
        topic.removeprefix(f"{side}."): [
            {
                "key": json.loads(each.key or b"null"),
                "value": json.loads(each.value or b"null"),
                "headers": [(name, (data or b"").decode()) for name, data in each.headers],
            }
            for each in kafka.read(topic)
        ]
        for topic in topics
    }


def java_worker(directory: Path, bootstrap: str) -> WorkerProcess:
    plugins = directory / "plugins"
    plugins.mkdir()
    (plugins / "debezium").symlink_to(ROOT / "build/peers/debezium")
    return WorkerProcess(
        directory, bootstrap, distributed("java") | {"plugin.path": str(plugins)}, is_java=True
    )


def without_differences(node: Any) -> Any:
    """Remove times and versions, and the differences that docs/connectors/cdc.md lists."""
    if isinstance(node, list | tuple):
        return [
            without_differences(each) for each in node if "__debezium.context.runId" not in str(each)[:30]
        ]
    if not isinstance(node, dict):
        return node
    node = {key: without_differences(each) for key, each in node.items()}
    if "source" in node and "op" in node:
        source = node["source"]
        source["snapshot"] = source["snapshot"] or "false"  # the default of its schema
        varying = ["version"]
        if node["op"] == "r":  # each side has its own snapshot, with its own order of tables
            varying += ["ts_ms", "ts_us", "ts_ns", "txId", "lsn", "sequence"]
            source["snapshot"] = source["snapshot"] == "true"
        else:  # the commit before it may be that of a transaction which only one side has seen
            source["sequence"] = json.loads(source["sequence"])[1]
        source |= {key: type(source[key]) for key in varying}
        node |= {key: type(node[key]) for key in ("ts_ms", "ts_us", "ts_ns")}
    if node.get("optional"):
        node.pop("default", None)
    if node.get("type") == "array":
        node["items"]["optional"] = True
    if str(node.get("name")).startswith("payload"):
        node["fields"].sort(key=str)
    return node


@pytest.fixture(scope="module")
def sides(tmp_path_factory: pytest.TempPathFactory, postgres: Postgres) -> Iterator[tuple[Topics, Topics]]:
    directory, database = tmp_path_factory.mktemp("debezium"), postgres.database()
    database.execute(BEFORE)
    database.execute("create publication dbz_publication for all tables")
    with deployed(directory) as deployment, java_worker(directory, deployment.node.bootstrap) as java:
        kafka, workers = deployment.kafka, {"java": java.start(), "ours": deployment.worker}
        for side, worker in workers.items():
            start(worker, database, side)
        deployment.worker.expect(lambda: database.execute(_STREAMING), equals=[(2 * len(CASES),)])
        for statements in CHANGES:
            database.execute(statements)
        for side, worker in workers.items():
            for topic, count in LAST_RECORDS.items():
                worker.expect(partial(has_records, kafka, f"{side}.{topic}", count))
        yield captured(kafka, "ours"), captured(kafka, "java")
    drop_slots(database)  # their names are unique in the server, and this fixture may run again


def has_records(kafka: Kafka, topic: str, count: int) -> bool:
    with suppress(TimeoutError):
        return bool(kafka.read(topic, count, timeout_ms=1_000))
    return False


def test_topics_match_debezium(sides: tuple[Topics, Topics]) -> None:
    ours, theirs = sides
    assert ours.keys() == theirs.keys()


@pytest.mark.parametrize("case", CASES)
def test_records_match_debezium(sides: tuple[Topics, Topics], case: str) -> None:
    ours, theirs = (
        without_differences({k: v for k, v in each.items() if k.startswith(case)}) for each in sides
    )
    assert theirs
    found = "\n".join(differences(ours, theirs))
    assert not found, found


def differences(ours: Any, theirs: Any, path: str = "") -> Iterator[str]:
    if isinstance(ours, dict) and isinstance(theirs, dict) and ours.keys() == theirs.keys():
        for key in ours:
            yield from differences(ours[key], theirs[key], f"{path}/{key}")
    elif isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        for at, (one, other) in enumerate(zip(ours, theirs, strict=True)):
            yield from differences(one, other, f"{path}/{at}")
    elif ours != theirs:
        yield f"{path}: {str(ours)[:150]} instead of {str(theirs)[:150]}"
