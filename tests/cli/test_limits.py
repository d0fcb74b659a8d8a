"""Input past a limit is refused with its cause, by a command whose memory and CPU time are capped."""

import json
import resource
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.client.schemas.as_json import check_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.operations.apply.files import Files
from ottla.schemas.json_schema.parse import parse
from ottla.testing import Kafka, broker, schema_registry
from tests.system.backup.commands import environment

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(sys.platform != "linux", reason="needs RLIMIT_DATA"),
]
_DRAFT_7 = "http://json-schema.org/draft-07/schema#"
_DEEP = "[" * 100_000 + "]" * 100_000


def cap() -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (2**30, 2**30))
    resource.setrlimit(resource.RLIMIT_CPU, (20, 20))


def capped(*arguments: object, stdin: bytes = b"", code: int = 1) -> str:
    command = [sys.executable, "-m", "ottla", *map(str, arguments)]
    done = subprocess.run(
        command, input=stdin, env=environment(), capture_output=True, preexec_fn=cap, timeout=300
    )
    output = " ".join((done.stdout + done.stderr).decode().split())
    assert done.returncode == code, output[-500:]
    assert "Traceback" not in output
    return output


def branching_schema(levels: int) -> str:
    """Return a schema that checks an invalid value 2**levels times."""
    definitions = {f"d{level}": {"anyOf": [{"$ref": f"#/$defs/d{level + 1}"}] * 2} for level in range(levels)}
    return json.dumps({"$ref": "#/$defs/d0", "$defs": definitions | {f"d{levels}": {"type": "string"}}})


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def registry(kafka: Kafka) -> Iterator[str]:
    with schema_registry(kafka) as url:
        yield url


def request(url: str, method: str, body: object) -> dict:
    command = ["curl", "-s", "--noproxy", "*", "-X", method, url, "-H", "Content-Type: application/json"]
    return json.loads(subprocess.check_output([*command, "-d", "@-"], input=json.dumps(body).encode()))


@pytest.mark.parametrize("item", ["*a{}", "{{<<: *a{}}}"])
def test_nested_aliases_are_refused(item: str, kafka: Kafka, tmp_path: Path) -> None:
    levels = [f"x-{n + 1}: &a{n + 1} {{k: [{', '.join([item.format(n)] * 9)}]}}" for n in range(10)]
    (tmp_path / "a.yaml").write_text("\n".join(["x-0: &a0 {k: v}", *levels]))
    assert "aliases repeat more than 1,000,000 values" in capped("apply", tmp_path, kafka.bootstrap)


def test_ten_thousand_topics_may_share_their_settings(tmp_path: Path) -> None:
    settings = ", ".join(f"s{number}: 1" for number in range(30))
    topics = "".join(f"  t{number}: *usual\n" for number in range(10_000))
    (tmp_path / "a.yaml").write_text(
        f"x-a: &usual {{partitions: 1, config: {{{settings}}}}}\ntopics:\n{topics}"
    )
    assert len(Files(tmp_path).declared.topics) == 10_000


@pytest.mark.parametrize("text", [f"topics: {_DEEP}", "x-a: &a [*a]"], ids=["nested", "recursive"])
def test_deep_yaml_names_its_depth(text: str, kafka: Kafka, tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(text)
    assert "more than 100 levels deep" in capped("apply", tmp_path, kafka.bootstrap)


def test_a_deep_connector_file_names_its_depth(kafka: Kafka, tmp_path: Path) -> None:
    (tmp_path / "a.json").write_text(f'{{"name": "a", "x": {_DEEP}}}')
    assert "100,001 levels deep" in capped("connect", "apply", tmp_path, "--connect", "http://127.0.0.1:1")


def test_the_console_producer_refuses_an_endless_line(kafka: Kafka) -> None:
    topic = kafka.topic()
    arguments = ("console-producer", "--bootstrap-server", kafka.bootstrap, "--topic", topic)
    assert "Line 2 is longer than 64 MiB" in capped(*arguments, stdin=b"first\n" + b"x" * 2**27)
    assert [record.value for record in kafka.read(topic)] == [b"first"]


def test_a_schema_with_too_many_combinations_is_not_registered(registry: str) -> None:
    def register(levels: int) -> dict:
        schema = {"schemaType": "JSON", "schema": branching_schema(levels)}
        return request(f"{registry}/subjects/s{levels}/versions", "POST", schema)

    assert "more than 10,000 subschemas" in register(29)["message"]
    assert "id" in register(8)


def test_a_stored_schema_is_only_checked_for_so_long(kafka: Kafka, registry: str) -> None:
    topic = kafka.topic()
    request(f"{registry}/mode/{topic}-value", "PUT", {"mode": "IMPORT"})
    schema = {"schemaType": "JSON", "schema": branching_schema(29), "id": 7_000, "version": 1}
    assert request(f"{registry}/subjects/{topic}-value/versions", "POST", schema)["id"] == 7_000

    arguments = ("produce", topic, kafka.bootstrap, "--registry", registry)
    capped(*arguments, stdin=b'"valid"\n', code=0)
    assert "more than 10,000 subschemas" in capped(*arguments, stdin=b"1\n")
    assert "100,000 levels deep" in capped(*arguments, stdin=_DEEP.encode())


def test_a_recursive_schema_is_only_checked_for_so_long() -> None:
    branch = {"properties": {"a": {"$ref": "#"}}, "type": "object"}
    schema = {"$schema": _DRAFT_7, "anyOf": [branch, branch]}
    with pytest.raises(ValueError, match="more than 10,000 subschemas"):
        check_json(ResolvedSchema("JSON", json.dumps(schema)), json.loads('{"a":' * 16 + "1" + "}" * 16))


@pytest.mark.parametrize("draft", [_DRAFT_7, "https://json-schema.org/draft/2020-12/schema"])
def test_a_subschema_that_names_its_draft_is_bounded_too(draft: str) -> None:
    schema = json.loads(branching_schema(14))
    schema["$defs"]["d0"]["$schema"] = draft
    with pytest.raises(ValueError, match="more than 10,000 subschemas"):
        check_json(ResolvedSchema("JSON", json.dumps(schema)), 1)


def test_a_long_list_of_codes_can_be_registered_and_used() -> None:
    text = json.dumps(
        {"oneOf": [{"const": f"A{number}", "title": "a diagnosis"} for number in range(15_000)]}
    )
    assert parse(text, []).refusal is None
    check_json(ResolvedSchema("JSON", text), "A7")


def test_the_limit_does_not_grow_with_the_value() -> None:
    schema = json.loads(branching_schema(14))
    schema["items"] = {"$ref": schema.pop("$ref")}
    with pytest.raises(ValueError, match="more than 10,000 subschemas"):
        check_json(ResolvedSchema("JSON", json.dumps(schema)), [None] * 2_000)


def test_a_large_value_may_repeat_one_number() -> None:
    schema = {"items": {"anyOf": [{"type": "null"}, {"type": "integer"}]}}
    with pytest.raises(ValueError, match="violates"):
        check_json(ResolvedSchema("JSON", json.dumps(schema)), [0] * 11_000 + ["last"])
