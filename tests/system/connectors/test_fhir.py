"""Each patient keeps exactly their own resources. The judges are HAPI's server and client."""

import json
import signal
import subprocess
from collections.abc import Iterator
from random import Random
from typing import Any
from urllib.request import urlopen
from uuid import uuid4

import pytest

from ottla.connect.connectors.fhir.sink import FhirSink
from ottla.connect.connectors.fhir.webhook import FhirWebhookSource
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.connectors.fhir.small_server import bundle, entry, transaction
from tests.connect.connectors.http.peers import keys
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.connectors.deployment import Deployment, deployed
from tests.system.connectors.hapi_fhir import FhirClient, hapi_server, java

pytestmark = [pytest.mark.slow, pytest.mark.needs("peer-hapi-fhir")]
JSON = {"value_converter": "JsonConverter", "value_converter_schemas_enable": "false"}
MARKER = "Zzyzx"


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[FhirClient]]:
    with (
        hapi_server(tmp_path_factory.mktemp("a")) as first,
        hapi_server(tmp_path_factory.mktemp("b")) as second,
    ):
        yield [first, second]


@pytest.fixture
def origin(servers: list[FhirClient]) -> FhirClient:
    servers[0].clear()
    return servers[0]


@pytest.fixture
def target(servers: list[FhirClient]) -> FhirClient:
    servers[1].clear()
    return servers[1]


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("fhir")) as running:
        yield running


def patient(number: str, **fields: object) -> dict[str, Any]:
    identifier = {"system": "urn:mrn", "value": number}
    return {"resourceType": "Patient", "identifier": [identifier], "name": [{"family": MARKER}], **fields}


def result(text: str, subject: str, **fields: object) -> dict[str, Any]:
    return {
        "resourceType": "Observation",
        "code": {"text": text},
        "subject": {"reference": subject, "display": MARKER},
        **fields,
    }


def conditional_update(number: str) -> dict[str, object]:
    return entry(patient(number), f"Patient?identifier=urn:mrn|{number}", "PUT", fullUrl=uuid4().urn)


def matched(number: str, id_: str) -> dict[str, object]:
    """Return a request with which the sender asks for the patient with this number."""
    return bundle(conditional_update(number) | {"resource": patient(number, id=id_)})


def donor(reference: str) -> list[dict[str, object]]:
    """Return extensions with a reference, which HAPI does not index."""
    return [{"url": "https://fhir.example/donor", "valueReference": {"reference": reference}}]


def charts(server: FhirClient) -> list[tuple[str, list[str]]]:
    """Return the record number and the results of each patient. A placeholder has an empty number."""
    results = server.resources("Observation").values()
    numbers = {
        reference: resource.get("identifier", [{}])[0].get("value", "")
        for reference, resource in server.resources("Patient").items()
    }

    def describe(found: dict[str, Any]) -> str:
        donors = [extension["valueReference"]["reference"] for extension in found.get("extension", [])]
        return " from ".join([found["code"]["text"][:20], *(numbers.get(name, "nobody") for name in donors)])

    return sorted(
        (number, sorted(describe(found) for found in results if found["subject"]["reference"] == reference))
        for reference, number in numbers.items()
    )


def sink(target: FhirClient, **named: object) -> SinkDriver:
    config = keys(
        fhir_url=target.url, default_origin=uuid4().urn, behavior_on_unknown_references="placeholder"
    )
    return SinkDriver(FhirSink, config | keys(**named), timeout_ms=120_000)


def change_randomly(server: FhirClient, patients: list[str], random: Random) -> None:
    """Add results, link patients (also in cycles), move a result to another patient, and delete a patient."""
    added = [
        server.create(
            result(str(random.random()), random.choice(patients), extension=donor(patients[number % 4]))
        )
        for number in range(8)
    ]
    linked = random.sample(patients[:4], 2)
    for reference, other in zip(linked, reversed(linked), strict=True):
        link = {"other": {"reference": other}, "type": "seealso"}
        server.call("PUT", reference, server.call("GET", reference) | {"link": [link]})
    stored = server.resources("Observation")
    moved = random.choice(sorted(stored))
    server.call("PUT", moved, stored[moved] | result("moved", random.choice(patients)))
    server.call("DELETE", added[0])
    leaving = patients.pop()
    for reference, resource in server.resources("Observation").items():
        if resource["subject"]["reference"] == leaving:
            server.call("DELETE", reference)
    server.call("DELETE", leaving)


def test_each_patient_has_exactly_their_own_resources_after_a_copy_with_restarts(
    deployment: Deployment, origin: FhirClient, target: FhirClient
) -> None:
    def next_id(server: FhirClient) -> int:
        return int(server.create({"resourceType": "Device"}).partition("/")[2])

    highest = max(next_id(origin), next_id(target))
    for server in (origin, target):
        while next_id(server) <= highest:
            pass
    patients = [origin.create(patient(f"doe-{number}")) for number in range(8)]
    assert [target.create(patient(f"smith-{number}")) for number in range(8)] == patients, "the ids collide"
    for reference in patients:
        target.create(result("own", reference))
    own_charts = charts(target)
    own_resources = target.resources("Patient", "Observation")

    def expect_copy() -> None:
        wait_until(
            lambda: charts(target),
            equals=charts(origin) + own_charts,
            timeout_s=120,
            interval_s=0.5,
            details=lambda: worker.log[-2_000:],
        )

    worker = deployment.worker
    topic = deployment.kafka.topic(4)
    random = Random(1)
    change_randomly(origin, patients, random)
    reading = keys(
        resource_types="Observation,Patient",
        page_size=3,
        poll_interval_ms=300,
        timestamp_delay_interval_ms=1_500,
    )
    writing = keys(topics=topic, fhir_url=target.url, behavior_on_unknown_references="placeholder")
    worker.put("read", "FhirSource", topic=topic, fhir_url=origin.url, **reading, **JSON)
    worker.put("write", "FhirSink", **writing, **JSON)
    worker.expect(lambda: len(target.resources("Observation")) > len(own_charts))
    for stop in (signal.SIGKILL, signal.SIGTERM):
        worker.stop(stop)
        change_randomly(origin, patients, random)
        worker.start()
        expect_copy()
    assert own_resources.items() <= target.resources("Patient", "Observation").items()
    assert MARKER not in diagnostics(deployment)
    for name in ("read", "write"):
        worker.request("DELETE", f"/connectors/{name}")


def diagnostics(deployment: Deployment) -> str:
    """Return the worker's log, statuses and metrics."""
    worker = deployment.worker
    with urlopen(f"{worker.url}/metrics") as metrics:
        return f"{worker.log}{worker.request('GET', '/connectors?expand=status')}{metrics.read()}"


@pytest.mark.parametrize("exists", [True, False])
@pytest.mark.parametrize("size", [1, 600_000])
def test_a_conditional_create_makes_no_second_patient(
    deployment: Deployment, target: FhirClient, size: int, exists: bool
) -> None:
    if exists:
        target.create(patient("doe", active=True))
    before = target.resources("Patient")
    worker = deployment.worker
    topic = deployment.kafka.topic(3)
    (port,) = free_ports(1)
    worker.put(
        f"{topic}-in", "FhirWebhookSource", topic=topic, port=port, path="/fhir", origin=uuid4().urn, **JSON
    )
    worker.put(topic, "FhirSink", topics=topic, fhir_url=target.url, **JSON)
    webhook = FhirClient(port)
    worker.expect(webhook.is_ready)
    request = transaction(2)
    request["entry"][0]["resource"]["note"] = [{"text": "x" * size}]
    request["entry"][2]["resource"] = patient("doe")
    request["entry"][2]["request"]["ifNoneExist"] = "identifier=urn:mrn|doe"
    location = webhook.call("POST", "", request)["entry"][2]["response"]["location"]
    webhook.call("POST", "Observation", result("later", location))
    wait_until(
        lambda: charts(target),
        equals=[("doe", ["later", "pulse", "pulse"])],
        timeout_s=120,
        interval_s=0.5,
        details=lambda: worker.log[-2_000:],
    )
    assert before.items() <= target.resources("Patient").items()
    webhook.call("POST", "Patient", patient(MARKER, birthDate=MARKER))  # HAPI quotes it in its refusal
    worker.expect(lambda: "400" in worker.trace(topic))
    assert MARKER not in diagnostics(deployment)
    for name in (topic, f"{topic}-in"):
        worker.request("DELETE", f"/connectors/{name}")


@pytest.mark.parametrize("exists", [True, False])
@pytest.mark.parametrize("order", [1, -1])
def test_a_result_follows_its_patient_and_not_the_id(target: FhirClient, order: int, exists: bool) -> None:
    smith = target.create(patient("smith"))
    if exists:
        target.create(patient("doe"))
    with sink(target) as driver:
        driver.write(*[matched("doe", smith.partition("/")[2]), result("potassium", smith)][::order])
    assert charts(target) == [("doe", ["potassium"]), ("smith", [])]


@pytest.mark.parametrize("exists", [True, False])
def test_a_reference_that_the_server_does_not_index_follows_its_patient(
    target: FhirClient, exists: bool
) -> None:
    if exists:
        target.create(patient("doe"))
    with sink(target, behavior_on_null_values="delete") as driver:
        driver.write(patient("smith", id="4"))
        driver.write(*(result("graft", "Patient/4", id=id_, extension=donor("Patient/5")) for id_ in "123"))
        driver.write(result("corrected", "Patient/4", id="2"), None, key="Observation/3")
        driver.write(matched("doe", "5"))
    assert charts(target) == [("doe", []), ("smith", ["corrected", "graft from doe"])]
    assert len(target.resources("Basic")) == int(exists), "only the alias stays"


def test_a_match_in_a_partly_refused_batch_gets_its_later_results(target: FhirClient) -> None:
    target.create(patient("doe"))
    refused = entry(result("sodium", "Patient?identifier=urn:mrn|unknown"), "Observation")
    batch = bundle(conditional_update("doe") | {"resource": patient("doe", id="5")}, refused) | {
        "type": "batch"
    }
    with sink(target, errors_tolerance="all") as driver:
        driver.write(batch, result("potassium", "Patient/5"))
    assert (driver.failed_offsets, charts(target)) == ([0], [("doe", ["potassium"])])


@pytest.mark.parametrize("order", [1, -1])
def test_what_a_transaction_deletes_is_no_match_for_its_conditional_create(
    target: FhirClient, order: int
) -> None:
    target.create(patient("doe"))
    condition = "Patient?identifier=urn:mrn|doe"
    entries: list[dict[str, object]] = [
        {"request": {"method": "DELETE", "url": condition}},
        {
            "resource": patient("doe"),
            "request": {"method": "POST", "url": "Patient", "ifNoneExist": condition},
        },
    ]
    with sink(target) as driver:
        driver.write(bundle(*entries[::order]))
        assert charts(target) == [("doe", [])]
        driver.restart()
        driver.write()
    assert charts(target) == [("doe", [])]


def test_a_transaction_that_replaces_several_pages_of_results_keeps_what_it_writes(
    target: FhirClient,
) -> None:
    def update(text: str, id_: str) -> dict[str, object]:
        return entry(result(text, "Patient/5", id=id_), f"Observation/{id_}", "PUT")

    with sink(target) as driver:
        driver.write(patient("doe", id="5"), bundle(*(update("old", str(number)) for number in range(25))))
        driver.write(
            bundle(
                update("new", "0"), {"request": {"method": "DELETE", "url": "Observation?subject=Patient/5"}}
            )
        )
    assert charts(target) == [("doe", ["new"])]


def test_repeats_change_nothing(target: FhirClient) -> None:
    with sink(target, errors_tolerance="all") as driver:
        driver.write(matched("1", "1"), patient("1,2 &ü"), patient("3", birthDate="private"), transaction(3))
        driver.restart()
        driver.write(patient("1", id="1", active=True))
    stored = target.resources("Patient", "Observation").values()
    assert sorted(resource["meta"]["versionId"] for resource in stored) == ["1"] * 5 + ["2"]
    assert set(driver.failed_offsets) == {2}


@pytest.mark.parametrize("is_result_late", [True, False])
def test_the_deletion_of_a_patient_may_overtake_their_results(
    target: FhirClient, is_result_late: bool
) -> None:
    with sink(target, behavior_on_null_values="delete") as driver:
        driver.write(patient("doe", id="5"))
        steps = [result("potassium", "Patient/5", id="6"), None]
        driver.write(*steps[:: -1 if is_result_late else 1], key="Patient/5")
        assert charts(target) == [("", ["potassium"])]
        driver.write(None, key="Observation/6")
    assert charts(target) == []


def test_a_patient_of_the_target_is_neither_deleted_nor_turned_into_another(target: FhirClient) -> None:
    target.create(patient("smith"))
    with sink(target, behavior_on_null_values="delete", errors_tolerance="all") as driver:
        driver.write(matched("smith", "5"), matched("doe", "5"), None, key="Patient/5")
    assert (driver.failed_offsets, charts(target)) == ([1], [("smith", [])])


def test_a_patient_that_another_origin_has_matched_is_not_deleted(target: FhirClient) -> None:
    name = uuid4().urn
    with (
        sink(target, default_origin=f"{name}:north", behavior_on_null_values="delete") as first,
        sink(target, default_origin=f"{name}:south") as second,
    ):
        first.write(patient("doe", id="5"))
        second.write(matched("doe", "9"), result("potassium", "Patient/9"))
        first.write(None, key="Patient/5")
        first.write(bundle({"request": {"method": "DELETE", "url": "Patient/5"}}))
    assert charts(target) == [("doe", ["potassium"])]


def test_a_condition_of_the_same_origin_does_not_prevent_a_deletion(target: FhirClient) -> None:
    with sink(target, behavior_on_null_values="delete") as driver:
        driver.write(patient("doe", id="5"), matched("doe", "9"))
        driver.write(None, key="Patient/5")
    assert charts(target) == []


def test_merged_patients_and_corrected_numbers_keep_their_own_results(target: FhirClient) -> None:
    numbers = [{"system": "urn:mrn", "value": "M1"}, {"system": "urn:mrn", "value": "M2", "use": "old"}]
    link = {"other": {"reference": "Patient/1"}, "type": "replaced-by"}
    with sink(target, behavior_on_unknown_references="wait") as driver:
        driver.write(result("potassium", "Patient/1"), result("sodium", "Patient/3"))
        assert charts(target) == []
        driver.write(
            patient("M1", id="1", identifier=numbers), patient("M2", id="2", active=False, link=[link])
        )
        driver.write(patient("M1", id="3"), patient("M3", id="3"))
        driver.write()
    assert charts(target) == [("M1", ["potassium"]), ("M2", []), ("M3", ["sodium"])]


def test_a_running_sink_reads_on_to_the_patient_and_names_the_setting_if_none_arrives(
    deployment: Deployment, target: FhirClient
) -> None:
    worker = deployment.worker
    topic = deployment.kafka.topic(1)
    values = [result("potassium", "Patient/1"), result("sodium", "Patient/2"), patient("doe", id="1")]
    deployment.kafka.produce(topic, *(json.dumps(value).encode() for value in values))
    worker.put(topic, "FhirSink", topics=topic, fhir_url=target.url, default_origin=uuid4().urn, **JSON)
    wait_until(lambda: charts(target), equals=[("doe", ["potassium"])], timeout_s=120, interval_s=0.5)
    worker.expect(lambda: "behavior.on.unknown.references" in str(worker.request("GET", "/ottla/overview")))
    worker.request("DELETE", f"/connectors/{topic}")


@pytest.mark.parametrize("exists", [True, False])
@pytest.mark.parametrize("deletion", [None, bundle({"request": {"method": "DELETE", "url": "Patient/9"}})])
def test_the_id_of_a_later_conditional_update_deletes_a_copy_but_no_patient_of_the_target(
    target: FhirClient, deletion: object, exists: bool
) -> None:
    if exists:
        target.create(patient("doe"))
    before = charts(target)
    with sink(target, behavior_on_null_values="delete") as driver:
        for id_ in "59":
            driver.write(bundle(conditional_update("doe") | {"resource": patient("doe", id=id_)}))
        driver.write(patient("doe", id="9", active=True), deletion, key="Patient/9")
    assert charts(target) == before


def test_a_patient_is_matched_again_after_the_target_has_deleted_the_match(target: FhirClient) -> None:
    match = target.create(patient("doe"))
    with sink(target) as driver:
        driver.write(matched("doe", "5"))
        target.call("DELETE", match)
        target.create(patient("doe"))
        driver.write(matched("doe", "5"), result("potassium", "Patient/5"))
    assert charts(target) == [("doe", ["potassium"])]


@pytest.mark.parametrize("count", [1, 2])
def test_a_transaction_with_equal_conditions_has_the_same_effect_as_without_the_sink(
    origin: FhirClient, target: FhirClient, count: int
) -> None:
    potassium = entry(result("potassium", "Patient?identifier=urn:mrn|doe"), "Observation")
    request = bundle(potassium, *(conditional_update("doe") for _ in range(count)))
    origin.call("POST", "", request)
    with sink(target) as driver:
        driver.write(request)
    assert charts(target) == charts(origin) == [("doe", ["potassium"])]


def test_conditional_updates_keep_their_order_in_a_topic_with_several_partitions(
    deployment: Deployment, target: FhirClient
) -> None:
    worker = deployment.worker
    topic = deployment.kafka.topic(4)
    (port,) = free_ports(1)
    worker.put(f"{topic}-in", "FhirWebhookSource", topic=topic, port=port, path="/fhir", **JSON)
    webhook = FhirClient(port)
    worker.expect(webhook.is_ready)
    years = [str(year) for year in range(1990, 2000)]
    for year in years:
        webhook.call("PUT", "Patient?identifier=urn:mrn%7Cdoe", patient("doe", birthDate=year))
    worker.put(topic, "FhirSink", topics=topic, fhir_url=target.url, **JSON)

    def history() -> list[str]:
        return [
            version["resource"]["birthDate"]
            for reference in target.resources("Patient")
            for version in reversed(target.call("GET", f"{reference}/_history?_count=50")["entry"])
        ]

    wait_until(  # Not for the history, whose length HAPI caches for a minute
        lambda: [found["meta"]["versionId"] for found in target.resources("Patient").values()],
        equals=[str(len(years))],
        timeout_s=120,
        interval_s=0.5,
    )
    assert history() == years
    for name in (topic, f"{topic}-in"):
        worker.request("DELETE", f"/connectors/{name}")


def test_the_client_of_hapi_writes_to_the_webhook() -> None:
    (port,) = free_ports(1)
    command = java("HapiFhirClient.java", f"http://127.0.0.1:{port}")
    with (
        SourceDriver(
            FhirWebhookSource, keys(topic="t", port=port, bundle_split="always"), timeout_ms=300_000
        ) as source,
        subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as client,
    ):
        records = [source.read(1)[0] for _ in range(4)]
        first, second = client.communicate(timeout=60)[0].split()[-2:]
    assert [(record.key, *(header.value for header in record.headers[1:])) for record in records] == [
        (first, "POST"),
        (second, "POST", "Patient?identifier=mrn%7C7"),
        (second, "PUT"),
        (second, "DELETE"),
    ]
