"""Tests that kill registries and brokers while schemas are being registered."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from http.client import HTTPConnection, HTTPException
from itertools import count
from pathlib import Path
from random import Random
from threading import Event

import pytest

from ottla.client.blocking import Producer
from ottla.schemas.schema import Version
from ottla.schemas.subjects.records import version_record
from ottla.testing import broker_process
from tests.registry.test_rest import register
from tests.schemas.test_avro import record
from tests.support.http_calls import call
from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until
from tests.system.registry.registry_process import RegistryProcess

BROKERS = {"transaction.state.log.num.partitions": "1", "min.insync.replicas": "2"}


def test_reads_continue_during_a_kafka_outage_and_never_report_an_id_as_missing(tmp_path: Path) -> None:
    with (
        ottla_node(tmp_path, overrides=["transaction.state.log.num.partitions=1"]) as node,
        RegistryProcess(tmp_path, node.bootstrap, "kafkastore.timeout.ms=1000") as registry,
    ):
        url = registry.url
        wait_until(lambda: register(url, "s", "int").get("id"))
        node.kill()
        assert [call(url + each).status for each in ("/schemas/ids/1", "/subjects", "/schemas/ids/2")] == [
            200,
            200,
            500,
        ]
        assert [register(url, "s", "int")["id"], register(url, "s", "long")["error_code"]] == [1, 50002]
        node.start()
        assert wait_until(lambda: register(url, "s", "long").get("id")) == 2


@pytest.mark.slow
def test_killing_any_process_never_reuses_an_id_or_loses_a_schema(tmp_path: Path) -> None:
    acknowledged: dict[int, int] = {}
    numbers: Iterator[int] = count()
    is_over, random = Event(), Random(1)
    with ExitStack() as stack:
        cluster = stack.enter_context(our_cluster(tmp_path, combined=3, properties=BROKERS))
        registries = [stack.enter_context(RegistryProcess(tmp_path, cluster.bootstrap)) for _ in range(3)]

        def write(registry: RegistryProcess) -> None:
            while not is_over.wait(0.01):
                with suppress(OSError, HTTPException, KeyError):
                    number = next(numbers)
                    acknowledged[number] = register(registry.url, f"s{number}", record(f"R{number}"))["id"]

        def wait_for_progress() -> None:
            goal = len(acknowledged) + 20
            wait_until(lambda: len(acknowledged) > goal, timeout_s=180)

        with ThreadPoolExecutor(6) as pool:
            writers = [pool.submit(write, each) for each in registries * 2]
            try:
                for _ in range(12):
                    victim = random.choice([*registries, *cluster.nodes.values()])
                    wait_for_progress()
                    victim.kill()  # type: ignore[attr-defined]
                    wait_for_progress()
                    victim.start()  # type: ignore[attr-defined]
            finally:
                is_over.set()
        assert [each.result() for each in writers]
        for registry in registries:
            stored = call(f"{registry.url}/schemas").body
            assert len({each["id"] for each in stored}) == len(stored)
            assert acknowledged.items() <= {int(each["subject"][1:]): each["id"] for each in stored}.items()


@pytest.mark.slow
@pytest.mark.alone
def test_10_000_schemas_load_in_three_seconds_and_a_lookup_takes_under_1_ms(
    tmp_path: Path,
) -> None:
    with broker_process() as kafka:
        topic = kafka.topic(cleanup_policy="compact")
        with Producer(bootstrap_servers=kafka.bootstrap) as producer:
            for id_ in range(1, 10_001):
                text = json.dumps(record(f"R{id_}", **{f"field{each}": "string" for each in range(20)}))
                key, value = version_record(Version(text=text, subject=f"s{id_}", version=1, id=id_))
                producer.enqueue(topic, value, key=key)
        with RegistryProcess(tmp_path, kafka.bootstrap, f"kafkastore.topic={topic}") as registry:
            start_s, connection = registry.cpu_s(), HTTPConnection("127.0.0.1", registry.port)
            for id_ in range(1, 10_001):
                connection.request("GET", f"/schemas/ids/{id_}")
                assert f'R{id_}\\"'.encode() in connection.getresponse().read()
            connection.close()
            look_up_ms = (registry.cpu_s() - start_s) / 10
    print(f"CPU time: start {start_s:.2f} s, look-up {look_up_ms:.2f} ms")  # noqa: T201
    assert start_s < 3
    assert look_up_ms < 1
