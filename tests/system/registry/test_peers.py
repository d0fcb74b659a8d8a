"""Tests that third-party clients work with the registry, and that its responses match Apicurio's."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.message_factory import GetMessageClass

from ottla.client.schemas import Protobuf, SchemaRegistry
from ottla.schemas.formats import parse
from ottla.testing import broker, schema_registry
from tests.client.schemas.schema_registry import subjects
from tests.schemas.test_avro import enum, record
from tests.support.http_calls import call
from tests.support.oracle.apache_kafka import apache_kafka
from tests.support.paths import ROOT
from tests.system.registry.apicurio import apicurio_registry
from tests.system.registry.registry_process import RegistryProcess

AVRO = [
    record(a="int"),
    record(a="long"),
    record(a="int", b="string"),
    record(a="int", b=("string", {"default": ""})),
    record(c=("int", {"aliases": ["a"]})),
    record(a=["null", "int"]),
    record(a=enum("A")),
    record(a=enum("A", "B", default="A")),
    record("S", a="int"),
]
PROTOBUF = ["int32 a = 1;", "int32 a = 1; string b = 2;", "string a = 1;", "int32 a = 2;", "double a = 1;"]


@pytest.fixture
def url() -> Iterator[str]:
    with broker() as kafka, schema_registry(kafka) as running:
        yield running


@pytest.mark.needs("node")
def test_all_javascript_client_calls_work(url: str) -> None:
    subprocess.run(
        ["node", "registry.js", url], cwd=ROOT / "tests/system/clients/node", check=True, timeout=300
    )


def test_protobuf_with_imports_is_exchanged_with_confluent(url: str) -> None:
    bed = ("ward/bed.proto", 'syntax = "proto3"; message Bed { int32 number = 1; }')
    text = 'syntax = "proto3"; import "ward/bed.proto"; message A {} message Stay { Bed bed = 1; }'
    stay = GetMessageClass(parse("PROTOBUF", text, [bed]).model.descriptor.message_types_by_name["Stay"])
    value, context = stay(bed={"number": 7}), SerializationContext("stays", MessageField.VALUE)
    ours = Protobuf(SchemaRegistry(url), stay)
    ours.register_blocking("stays-value")
    with SchemaRegistryClient({"url": url}) as client:
        assert ProtobufSerializer(stay, client)(value, context) == ours.serialize(value)
        assert ProtobufDeserializer(stay, {}, client)(ours.serialize(value), context) == value
    assert subjects(url) == ["stays-value", "ward/bed.proto"]


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_the_registry_keeps_its_schemas_in_apache_kafka(tmp_path: Path) -> None:
    with apache_kafka(tmp_path) as node:
        for id_, text in enumerate(('"int"', '"long"'), 1):
            with RegistryProcess(tmp_path, node.bootstrap) as registry:
                assert call(f"{registry.url}/subjects/s/versions", "POST", {"schema": text}).body["id"] == id_


@pytest.fixture
def apicurio(tmp_path: Path) -> Iterator[str]:
    with apicurio_registry(tmp_path) as apis:
        yield f"{apis}/ccompat/v6"


def answers(url: str) -> dict[str, Any]:
    """Register each pair of schemas at three levels, and look at the subject."""

    def ask(method: str, path: str, body: Any = None) -> Any:
        answer = call(
            url + path, method, body, headers={"Content-Type": "application/vnd.schemaregistry.v1+json"}
        )
        return answer.status, answer.body if isinstance(answer.body, list | int) else None

    avro = [{"schema": json.dumps(each)} for each in AVRO]
    files = [
        {"schema": f'syntax = "proto3"; message V {{ {each} }}', "schemaType": "PROTOBUF"}
        for each in PROTOBUF
    ]
    pairs = [(old, new) for group in (avro, files) for old in group for new in group if old != new]
    found = {}
    for number, (old, new) in enumerate(pairs):
        for level in ("BACKWARD", "FORWARD", "FULL") if old in avro else ("FULL",):
            path = f"/subjects/s{number}{level}/versions"
            found[f"{level} {old} {new}"] = [
                ask("POST", path, old),
                ask("PUT", f"/config/s{number}{level}", {"compatibility": level}),
                ask("POST", path, new),
                *(ask("GET", each) for each in (path, f"{path}/1", f"{path}/3", "/subjects/none/versions")),
                ask("DELETE", f"{path}/1"),
            ]
    return found


@pytest.mark.slow
@pytest.mark.needs("peer-apicurio")
def test_apicurio_accepts_and_rejects_the_same_changes(url: str, apicurio: str) -> None:
    ours, theirs = answers(url), answers(apicurio)
    different = [name for name in ours if ours[name] != theirs[name]]
    # Apicurio also accepts a renamed record and an unknown symbol. Avro's own checker does not.
    assert [name for name in different if '"name": "S"' not in name and name.count('"enum"') < 2] == []
    assert all(ours[name][2][0] == 409 for name in different)
