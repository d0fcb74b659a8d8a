"""Tests for FhirSource and FhirWebhookSource."""

import json
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from random import Random

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect import ConnectError
from ottla.connect.connectors.fhir.cursor import Cursor
from ottla.connect.connectors.fhir.source import FhirSource
from ottla.connect.connectors.fhir.webhook import FhirWebhookSource
from ottla.testing import SourceDriver
from tests.connect.connectors.fhir.small_server import START_S, SmallServer, transaction
from tests.connect.connectors.http.peers import Reply, keys, posting
from tests.support.oracle.ports import free_ports


@pytest.fixture
def server() -> Iterator[SmallServer]:
    with SmallServer() as running:
        yield running


def source(server: SmallServer, **more: object) -> SourceDriver:
    config = keys(fhir_url=server.url, topic="fhir.${type}", resource_types="Patient")
    return SourceDriver(FhirSource, config | keys(page_size=2, poll_interval_ms=0, **more))


def test_the_source_reads_all_pages_and_continues_after_a_restart(server: SmallServer) -> None:
    for id_, second in enumerate([1, 1, 1, 1, 1, 2, 3]):
        server.put(id_, second)
    with source(server) as driver:
        records = driver.read(7)
        assert [(each.topic, each.key) for each in records] == [
            ("fhir.Patient", f"Patient/{n}") for n in range(7)
        ]
        server.put(0, 4)
        driver.restart()
        assert [each.key for each in driver.read(1)] == ["Patient/0"]


def test_a_change_that_commits_after_a_later_one_is_not_lost(server: SmallServer) -> None:
    server.put("later", 990)
    with source(server) as driver:
        assert driver.read() == []
        server.put("earlier", 980)
        server.now_s += 60
        assert [each.key for each in driver.read(2)] == ["Patient/earlier", "Patient/later"]


def test_no_latest_version_is_missed_or_repeated_while_pages_shift() -> None:
    for random in map(Random, range(100)):
        server, cursor, read = SmallServer(), Cursor("Patient", f"_count={random.randint(1, 4)}", {}), []
        for id_ in range(15):
            server.put(id_, random.randrange(3))
        for step in range(150):
            if step < 20 and random.random() < 0.3:
                server.put(random.randrange(15), 10 + step)
            read += [each.resource for each in cursor.read(server.search(cursor.url), START_S + 9 + step)]
            if step > 22 and not cursor.has_more:
                break
        assert not cursor.has_more
        assert {each["id"]: each for each in read} == server.patients
        assert len({(each["id"], each["meta"]["versionId"]) for each in read}) == len(read)


def test_a_server_that_does_not_sort_is_rejected() -> None:
    server = SmallServer()
    server.put(1, 1)
    server.put(2, 2)
    page = server.search("?_count=2")
    with pytest.raises(ConnectError, match="ignores _sort"):
        Cursor("Patient", "", {}).read({**page, "entry": page["entry"][::-1]}, START_S + 9)


def test_a_resource_with_a_lone_surrogate_does_not_block_the_others(server: SmallServer) -> None:
    server.put(1, 1, text="\ud83d")
    server.put(2, 2)
    config = keys(fhir_url=server.url, topic="fhir", resource_types="Patient", errors_tolerance="all")
    with SourceDriver(FhirSource, config | keys(value_converter="JsonConverter")) as driver:
        assert driver.read(1)[-1].key == "Patient/2"


def test_a_link_to_the_same_page_ends_the_search() -> None:
    cursor, page = Cursor("Task", "", {}), {"link": [{"relation": "next", "url": "http://a/Task?page=2"}]}
    for _ in range(2):
        cursor.read(page, START_S)
    assert not cursor.has_more


def test_a_last_page_with_resources_and_a_link_to_itself_ends_the_search() -> None:
    resource = {"resourceType": "Patient", "id": "1", "meta": {"lastUpdated": "2026-01-01T00:00:00Z"}}
    page = {"entry": [{"resource": resource}], "link": [{"relation": "next", "url": "Patient?page=2"}]}
    cursor = Cursor("Patient", "", {})
    changes = [each for _ in range(10) if cursor.has_more for each in cursor.read(page, 2**31)]
    assert (len(changes), cursor.has_more) == (1, False)


def test_a_webhook_deletion_becomes_a_tombstone() -> None:
    (port,) = free_ports(1)
    with (
        SourceDriver(FhirWebhookSource, keys(topic="fhir", port=port)) as driver,
        closing(HTTPConnection("127.0.0.1", port)) as connection,
    ):
        connection.request("DELETE", "/Patient/7")
        [record] = driver.read(1)
    assert (record.partition, record.key, record.value) == (0, "Patient/7", None)
    assert [header[:2] for header in record.headers] == [
        ("http.method", "DELETE"),
        ("http.path", "Patient/7"),
    ]


def test_a_deletion_during_downtime_is_read_unless_the_resource_was_recreated(server: SmallServer) -> None:
    entries = [{"request": {"method": "DELETE", "url": f"Patient/{id_}/_history/2"}} for id_ in (2, 1)]
    history = Reply(200, json.dumps({"type": "history", "entry": entries}).encode())
    server.answer = lambda call: history if "_history" in call.path else server.respond(call)
    server.put(1, 1)
    server.put(2, 2)
    with source(server) as driver:
        driver.read(2)
        del server.patients["2"]
        server.now_s += 100
        driver.restart()
        assert [(record.key, record.value) for record in driver.read(1)] == [("Patient/2", None)]


@pytest.mark.parametrize("status", [400, 403, 404, 501])
def test_a_server_without_a_history_is_only_read_if_deletions_are_turned_off(
    server: SmallServer, status: int
) -> None:
    def read_three(driver: SourceDriver) -> None:
        for id_ in range(3):
            server.put(id_, server.now_s - START_S)
            server.now_s += 100
            assert driver.read(1)[0].key == f"Patient/{id_}"

    server.answer = lambda call: Reply(status) if "_history" in call.path else server.respond(call)
    with source(server) as driver, pytest.raises(ConnectError, match=r"read\.deletions=false"):
        read_three(driver)

    server.patients.clear()
    with source(server, read_deletions=False) as driver:
        read_three(driver)


def test_a_webhook_rejects_splitting_transactions_and_their_resources_across_topics() -> None:
    (port,) = free_ports(1)
    with (
        pytest.raises(ConfigException, match="lose their order"),
        SourceDriver(FhirWebhookSource, keys(topic="fhir.${type}", port=port)),
    ):
        pass


def test_a_large_bundle_is_one_record() -> None:
    (port,) = free_ports(1)
    bundle = transaction(2, "x" * 600_000)
    with (
        SourceDriver(FhirWebhookSource, keys(topic="fhir", port=port)) as driver,
        posting(port, json.dumps(bundle).encode()) as status,
    ):
        assert ([record.value for record in driver.read(1)], status()) == ([bundle], 200)


@pytest.mark.parametrize(
    "request_", [{}, {"method": "DELETE", "url": "Patient?name="}, {"method": "GET", "url": "Patient/7"}]
)
def test_a_bundle_is_rejected_unless_every_entry_is_a_definite_write(request_: object) -> None:
    (port,) = free_ports(1)
    bundle = {"resourceType": "Bundle", "type": "batch", "entry": [{"request": request_}]}
    with (
        SourceDriver(FhirWebhookSource, keys(topic="fhir", port=port)),
        posting(port, json.dumps(bundle).encode()) as status,
    ):
        assert status() == 400
