"""Tests for the REST API, as used by Confluent's client and other programs."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from confluent_kafka.schema_registry import (
    Metadata,
    MetadataProperties,
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    SchemaRegistryError,
    ServerConfig,
)
from confluent_kafka.schema_registry.common.schema_registry_client import ConfigCompatibilityLevel

from ottla.client.blocking import Admin, Producer
from ottla.config.config_exception import ConfigException
from ottla.testing import Kafka, schema_registry
from tests.schemas.test_avro import record
from tests.schemas.test_subjects import foreign
from tests.support.http_calls import call

pytestmark = pytest.mark.integration

FIRST, SECOND, WRONG = (
    Schema(json.dumps(each, separators=(",", ":")), "AVRO")
    for each in (record(a="int"), record(a="long"), record(b="int"))
)


@pytest.fixture
def client(url: str) -> Iterator[SchemaRegistryClient]:
    with SchemaRegistryClient({"url": url}) as opened:
        yield opened


def register(url: str, subject: str, schema: Any) -> Any:
    return call(f"{url}/subjects/{subject}/versions", "POST", {"schema": json.dumps(schema)}).body


def test_the_confluent_client_can_look_up_the_schemas_it_registered(client: SchemaRegistryClient) -> None:
    subject = "ward/é-value"
    assert client.register_schema(subject, FIRST) == 1
    guid = client.register_schema_full_response(subject, SECOND).guid
    client.clear_caches()  # type: ignore[no-untyped-call]
    assert guid is not None
    assert [client.get_schema(1), client.get_schema_by_guid(guid)] == [FIRST, SECOND]
    assert [client.get_version(subject, 1).schema, client.get_latest_version(subject).schema] == [
        FIRST,
        SECOND,
    ]
    assert client.lookup_schema(subject, SECOND).version == 2
    assert client.get_subjects() == client.get_subjects_by_schema_id(2) == [subject]
    assert [client.get_versions(subject), client.get_versions(subject, offset=1, limit=1)] == [[1, 2], [2]]
    assert [(each.subject, each.version) for each in client.get_schema_versions(2)] == [(subject, 2)]
    assert [client.get_contexts(), sorted(client.get_schema_types())] == [["."], ["AVRO", "JSON", "PROTOBUF"]]
    assert client.get_associations_by_resource_name("ward", "-") == []


def test_the_confluent_client_receives_the_reason_for_an_incompatibility(
    client: SchemaRegistryClient,
) -> None:
    assert client.test_compatibility("s", FIRST)
    client.register_schema("s", FIRST)
    assert [client.test_compatibility("s", SECOND), client.test_compatibility_all_versions("s", WRONG)] == [
        True,
        False,
    ]
    with pytest.raises(SchemaRegistryError, match=r"`R.b` breaks") as refused:
        client.register_schema("s", WRONG)
    assert (refused.value.http_status_code, refused.value.error_code) == (409, 409)


def test_the_confluent_client_can_use_references_and_metadata(client: SchemaRegistryClient) -> None:
    client.register_schema("r", FIRST)
    metadata = Metadata(None, MetadataProperties({"owner": "lab"}), None)
    id_ = client.register_schema(
        "s", Schema('["null","R"]', "AVRO", [SchemaReference("R", "r", 1)], metadata)
    )
    assert client.get_referenced_by("r") == [id_]
    assert client.get_latest_with_metadata("s", {"owner": "lab"}).schema_id == id_


def test_the_confluent_client_can_soft_delete_and_then_hard_delete(client: SchemaRegistryClient) -> None:
    for each in (FIRST, SECOND):
        client.register_schema("s", each)
    assert [client.delete_version("s", 1), client.delete_version("s", 1, permanent=True)] == [1, 1]
    assert client.delete_subject("s") == [2]
    assert [client.get_subjects(), client.get_subjects(deleted=True)] == [[], ["s"]]
    assert client.delete_subject("s", permanent=True) == [2]
    assert client.get_subjects(deleted=True) == []


def test_the_confluent_client_can_change_configs_and_modes(client: SchemaRegistryClient) -> None:
    client.set_compatibility(level="full")
    client.set_config("s", ServerConfig(compatibility=ConfigCompatibilityLevel.NONE))
    assert [client.get_compatibility(), client.get_compatibility("s")] == ["FULL", "NONE"]
    assert client.get_config("s") == client.delete_config("s")
    assert [client.update_mode("s", "IMPORT"), client.get_mode("s"), client.delete_mode("s")] == [
        "IMPORT"
    ] * 3
    assert [client.update_global_mode("READONLY"), client.get_global_mode()] == ["READONLY"] * 2


def test_errors_use_confluent_error_codes(url: str) -> None:
    register(url, "s", "int")
    expected: list[tuple[str, str, Any, int]] = [
        ("GET", "/subjects/t/versions", None, 40401),
        ("GET", "/subjects/s/versions/2", None, 40402),
        ("GET", "/schemas/ids/2", None, 40403),
        ("POST", "/subjects/s", {"schema": '"long"'}, 40403),
        ("DELETE", "/subjects/s?permanent=true", None, 40405),
        ("DELETE", "/subjects/s/versions/1?permanent=true", None, 40407),
        ("GET", "/config/s", None, 40408),
        ("GET", "/mode/s", None, 40409),
        ("POST", "/subjects/s/versions", {"schema": "{"}, 42201),
        ("POST", "/subjects/s/versions", {"schema": {"type": "int"}}, 42201),
        ("GET", "/subjects/s/versions/0", None, 42202),
        ("PUT", "/config", {"compatibility": "some"}, 42203),
        ("PUT", "/config", {"alias": "t"}, 42203),
        ("PUT", "/mode", {"mode": 5}, 42204),
        ("PUT", "/mode", {"mode": "IMPORT"}, 42205),
        ("GET", "/subjects/a%00/versions", None, 42208),
        ("POST", "/subjects/t/versions", {"schema": json.dumps({"type": "int", "x": "x" * 2**20})}, 42209),
    ]
    found = [
        (method, path, call(url + path, method, body).body["error_code"])
        for method, path, body, _ in expected
    ]
    assert found == [(method, path, code) for method, path, _, code in expected]
    assert register(url, "s", "long")["id"] == 2


def test_instances_assign_unique_ids_and_see_new_schemas_immediately(kafka: Kafka) -> None:
    topic = kafka.topic(cleanup_policy="compact")
    with (
        schema_registry(kafka, topic) as one,
        schema_registry(kafka, topic) as other,
        ThreadPoolExecutor(4) as pool,
    ):

        def register_and_read(number: int) -> int:
            writer, reader = (one, other) if number % 2 else (other, one)
            id_: int = register(writer, f"s{number}", record(f"R{number}"))["id"]
            assert f'"R{number}"' in call(f"{reader}/schemas/ids/{id_}").body["schema"]
            return id_

        assert sorted(pool.map(register_and_read, range(12))) == list(range(1, 13))


def test_nothing_is_registered_after_the_topic_was_deleted(kafka: Kafka) -> None:
    topic = kafka.topic(cleanup_policy="compact")
    with schema_registry(kafka, topic) as url, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        register(url, "s", "int")
        admin.delete_topics([topic])
        admin.create_topic(topic, 1, 1, configs={"cleanup.policy": "compact"})
        assert "was deleted" in register(url, "s", "long")["message"]
        assert call(f"{url}/schemas/ids/1").status == 200


def test_a_topic_whose_records_expire_is_rejected(kafka: Kafka) -> None:
    with pytest.raises(ConfigException, match=r"cleanup\.policy"), schema_registry(kafka, kafka.topic()):
        pass


def test_an_id_shared_by_two_schemas_is_resolved_by_subject(kafka: Kafka) -> None:
    topic = kafka.topic(cleanup_policy="compact")
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for key, value in (foreign("a", 7, "long"), foreign("b", 7, "string")):
            producer.send(topic, value, key=key)
    with schema_registry(kafka, topic) as url:
        found = [call(f"{url}/schemas/ids/7?subject={each}").body["schema"] for each in "ab"]
    assert found == ['"long"', '"string"']


def test_a_reference_may_name_the_default_context(client: SchemaRegistryClient) -> None:
    client.register_schema("bed", Schema('{"type":"fixed","name":"Bed","size":1}', "AVRO"))
    plain, prefixed = (
        Schema(json.dumps(record(bed="Bed")), "AVRO", [SchemaReference("Bed", each, 1)])
        for each in ("bed", ":.:bed")
    )
    assert client.register_schema("stay", prefixed) == client.register_schema("stay", plain)


@pytest.mark.parametrize("word", ["NaN", "Infinity", "-Infinity"])
def test_a_non_finite_avro_default_does_not_need_quotes(url: str, word: str) -> None:
    def schema(default: object) -> object:
        field = {"name": "a", "type": "double", "doc": f'" {word} \\', "default": default}
        return {"type": "record", "name": "R", "fields": [field]}

    assert register(url, "s", schema(float(word)))["id"] == register(url, "s", schema(word))["id"]


@pytest.mark.parametrize(
    "uri", ["http://json-schema.org/draft-07/schema#", "https://json-schema.org/draft/2020-12/schema"]
)
def test_a_metaschema_needs_no_reference_and_restricts_values(url: str, uri: str) -> None:
    def add(subject: str, schema: object) -> Any:
        body = {"schemaType": "JSON", "schema": json.dumps({"items": schema})}
        return call(f"{url}/subjects/{subject}/versions", "POST", body).body

    assert "id" in add("s", {"$ref": uri})
    assert "id" in add("s", {"$ref": uri, "description": "a form"})
    assert "id" in add("s", {})
    assert "KEYWORD_CHANGED" in add("s", {"$ref": uri, "description": "again"})["message"]


def test_a_token_with_hundreds_of_groups_fits_into_a_request(url: str) -> None:
    assert call(f"{url}/subjects", headers={"Authorization": f"Bearer {'x' * 30_000}"}).status == 200


def test_soft_deleted_referrers_are_listed_on_request(client: SchemaRegistryClient, url: str) -> None:
    client.register_schema("r", FIRST)
    id_ = client.register_schema("s", Schema('["null","R"]', "AVRO", [SchemaReference("R", "r", 1)]))
    path = f"{url}/subjects/r/versions/1/referencedby"
    client.delete_subject("s")
    assert [call(path).body, call(f"{path}?deleted=true").body] == [[], [id_]]
    client.delete_subject("r")
    assert [call(path).body, call(f"{path}?deleted=true").body] == [[], [id_]]


def test_a_guid_can_be_translated_to_its_id(client: SchemaRegistryClient, url: str) -> None:
    guid = client.register_schema_full_response("r", FIRST).guid
    client.register_schema("s", FIRST)
    assert call(f"{url}/schemas/guids/{guid}/ids").body == [{"context": ".", "id": 1}]
