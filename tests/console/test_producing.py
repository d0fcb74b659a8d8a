"""The Produce form writes what it shows, and keeps what the user didn't edit."""

import html
import json
import re
from collections.abc import Iterator

import pytest

from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.testing import Kafka, schema_registry
from tests.support.console import Shown, Visitor, console

pytestmark = pytest.mark.integration
HL7 = "MSH|^~\\&|A|B|C|D|20240101||ADT^A01|1|P|2.5\rPID|1||P-42||Muñoz\r"


@pytest.fixture(scope="module")
def registry(kafka: Kafka) -> Iterator[str]:
    with schema_registry(kafka, kafka.topic() + "-schemas") as url:
        yield url


def fields_of(page: Shown) -> dict[str, str]:
    """Return what a browser would submit."""
    fields = re.findall(r'(?s)<textarea name="(\w+)".*?>\n(.*?)</textarea>', page.html)
    fields += re.findall(r'(?s)<select name="(\w+)".*?value="(\w*)" selected', page.html)
    fields += re.findall(r'<input[^>]* name="(\w+)"[^>]* value="([^"]*)"', page.html)
    return {name: html.unescape(value).replace("\n", "\r\n") for name, value in fields}


def edit(visitor: Visitor, topic: str, old: str = "", new: str = "") -> Shown:
    form = fields_of(visitor.get(f"/topics/{topic}/messages/0/0/edit"))
    return visitor.post(f"/topics/{topic}/messages/new", **form | {"value": form["value"].replace(old, new)})


@pytest.mark.parametrize(
    "value",
    [
        HL7.encode("latin-1"),
        HL7.replace("2.5", "2.5||||||UNICODE UTF-8").encode("latin-1"),
        HL7.replace("\r", "\r\n").encode(),
        HL7.rstrip().encode(),
        b'{"name": "Mu\\u00f1oz"}\n',
    ],
)
def test_an_unedited_value_keeps_its_bytes(visitor: Visitor, kafka: Kafka, value: bytes) -> None:
    kafka.produce(topic := kafka.topic(), value)
    assert edit(visitor, topic).status == 303
    assert kafka.read(topic, 2)[1].value == value


@pytest.mark.parametrize("encoding", ["latin-1", "utf-8"])
def test_edited_hl7_keeps_its_encoding(visitor: Visitor, kafka: Kafka, encoding: str) -> None:
    kafka.produce(topic := kafka.topic(), HL7.encode(encoding))
    edit(visitor, topic, "P-42", "P-43")
    assert kafka.read(topic, 2)[1].value == HL7.replace("P-42", "P-43").encode(encoding)


def test_a_character_that_the_encoding_lacks_is_rejected(visitor: Visitor, kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(), HL7.encode("latin-1"))
    assert "set MSH-18 to UNICODE UTF-8" in edit(visitor, topic, "Muñoz", "Łoś").text


@pytest.mark.parametrize("key", ["P-42\r\n", "\r\nP-42", "\r\n"])
def test_a_stray_line_break_in_a_key_is_rejected(visitor: Visitor, kafka: Kafka, key: str) -> None:
    form = {"key_format": "text", "key": key, "value_format": "null"}
    assert "line break" in visitor.post(f"/topics/{kafka.topic()}/messages/new", **form).text


def test_a_stored_key_with_a_line_break_survives_editing(visitor: Visitor, kafka: Kafka) -> None:
    form = {"key_format": "base64", "key": "UC00Mgo=", "value_format": "text", "value": "a"}
    visitor.post(f"/topics/{(topic := kafka.topic())}/messages/new", **form)
    edit(visitor, topic, "a", "b")
    assert [record.key for record in kafka.read(topic, 2)] == [b"P-42\n"] * 2


@pytest.mark.parametrize("kind", ["AVRO", "JSON"])
def test_a_mismatch_names_the_field_and_the_pinned_version(kafka: Kafka, registry: str, kind: str) -> None:
    def register(*names: str) -> None:
        fields = [{"name": name, "type": "int", "default": 0} for name in names]
        avro = {"type": "record", "name": "Vitals", "fields": fields}
        closed = {"properties": {name: {"type": "integer"} for name in names}, "additionalProperties": False}
        schema = ResolvedSchema(kind, json.dumps(avro if kind == "AVRO" else closed))
        SchemaRegistry(registry).register_blocking(f"{topic}-value", schema)

    path = f"/topics/{(topic := kafka.topic())}/messages/new"
    register("pulse")
    with console(kafka.bootstrap, {"schema.registry.url": registry}) as visitor:
        visitor.post(path, **fields_of(visitor.get(path)))
        register("pulse", "oxygen")
        text = edit(visitor, topic, "{", '{"oxygen": 98,').text

    assert "Not in the schema: oxygen." in text
    assert f"is version 1 of {topic}-value" in text


def test_a_topic_without_a_schema_starts_as_text(kafka: Kafka, registry: str) -> None:
    with console(kafka.bootstrap, {"schema.registry.url": registry}) as visitor:
        form = fields_of(visitor.get(f"/topics/{kafka.topic()}/messages/new"))
    assert (form["key_format"], form["value_format"]) == ("text", "text")


def test_the_list_and_the_message_show_a_line_break_in_a_key(visitor: Visitor, kafka: Kafka) -> None:
    path = f"/topics/{kafka.topic()}/messages"
    visitor.post(f"{path}/new", key_format="base64", key="UC00Mgo=", value_format="null")
    assert "P-42⏎" in visitor.search(path).text
    assert "P-42⏎" in visitor.get(f"{path}/0/0").text
