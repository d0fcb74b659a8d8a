"""Tests for `ottla schemas`, the console tools, and the registry that `ottla start` serves."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.server.node.system.ports import is_free
from ottla.testing import Kafka, broker, schema_registry
from tests.schemas.test_avro import record
from tests.support.http_calls import call
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.registry.registry_process import RegistryProcess

EVENTS = """
from ottla.client import Topic
from ottla.client.schemas import Avro, SchemaRegistry

stays = Topic("stays", value=Avro(SchemaRegistry("mock://unused"), {stay!r}, dict, references=[{bed!r}]))
"""


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def url(kafka: Kafka) -> Iterator[str]:
    with schema_registry(kafka) as running:
        yield running


def ottla(*arguments: str, stdin: str = "") -> "subprocess.CompletedProcess[str]":
    command, environment = (
        [sys.executable, "-m", "ottla", *arguments],
        {**os.environ, "PYTHONPATH": str(ROOT / "src")},
    )
    return subprocess.run(command, input=stdin, capture_output=True, text=True, env=environment, timeout=120)


def test_files_are_registered_compared_and_checked_against_the_code(
    url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def schemas(*arguments: str) -> tuple[int, str]:
        return run(["schemas", *arguments, "--registry", url]), capsys.readouterr().out

    monkeypatch.chdir(tmp_path)
    stay = json.dumps(record("Stay", bed="Bed"))
    for type_ in ("int", "long"):
        Path("bed.avsc").write_text(json.dumps(record("Bed", number=type_)))
        assert schemas("register", "Bed", "bed.avsc")[0] == 0
    Path("stay.avsc").write_text(stay)
    assert schemas("register", "stays-value", "stay.avsc", "--reference", "Bed") == (
        0,
        "Registered stay.avsc as version 1 of stays-value, with id 3.\n",
    )
    assert '-      "type": "int"\n+      "type": "long"' in schemas("diff", "Bed")[1]
    assert json.loads(schemas("show", "Bed", "1", "--json")[1])["id"] == 1
    Path("events.py").write_text(EVENTS.format(stay=stay, bed=json.dumps(record("Bed", number="string"))))
    checked = ottla("schemas", "check", "events:stays", "--registry", url)
    assert checked.returncode == 3
    assert "stays-value: not compatible\n  - `Stay.bed.number` breaks TYPE_MISMATCH" in checked.stdout


@pytest.mark.parametrize(
    ("format_", "schema", "line", "wrong"),
    [
        ("Avro", json.dumps(record(a=["null", "bytes"])), '{"a":{"bytes":"ÿ"}}', '{"a":5}'),
        ("JsonSchema", '{"properties": {"a": {"type": "string"}}}', '{"a":"é"}', '{"a":5}'),
        ("Protobuf", 'syntax = "proto3"; message V { string a = 1; }', '{"a":"é"}', '{"b":5}'),
    ],
    ids=["avro", "json", "protobuf"],
)
def test_the_console_consumer_prints_what_the_producer_has_encoded(
    kafka: Kafka, url: str, format_: str, schema: str, line: str, wrong: str
) -> None:
    place = ["--bootstrap-server", kafka.bootstrap, "--topic", kafka.topic()]
    reader = [
        f"--reader-property={each}" for each in (f"schema.registry.url={url}", f"value.schema={schema}")
    ]
    written = ottla(
        "console-producer",
        *place,
        f"--line-reader={format_}MessageReader",
        *reader,
        stdin=f"{line}\n{wrong}\n",
    )
    assert (written.returncode, "Error serializing the value" in written.stderr) == (1, True)
    formatter = [f"--formatter={format_}MessageFormatter", f"--formatter-property=schema.registry.url={url}"]
    assert (
        ottla("console-consumer", *place, *formatter, "--from-beginning", "--max-messages=1").stdout
        == f"{line}\n"
    )


def test_the_built_in_registry_starts_on_first_request_and_stops_with_the_node(tmp_path: Path) -> None:
    (port,) = free_ports(1)

    class Node(OttlaNode):
        def command(self) -> list[str]:
            return [*super().command(), "--registry-port", str(port)]

    node = Node(tmp_path)
    try:
        node.start()
        wait_until(lambda: b"is ready" in node.output_since_start)
        assert node.process is not None
        assert Path(f"/proc/{node.process.pid}/task/{node.process.pid}/children").read_text() == ""
        assert call(f"http://localhost:{port}/subjects").body == []
    finally:
        node.kill()
    wait_until(lambda: is_free(port))


def test_the_registry_names_the_confluent_variables_that_it_ignores(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ignored = ["SCHEMA_REGISTRY_KAFKASTORE_SASL_JAAS_CONFIG", "SCHEMA_REGISTRY_LISTENERS"]
    for name in ignored:
        monkeypatch.setenv(name, "tiger")
    monkeypatch.setenv("SCHEMA_REGISTRY_URL", "http://localhost:8081")

    with broker() as node, RegistryProcess(tmp_path, node.bootstrap) as process:
        output = process.output.read_text()

    assert f"These variables have no effect: {', '.join(ignored)}. " in output
    assert "tiger" not in output
